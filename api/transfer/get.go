package transfer

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/http"

	"github.com/tunemesh/tunemesh/internal/wait"
)

// Download is the state of a download.
type Download struct {
	Link   string
	Size   int64  // bytes
	SHA256 string // in hex; not verified if empty
	// To receives every byte once, in order.
	To io.Writer
	// Have is the number of bytes that To has already received, and Sum is their SHA-256.
	Have int64
	Sum  hash.Hash
	// Renew returns a new Link if the store refuses the current one, which may have expired. It may
	// be nil.
	Renew func(ctx context.Context) (string, error)
}

// localError is an error while writing to Download.To.
type localError struct{ err error }

func (e *localError) Error() string { return e.err.Error() }
func (e *localError) Unwrap() error { return e.err }

// Fetch downloads a file. After a failed request it continues from d.Have. If the file has the
// wrong size or hash, it returns ErrCorrupt. After any other error, another call with the same
// d can continue the download.
func (c Client) Fetch(ctx context.Context, d *Download) error {
	first := c.stall()
	renewedAt := int64(-1) // bytes received when the last new link was requested
	for idle := 0; d.Have < d.Size; {
		before := d.Have
		err := c.get(ctx, d)
		if err == nil {
			break
		}
		var status *StatusError
		var local *localError
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, ErrCorrupt), errors.As(err, &local):
			return err
		case d.Renew != nil && errors.As(err, &status) && status.Code == http.StatusForbidden && renewedAt < d.Have:
			if d.Link, err = d.Renew(ctx); err != nil {
				return err
			}
			renewedAt = d.Have
			continue
		// A store that was just restored or is eventually consistent may not find an object for
		// a moment.
		case errors.As(err, &status) && status.permanent() && status.Code != http.StatusNotFound &&
			status.Code != http.StatusRequestedRangeNotSatisfiable:
			return err
		case d.Have > before:
			idle = 0
		default:
			idle++
		}
		if idle >= cmp.Or(c.Tries, tries) {
			return err
		}
		c = c.afterError(err, first)
		if err := c.pause(ctx, idle); err != nil {
			return err
		}
	}
	if got := hex.EncodeToString(d.Sum.Sum(nil)); d.Have > d.Size || d.SHA256 != "" && got != d.SHA256 {
		return fmt.Errorf("%w: %s has %d bytes with SHA-256 %s, want %d bytes with %s",
			ErrCorrupt, withoutQuery(d.Link), d.Have, got, d.Size, d.SHA256)
	}
	return nil
}

// get makes one request for the missing bytes.
func (c Client) get(ctx context.Context, d *Download) error {
	ctx, stall := wait.ForStall(ctx, responseFactor*c.stall(), ErrStalled)
	defer stall.Stop()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, d.Link, nil)
	if err != nil {
		return requestError(ctx, http.MethodGet, d.Link, errors.New("invalid URL"))
	}
	// With transparent compression, ranges would refer to compressed bytes.
	req.Header.Set("Accept-Encoding", "identity")
	if d.Have > 0 {
		req.Header.Set("Range", fmt.Sprintf("bytes=%d-", d.Have))
	}
	resp, err := c.HTTP.Do(req)
	if err != nil {
		return requestError(ctx, http.MethodGet, d.Link, err)
	}
	defer resp.Body.Close()
	var skip int64
	switch {
	case resp.StatusCode == http.StatusPartialContent && d.Have > 0:
		var from int64
		if _, err := fmt.Sscanf(resp.Header.Get("Content-Range"), "bytes %d-", &from); err != nil || from != d.Have {
			return fmt.Errorf("GET %s: got range %q, want bytes from %d", withoutQuery(d.Link), resp.Header.Get("Content-Range"), d.Have)
		}
	case resp.StatusCode == http.StatusOK: // the whole file, even if a range was requested
		skip = d.Have
	default:
		return statusError(http.MethodGet, d.Link, resp)
	}
	return c.receive(ctx, stall.Reader(resp.Body, c.stall()), skip, d)
}

// receive writes a response body to d.To, without the first skip bytes, which d.To already has.
func (c Client) receive(ctx context.Context, body io.Reader, skip int64, d *Download) error {
	buf := make([]byte, 256<<10)
	for {
		n, err := body.Read(buf)
		b := buf[:n]
		if over := min(skip, int64(n)); over > 0 {
			skip -= over
			b = b[over:]
		}
		if d.Have+int64(len(b)) > d.Size {
			return fmt.Errorf("%w: %s is longer than %d bytes", ErrCorrupt, withoutQuery(d.Link), d.Size)
		}
		if len(b) > 0 {
			w, err := d.To.Write(b)
			d.Sum.Write(b[:w])
			d.Have += int64(w)
			c.moved(int64(w))
			if err != nil {
				return &localError{err}
			}
		}
		if d.Have == d.Size {
			return nil
		}
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return fmt.Errorf("after %d of %d bytes: %w", d.Have, d.Size, requestError(ctx, http.MethodGet, d.Link, err))
		}
	}
}
