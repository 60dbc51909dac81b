package quota

import (
	"context"
	"crypto/rand"
	"io"

	"github.com/tunemesh/tunemesh/api"
)

// streamStep is after how many bytes a stream reserves again.
const streamStep = 8 << 20

// Stream reserves room for the bytes that are read through it. Reading fails with a *FullError if they do
// not fit.
type Stream struct {
	ledger         *Ledger
	ctx            context.Context
	workspace      string
	r              io.Reader
	size           int64
	read, reserved int64
	steps          []file
}

// Stream returns a reader of r, which has size bytes, or -1 if that is not known.
func (l *Ledger) Stream(ctx context.Context, workspace string, r io.Reader, size int64) *Stream {
	return &Stream{ledger: l, ctx: ctx, workspace: workspace, r: r, size: size}
}

// Read implements io.Reader.
func (s *Stream) Read(b []byte) (int, error) {
	n, err := s.r.Read(b)
	s.read += int64(n)
	if more := s.read - s.reserved; more >= streamStep || more > 0 && (err == io.EOF || s.read == s.size) {
		step := file{rand.Text(), more}
		if err := s.ledger.Reserve(s.ctx, s.workspace, []api.Artifact{{Key: step.key, Size: more}}, nil); err != nil {
			return 0, err
		}
		s.reserved, s.steps = s.read, append(s.steps, step)
	}
	return n, err
}

// Release frees the room. Call it when the state knows the file, or when the upload has failed.
func (s *Stream) Release() {
	s.ledger.mu.Lock()
	defer s.ledger.mu.Unlock()
	for _, step := range s.steps {
		delete(s.ledger.files[s.workspace], step)
	}
}
