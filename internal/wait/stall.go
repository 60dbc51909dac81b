package wait

import (
	"context"
	"io"
	"time"
)

// Stall ends a request that makes no progress. TCP alone would wait forever for a peer that keeps
// the connection open but sends nothing.
type Stall struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
	cause  error
}

// ForStall returns a context that ends with cause after limit, unless progress postpones that. The
// caller must call Stop.
func ForStall(ctx context.Context, limit time.Duration, cause error) (context.Context, *Stall) {
	ctx, cancel := context.WithCancelCause(ctx)
	return ctx, &Stall{ctx, cancel, time.AfterFunc(limit, func() { cancel(cause) }), cause}
}

// Allow starts the wait again, with a new limit.
func (s *Stall) Allow(limit time.Duration) { s.timer.Reset(limit) }

// Stop ends the timer and the context.
func (s *Stall) Stop() {
	s.timer.Stop()
	s.cancel(nil)
}

// Explain returns the cause in place of an error that followed a stall, and any other error as it is.
func (s *Stall) Explain(err error) error {
	if err != nil && err != io.EOF && context.Cause(s.ctx) == s.cause {
		return s.cause
	}
	return err
}

// Reader returns a reader of a response body in which each read may take up to limit. The time between
// two reads does not count, because writing to a disk or a terminal may take any time.
func (s *Stall) Reader(body io.Reader, limit time.Duration) io.Reader {
	return &stallReader{s, body, limit}
}

type stallReader struct {
	stall *Stall
	body  io.Reader
	limit time.Duration
}

func (r *stallReader) Read(p []byte) (int, error) {
	r.stall.Allow(r.limit)
	n, err := r.body.Read(p)
	r.stall.timer.Stop()
	return n, r.stall.Explain(err)
}
