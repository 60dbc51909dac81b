package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/snapshot"
)

// SaveSnapshot writes a snapshot of the control plane's state to w. With stale, it saves the
// state that the current server has, which may be outdated. Check the result with
// snapshot.Inspect, because it may be incomplete.
func (c *Client) SaveSnapshot(ctx context.Context, stale bool, w io.Writer) error {
	query := url.Values{}
	if stale {
		query.Set("stale", "true")
	}
	return c.download(ctx, "/api/v1/snapshot", query, w)
}

// download writes a response to w. It does not retry once the response has begun.
func (c *Client) download(ctx context.Context, path string, query url.Values, w io.Writer) error {
	for n := 0; ; n++ {
		req, err := c.request(ctx, http.MethodGet, path, query, nil)
		if err != nil {
			return wrap(http.MethodGet, path, err)
		}
		resp, failure := c.send(req)
		if failure == nil {
			defer resp.Body.Close()
			if _, err := io.Copy(w, resp.Body); err != nil {
				return wrap(http.MethodGet, path, err)
			}
			return nil
		}
		if ctx.Err() != nil || !failure.retry || n >= c.retries || sleep(ctx, n+1, failure.retryAfter) != nil {
			return wrap(http.MethodGet, path, failure.err)
		}
	}
}

// RestoreSnapshot checks a snapshot and replaces the control plane's state with it. It does not
// retry: if the outcome is unknown, look at the jobs or restore the snapshot again.
func (c *Client) RestoreSnapshot(ctx context.Context, file io.ReadSeeker, force bool) (snapshot.Summary, error) {
	query := url.Values{}
	if force {
		query.Set("force", "true")
	}
	return c.sendSnapshot(ctx, file, query, nil)
}

// PreviewRestore returns who would get access again if the snapshot were restored. It changes
// nothing.
func (c *Client) PreviewRestore(ctx context.Context, file io.ReadSeeker, force bool) (api.RestorePreview, error) {
	query := url.Values{"preview": {"true"}}
	if force {
		query.Set("force", "true")
	}
	var out api.RestorePreview
	_, err := c.sendSnapshot(ctx, file, query, &out)
	return out, err
}

// sendSnapshot checks a snapshot, sends it, and decodes the response into out, unless out is nil.
func (c *Client) sendSnapshot(ctx context.Context, file io.ReadSeeker, query url.Values, out any) (snapshot.Summary, error) {
	const path = "/api/v1/snapshot/restore"
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return snapshot.Summary{}, fmt.Errorf("client: read the snapshot: %w", err)
	}
	summary, err := snapshot.Inspect(file)
	if err != nil {
		return summary, err
	}
	size, err := file.Seek(0, io.SeekEnd)
	if _, back := file.Seek(0, io.SeekStart); err != nil || back != nil {
		return summary, fmt.Errorf("client: read the snapshot: %w", errors.Join(err, back))
	}
	body := &revocableBody{body: file} // the caller may send the same file again
	defer body.revoke()
	req, err := c.request(ctx, http.MethodPost, path, query, body)
	if err != nil {
		return summary, wrap(http.MethodPost, path, err)
	}
	req.ContentLength = size
	req.Header.Set("Content-Type", "application/octet-stream")
	resp, failure := c.send(req)
	if failure != nil {
		return summary, wrap(http.MethodPost, path, failure.err)
	}
	defer resp.Body.Close()
	if failure := decode(resp, out); failure != nil {
		return summary, wrap(http.MethodPost, path, failure.err)
	}
	return summary, nil
}
