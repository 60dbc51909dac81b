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
	return c.download(ctx, "/api/v1/snapshot", params("stale", stale), w)
}

// RestoreSnapshot checks a snapshot and replaces the control plane's state with it. It does not
// retry: if the outcome is unknown, look at the jobs or restore the snapshot again.
func (c *Client) RestoreSnapshot(ctx context.Context, file io.ReadSeeker, force bool) (snapshot.Summary, error) {
	return c.sendSnapshot(ctx, file, params("force", force), nil)
}

// PreviewRestore returns who would get access again if the snapshot were restored. It changes
// nothing.
func (c *Client) PreviewRestore(ctx context.Context, file io.ReadSeeker, force bool) (api.RestorePreview, error) {
	var out api.RestorePreview
	_, err := c.sendSnapshot(ctx, file, params("preview", true, "force", force), &out)
	return out, err
}

// sendSnapshot checks a snapshot, sends it, and decodes the response into out, unless out is nil.
func (c *Client) sendSnapshot(ctx context.Context, file io.ReadSeeker, query url.Values, out any) (snapshot.Summary, error) {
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
	k := call{method: http.MethodPost, path: "/api/v1/snapshot/restore", query: query, raw: body, size: size, noRetry: true}
	k.header = map[string]string{"Content-Type": "application/octet-stream"}
	return summary, c.retry(ctx, k, func() *tryError {
		return c.try(ctx, k, func(resp *http.Response) *tryError { return decode(resp, out) })
	})
}
