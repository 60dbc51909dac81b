package client

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/transfer"
)

// expectFrom is the minimum size in bytes of an upload that sends Expect: 100-continue.
const expectFrom = 128 << 10

// UploadDataset uploads a file of size bytes, or -1 if the size is unknown. It retries only if
// body is an io.Seeker. Retries are safe, because the same bytes are the same dataset.
func (c *Client) UploadDataset(ctx context.Context, name string, body io.Reader, size int64) (out api.Dataset, err error) {
	seeker, seekable := body.(io.Seeker)
	var start int64
	if seekable {
		start, err = seeker.Seek(0, io.SeekCurrent)
		seekable = err == nil // an *os.File may be a pipe
	}
	k := call{method: http.MethodPost, path: "/api/v1/datasets", query: params("name", name, "workspace", c.workspace), size: size}
	k.header, k.noRetry = map[string]string{"Content-Type": "application/octet-stream"}, !seekable
	if size < 0 || size > expectFrom {
		// This way, the server can refuse the upload before the body is sent. Otherwise it
		// would reset the connection, and the client would not see the reason.
		k.header["Expect"] = "100-continue"
	}
	err = c.retry(ctx, k, func() *tryError {
		raw := &revocableBody{body: body} // it also hides Close from the transport: the caller closes the file
		if seekable {
			if _, err := seeker.Seek(start, io.SeekStart); err != nil {
				return &tryError{err: err}
			}
			defer raw.revoke() // it waits for a running read, which may take forever on a pipe
		}
		if size != 0 {
			k.raw = raw
		}
		return c.try(ctx, k, func(resp *http.Response) *tryError { return decode(resp, &out) })
	})
	return out, err
}

// Datasets lists the datasets, newest first.
func (c *Client) Datasets(ctx context.Context) ([]api.Dataset, error) {
	return list[api.Dataset](ctx, c, "/api/v1/datasets", params("workspace", c.workspace))
}

// Dataset returns one dataset.
func (c *Client) Dataset(ctx context.Context, id string) (api.Dataset, error) {
	return get[api.Dataset](ctx, c, "/api/v1/datasets/"+esc(id))
}

// uploadTimeout is how long an upload may fail before the client gives up. It is short because
// a user may be waiting at a terminal.
const uploadTimeout = 3 * time.Minute

// transfers returns a client for transfers with presigned URLs.
func (c *Client) transfers(moved func(int64)) transfer.Client {
	return transfer.Client{HTTP: c.http, Tries: c.retries + 1, GiveUpAfter: uploadTimeout, Moved: moved, Backoff: backoff}
}

// Download copies an artifact from its presigned URL to w and verifies its size and SHA-256. If
// the connection breaks, it continues where it was, with a new URL if the old one has expired. After an
// error, w may have received a part of the file or, with transfer.ErrCorrupt, wrong bytes.
func (c *Client) Download(ctx context.Context, a api.Artifact, w io.Writer) error {
	if a.URL == "" {
		return &CallError{"download " + a.Name, &api.Problem{Type: api.ProblemForbidden, Status: http.StatusForbidden, Title: "Forbidden",
			Detail: "this file may contain training data, and the token may not read it", Hint: "use a token with the role user"}}
	}
	d := transfer.Download{Link: a.URL, Size: a.Size, SHA256: a.SHA256, To: w, Sum: sha256.New(), Renew: c.links.renewer(a)}
	if err := c.transfers(nil).Fetch(ctx, &d); err != nil {
		return &CallError{"download " + a.Name, err}
	}
	return nil
}

// Put uploads a file to an artifact's presigned URL.
func (c *Client) Put(ctx context.Context, a api.Artifact, from io.ReaderAt) error {
	return c.put(ctx, a, from, c.transfers(nil), func(context.Context) (string, error) {
		return "", errors.New("the URL has expired or is invalid")
	})
}

func (c *Client) put(ctx context.Context, a api.Artifact, from io.ReaderAt,
	by transfer.Client, renew func(context.Context) (string, error)) error {
	err := by.Send(ctx, transfer.Piece{From: from, Size: a.Size, SHA256: a.SHA256}, a.URL, renew)
	if err != nil {
		return &CallError{"upload " + a.Name, err}
	}
	return nil
}
