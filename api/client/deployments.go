package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/tunemesh/tunemesh/api"
)

// CreateDeployment serves a model, or returns the deployment that serves it already.
func (c *Client) CreateDeployment(ctx context.Context, spec api.DeploymentSpec) (api.Deployment, error) {
	spec.Workspace = cmp.Or(spec.Workspace, c.workspace)
	return post[api.Deployment](ctx, c, "/api/v1/deployments", spec)
}

// Deployments lists the deployments, newest first.
func (c *Client) Deployments(ctx context.Context) ([]api.Deployment, error) {
	return list[api.Deployment](ctx, c, "/api/v1/deployments", nil)
}

// DeleteDeployment stops a deployment.
func (c *Client) DeleteDeployment(ctx context.Context, id string) (api.Deployment, error) {
	return remove[api.Deployment](ctx, c, "/api/v1/deployments/"+esc(id), nil)
}

// Chat asks a deployed model and calls piece for each part of the answer. The result has the name of
// the model that answered and the number of tokens. Chat does not retry.
func (c *Client) Chat(ctx context.Context, id string, r api.ChatRequest, piece func(string)) (api.ChatCompletion, error) {
	r.Stream = true
	k := call{method: http.MethodPost, path: "/api/v1/deployments/" + esc(id) + "/chat/completions", body: r, noRetry: true}
	var out api.ChatCompletion
	done := false
	take := func(_, _ string, data []byte) error {
		if strings.TrimSpace(string(data)) == "[DONE]" {
			done = true
			return nil
		}
		var chunk struct {
			api.ChatCompletion
			Error *struct{ Message string } `json:"error"`
		}
		if err := json.Unmarshal(data, &chunk); err != nil {
			return fmt.Errorf("decode answer: %w", err)
		}
		if chunk.Error != nil {
			return errors.New(chunk.Error.Message)
		}
		out = chunk.ChatCompletion
		for _, choice := range chunk.Choices {
			if choice.Delta != nil && choice.Delta.Content != "" {
				piece(choice.Delta.Content)
			}
		}
		return nil
	}
	err := c.stream(ctx, k, func(body io.Reader) error {
		if err := readSSE(body, take); !done {
			return cmp.Or(err, errors.New("the connection closed before the answer was complete"))
		}
		return nil
	})
	return out, err
}
