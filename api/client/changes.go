package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/wait"
)

// ChangeQuery selects changes. Its zero value selects those of jobs, nodes, datasets and models.
type ChangeQuery struct {
	Topics []api.Topic
	Jobs   []string // only these jobs
	After  string   // cursor of the last synced message
}

// Changes calls fn for each change until ctx ends. It begins with the current state of all objects,
// or with what changed since q.After. If the connection breaks, it continues at any of the servers
// after the last cursor, so fn may get an object twice. An error of fn ends Changes and is returned.
func (c *Client) Changes(ctx context.Context, q ChangeQuery, fn func(api.Change) error) error {
	const path = "/api/v1/events"
	for failures := 0; ; {
		received, failure := c.tryChanges(ctx, path, &q, fn)
		if received {
			failures = 0
		}
		failures++
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if !failure.retry {
			return wrap(http.MethodGet, path, failure.err)
		}
		if err := sleep(ctx, failures, failure.retryAfter); err != nil {
			return err
		}
	}
}

// tryChanges reads one connection to its end, and keeps the cursor in q.After.
func (c *Client) tryChanges(ctx context.Context, path string, q *ChangeQuery, fn func(api.Change) error) (received bool, failure *tryError) {
	ctx, stall := wait.ForStall(ctx, streamTimeout, errSilent)
	defer stall.Stop()
	query := url.Values{}
	if len(q.Topics) > 0 {
		names := make([]string, len(q.Topics))
		for i, t := range q.Topics {
			names[i] = string(t)
		}
		query.Set("topics", strings.Join(names, ","))
	}
	if len(q.Jobs) > 0 {
		query.Set("job", strings.Join(q.Jobs, ","))
	}
	if q.After != "" {
		query.Set("after", q.After)
	}
	req, err := c.request(ctx, http.MethodGet, path, query, nil)
	if err != nil {
		return false, &tryError{err: err}
	}
	req.Header.Set("Accept", "application/x-ndjson")
	resp, failure := c.send(req)
	if failure != nil {
		return false, failure
	}
	defer resp.Body.Close()
	lines := json.NewDecoder(stall.Reader(resp.Body, streamTimeout))
	for {
		var change api.Change
		if err := lines.Decode(&change); err != nil {
			var syntax *json.SyntaxError
			if errors.As(err, &syntax) {
				return received, &tryError{err: fmt.Errorf("decode change: %w", err)}
			}
			return received, &tryError{err: err, retry: true}
		}
		received = true
		if err := fn(change); err != nil {
			return received, &tryError{err: err}
		}
		if change.Type == api.ChangeSynced {
			q.After = change.Cursor
		}
	}
}
