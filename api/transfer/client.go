package transfer

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/tunemesh/tunemesh/internal/wait"
)

var (
	// ErrStalled is returned if no data moved for so long that the connection counts as dead.
	ErrStalled = errors.New("the transfer stalled")
	// ErrChanged is returned if a file no longer has the hash that was announced.
	ErrChanged = errors.New("the file changed during the upload")
	// ErrCorrupt is returned if a downloaded file has the wrong hash or size.
	ErrCorrupt = errors.New("the downloaded file is corrupt")
)

// Defaults of a Client.
const (
	stallTime   = time.Minute
	tries       = 6
	giveUpAfter = 30 * time.Minute
)

// responseFactor multiplies the stall timeout while waiting for a response. After the last byte
// of an upload was written, buffered data are still on their way, and the store must write the
// file to disk.
const responseFactor = 5

// Client transfers files. HTTP must be set.
type Client struct {
	// HTTP must not have a Timeout, because a transfer may take any time.
	HTTP *http.Client
	// Stall is how long a request may make no progress before it is cancelled. The default is a
	// minute. It increases with every stall of a transfer.
	Stall time.Duration
	// Backoff returns the pause after failure n in a row, counted from 0. The default starts with
	// 200 ms and doubles up to 10 s.
	Backoff func(n int) time.Duration
	// Tries is how many requests in a row a download may make without progress. The default is
	// 6.
	Tries int
	// UploadTries is how many requests an upload may make. By default only GiveUpAfter limits it.
	UploadTries int
	// GiveUpAfter is how long an upload may fail before Send gives up. The default is 30 minutes,
	// because the file may be the result of hours of computing.
	GiveUpAfter time.Duration
	// Moved, if set, is called with the number of bytes moved, or a negative number if bytes
	// must be moved again. It must be safe for concurrent use.
	Moved func(n int64)
}

func (c Client) stall() time.Duration { return cmp.Or(c.Stall, stallTime) }

// maxStallFactor limits how far the stall timeout increases.
const maxStallFactor = 8

// afterError returns the client for the next try after err. If the store stalled, the timeout
// doubles: a slow store would otherwise never finish, and cancelled requests make it even
// slower.
func (c Client) afterError(err error, first time.Duration) Client {
	if errors.Is(err, ErrStalled) {
		c.Stall = min(2*c.stall(), maxStallFactor*first)
	}
	return c
}

func (c Client) moved(n int64) {
	if c.Moved != nil && n != 0 {
		c.Moved(n)
	}
}

// pause waits after failure n in a row, counted from 0. It fails only if ctx ends.
func (c Client) pause(ctx context.Context, n int) error {
	pause := min(200*time.Millisecond<<min(n, 10), 10*time.Second)
	if c.Backoff != nil {
		pause = c.Backoff(n)
	}
	if wait.Sleep(ctx, pause) != nil {
		return context.Cause(ctx)
	}
	return nil
}

// StatusError is an error response of the store.
type StatusError struct {
	Method string
	URL    string // without the query, which contains the signature
	Code   int
	// Reason is the error code of S3, such as SlowDown, if the response has one.
	Reason string
}

func (e *StatusError) Error() string {
	text := fmt.Sprintf("%s %s responded with %d %s", e.Method, e.URL, e.Code, http.StatusText(e.Code))
	if e.Reason != "" {
		text += " (" + e.Reason + ")"
	}
	return text
}

// damagedBody contains the S3 error codes for a body that did not arrive as it was sent (Amazon
// S3 API reference, "Error responses").
var damagedBody = map[string]bool{
	"BadDigest": true, "XAmzContentChecksumMismatch": true, "XAmzContentSHA256Mismatch": true, "InvalidDigest": true,
	"IncompleteBody": true, "RequestTimeout": true, "RequestTimeTooSkewed": true,
}

// permanent reports whether the same request would fail again, for example because its URL has
// expired. A conflict passes: another request changes the same object, or a folder of the store.
func (e *StatusError) permanent() bool {
	passes := e.Code == http.StatusRequestTimeout || e.Code == http.StatusTooManyRequests || e.Code == http.StatusConflict
	return e.Code/100 == 4 && !passes && !damagedBody[e.Reason]
}

func statusError(method, link string, resp *http.Response) *StatusError {
	body, _ := io.ReadAll(io.LimitReader(resp.Body, 4<<10))
	var document struct{ Code string }
	_ = xml.Unmarshal(body, &document)
	if len(document.Code) > 100 {
		document.Code = ""
	}
	return &StatusError{Method: method, URL: withoutQuery(link), Code: resp.StatusCode, Reason: document.Code}
}

// requestError describes a failed request without the query of its URL, which contains the
// signature.
func requestError(ctx context.Context, method, link string, err error) error {
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		err = wrapped.Err
	}
	if errors.Is(context.Cause(ctx), ErrStalled) {
		err = ErrStalled
	}
	return fmt.Errorf("%s %s: %w", method, withoutQuery(link), err)
}

// withoutQuery removes the query from a presigned URL, because its signature is secret.
func withoutQuery(link string) string {
	u, err := url.Parse(link)
	if err != nil {
		return "(invalid URL)"
	}
	u.RawQuery = ""
	return u.String()
}
