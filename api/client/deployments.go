package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/tunemesh/tunemesh/api"
)

// CreateDeployment serves a model, or returns the deployment that serves it already.
func (c *Client) CreateDeployment(ctx context.Context, spec api.DeploymentSpec) (api.Deployment, error) {
	if spec.Workspace == "" {
		spec.Workspace = c.workspace
	}
	var out api.Deployment
	err := c.do(ctx, call{method: http.MethodPost, path: "/api/v1/deployments", body: spec}, &out)
	return out, err
}

// Deployments lists the deployments, newest first.
func (c *Client) Deployments(ctx context.Context) ([]api.Deployment, error) {
	return list[api.Deployment](ctx, c, "/api/v1/deployments", nil)
}

// DeleteDeployment stops a deployment.
func (c *Client) DeleteDeployment(ctx context.Context, id string) (api.Deployment, error) {
	var out api.Deployment
	err := c.do(ctx, call{method: http.MethodDelete, path: "/api/v1/deployments/" + esc(id)}, &out)
	return out, err
}

// Chat asks a deployed model and calls piece for each part of the answer. The result has the name of
// the model that answered and the number of tokens. Chat does not retry.
func (c *Client) Chat(ctx context.Context, id string, r api.ChatRequest, piece func(string)) (api.ChatCompletion, error) {
	path := "/api/v1/deployments/" + esc(id) + "/chat/completions"
	r.Stream = true
	var out api.ChatCompletion
	payload, err := json.Marshal(r)
	if err != nil {
		return out, wrap(http.MethodPost, path, err)
	}
	req, err := c.request(ctx, http.MethodPost, path, nil, bytes.NewReader(payload))
	if err != nil {
		return out, wrap(http.MethodPost, path, err)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, failure := c.send(req)
	if failure != nil {
		return out, wrap(http.MethodPost, path, failure.err)
	}
	defer resp.Body.Close()
	done := false
	err = readSSE(resp.Body, func(_, _ string, data []byte) error {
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
	})
	if done {
		return out, nil
	}
	if err == nil {
		err = errors.New("the connection closed before the answer was complete")
	}
	return out, wrap(http.MethodPost, path, err)
}
