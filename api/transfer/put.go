package transfer

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/internal/wait"
)

const (
	// maxRefusals is how often the store may refuse an upload for a reason other than an
	// expired URL.
	maxRefusals = 5
	// relinkAfter is after how many tries without a response a new URL is requested.
	relinkAfter = 3
)

// Piece is a file or a part of a file to upload.
type Piece struct {
	// From contains the file. It may be read several times.
	From   io.ReaderAt
	Offset int64 // bytes
	Size   int64 // bytes
	SHA256 string
}

// Send uploads a piece to a presigned URL and retries until it succeeds or c says to give up.
// It calls renew for a new URL when the current one has expired. It also does so after several
// tries without a response, because a store that refuses a URL may close the connection before
// the client has read the reason. Send returns ErrChanged if From no longer contains the bytes
// with the hash p.SHA256.
func (c Client) Send(ctx context.Context, p Piece, link string, renew func(context.Context) (string, error)) error {
	begin, refused, silent, first := time.Now(), 0, 0, c.stall()
	for n := 0; ; n++ {
		err := c.put(ctx, p, link)
		var status *StatusError
		if errors.As(err, &status) {
			silent = 0
		} else {
			silent++
		}
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, ErrChanged):
			return err
		case status != nil && status.permanent() && status.Code != http.StatusForbidden:
			refused++
		}
		if refused >= maxRefusals || n+1 == c.UploadTries || time.Since(begin) > cmp.Or(c.GiveUpAfter, giveUpAfter) {
			return err
		}
		c = c.afterError(err, first)
		if err := c.pause(ctx, n); err != nil {
			return err
		}
		if status != nil && status.Code == http.StatusForbidden || silent > 0 && silent%relinkAfter == 0 {
			if link, err = renew(ctx); err != nil {
				return err
			}
		}
	}
}

// put tries to upload a piece once.
func (c Client) put(ctx context.Context, p Piece, link string) (err error) {
	ctx, stall := wait.ForStall(ctx, c.stall(), ErrStalled)
	defer stall.Stop()
	body := &sentBody{r: io.NewSectionReader(p.From, p.Offset, p.Size), sum: sha256.New(), size: p.Size, moved: func(n int64) {
		c.moved(n)
		stall.Allow(c.stall())
	}, sent: func() { stall.Allow(responseFactor * c.stall()) }}
	defer func() {
		if err != nil {
			c.moved(-body.revoke())
		}
	}()
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, link, body)
	if err != nil {
		return requestError(ctx, http.MethodPut, link, errors.New("invalid URL"))
	}
	// A presigned PUT requires Content-Length. Zero with a body would mean that the length is
	// unknown.
	req.ContentLength = p.Size
	if p.Size == 0 {
		req.Body = http.NoBody
	}
	if err := Seal(req, p.SHA256); err != nil {
		return requestError(ctx, http.MethodPut, link, err)
	}
	resp, err := c.HTTP.Do(req)
	if err != nil {
		if body.endedEarly() {
			return ErrChanged
		}
		return requestError(ctx, http.MethodPut, link, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		err := statusError(http.MethodPut, link, resp)
		if p.Size > 0 && damagedBody[err.Reason] && body.differs(p.SHA256) {
			return ErrChanged
		}
		return err
	}
	_, _ = io.Copy(io.Discard, io.LimitReader(resp.Body, 4<<10)) // so that the connection can be reused
	if p.Size > 0 && body.differs(p.SHA256) {
		return ErrChanged
	}
	return nil
}

// sentBody is a request body that counts and hashes what is sent, to detect whether the file
// has changed.
type sentBody struct {
	r     io.Reader
	size  int64
	moved func(int64)
	sent  func() // called after the last byte

	// The lock is needed because net/http may still read the body after the request has failed.
	mu      sync.Mutex
	sum     hash.Hash
	n       int64
	revoked bool
	eof     bool
}

// Read implements io.Reader.
func (o *sentBody) Read(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.revoked {
		return 0, io.ErrClosedPipe
	}
	n, err := o.r.Read(p)
	o.sum.Write(p[:n])
	o.n += int64(n)
	o.eof = o.eof || err == io.EOF
	if n > 0 {
		o.moved(int64(n))
	}
	if o.n == o.size {
		o.sent()
	}
	return n, err
}

// revoke makes all later reads fail and returns the number of bytes read so far.
func (o *sentBody) revoke() int64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.revoked = true
	return o.n
}

// endedEarly reports whether the file was shorter than announced.
func (o *sentBody) endedEarly() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.eof && o.n < o.size
}

// differs reports whether the whole body was sent and had another hash.
func (o *sentBody) differs(sum string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.n == o.size && hex.EncodeToString(o.sum.Sum(nil)) != sum
}
