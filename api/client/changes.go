package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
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
	var topics []string
	for _, t := range q.Topics {
		topics = append(topics, string(t))
	}
	return c.resume(ctx, true, func() call {
		query := params("topics", strings.Join(topics, ","), "job", strings.Join(q.Jobs, ","), "after", q.After)
		return call{method: http.MethodGet, path: "/api/v1/events", query: query, header: acceptLines}
	}, func(body io.Reader) (received bool, failure *tryError) {
		for lines := json.NewDecoder(body); ; {
			var change api.Change
			if err := lines.Decode(&change); err != nil {
				if _, ok := errors.AsType[*json.SyntaxError](err); ok {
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
	})
}

var acceptLines = map[string]string{"Accept": "application/x-ndjson"}

// resume reads a stream over as many connections as it takes. next returns the request that continues it.
// read reports whether anything new has arrived, and returns no error if the stream ended normally. Unless
// forever is set, resume gives up like other calls.
func (c *Client) resume(ctx context.Context, forever bool, next func() call, read func(io.Reader) (bool, *tryError)) error {
	for failures := 1; ; failures++ {
		k := next()
		watched, stall := wait.ForStall(ctx, streamTimeout, errSilent)
		failure := c.try(watched, k, func(resp *http.Response) *tryError {
			if resp.StatusCode == http.StatusNoContent {
				return nil // the stream has ended, and the client has all of it
			}
			received, failure := read(stall.Reader(resp.Body, streamTimeout))
			if received {
				failures = 1
			}
			return failure
		})
		stall.Stop()
		switch {
		case failure == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case !failure.retry, !forever && failures > c.retries:
			return k.wrap(failure.err)
		}
		if err := backOff(ctx, failures, failure.retryAfter); err != nil {
			return err
		}
	}
}
