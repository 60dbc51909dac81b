package client

import (
	"context"
	"encoding/json"
	"io"
	"net/http"

	"github.com/tunemesh/tunemesh/api"
)

// DetectTask finds the task that some data are for.
func (c *Client) DetectTask(ctx context.Context, r api.TaskRequest) (api.TaskAdvice, error) {
	return post[api.TaskAdvice](ctx, c, "/api/v1/ai/detect-task", r)
}

// SuggestConfig suggests a base model and settings.
func (c *Client) SuggestConfig(ctx context.Context, r api.ConfigRequest) (api.ConfigAdvice, error) {
	return post[api.ConfigAdvice](ctx, c, "/api/v1/ai/suggest-config", r)
}

// ExplainMetrics explains the curves of a training run.
func (c *Client) ExplainMetrics(ctx context.Context, r api.MetricsRequest) (api.Advice, error) {
	return post[api.Advice](ctx, c, "/api/v1/ai/explain-metrics", r)
}

// DiagnoseErrors finds out why a job or a program failed.
func (c *Client) DiagnoseErrors(ctx context.Context, r api.ErrorsRequest) (api.Advice, error) {
	return post[api.Advice](ctx, c, "/api/v1/ai/diagnose-errors", r)
}

// Answer calls fn for each piece of a language model's answer, until it has ended.
func (c *Client) Answer(ctx context.Context, id string, fn func(api.AnswerPiece) error) error {
	k := call{method: http.MethodGet, path: "/api/v1/ai/answers/" + esc(id), header: acceptLines, noRetry: true}
	return c.stream(ctx, k, func(body io.Reader) error {
		for d := json.NewDecoder(body); ; {
			var p api.AnswerPiece
			if err := d.Decode(&p); err != nil {
				return err
			}
			if err := fn(p); err != nil || p.Done {
				return err
			}
		}
	})
}
