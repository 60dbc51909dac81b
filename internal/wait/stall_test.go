package wait_test

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tunemesh/tunemesh/internal/wait"
)

// slowBody sends a byte after each of its pauses, and fails like a response body when ctx ends.
type slowBody struct {
	ctx    context.Context
	pauses []time.Duration
}

func (b *slowBody) Read([]byte) (int, error) {
	if len(b.pauses) == 0 {
		return 0, io.EOF
	}
	err := wait.Sleep(b.ctx, b.pauses[0])
	b.pauses = b.pauses[1:]
	return 1, err
}

func TestOnlyASilentSenderStalls(t *testing.T) {
	const s = time.Second
	stalled := errors.New("stalled")
	for name, c := range map[string]struct {
		pauses           []time.Duration
		between, timeout time.Duration
		want             error
	}{
		"a slow sender":       {[]time.Duration{9 * s, 9 * s, 9 * s}, 0, time.Hour, io.EOF},
		"a slow receiver":     {[]time.Duration{s, s}, time.Minute, time.Hour, io.EOF},
		"a silent sender":     {[]time.Duration{s, 11 * s}, 0, time.Hour, stalled},
		"an impatient caller": {[]time.Duration{11 * s}, 0, 5 * s, context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()
			ctx, stall := wait.ForStall(ctx, 10*s, stalled)
			defer stall.Stop()
			body := stall.Reader(&slowBody{ctx, c.pauses}, 10*s)
			var err error
			for ; err == nil; time.Sleep(c.between) {
				_, err = body.Read(make([]byte, 1))
			}
			if err != c.want {
				t.Errorf("%s: %v, want %v", name, err, c.want)
			}
		})
	}
}
