package connlimit

import (
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	// maxUnsent is how many bytes of responses may wait for one caller. One response may be larger.
	maxUnsent = 64 << 20
	// smallWrite is the size in bytes below which a write is not counted: its connection takes as much.
	smallWrite = 64 << 10
)

// Unsent limits the memory of responses that their callers do not read. Beyond the limit, the caller's
// oldest response is broken off. A time limit would not do, because it would also end honest downloads
// on slow lines. The zero value is ready for use.
type Unsent struct {
	mu      sync.Mutex
	waiting map[string][]*unsentWriter // by caller, the oldest first
}

// Wrap returns a writer whose writes count for a caller until they return.
func (u *Unsent) Wrap(w http.ResponseWriter, caller string) http.ResponseWriter {
	return &unsentWriter{ResponseWriter: w, all: u, caller: caller}
}

type unsentWriter struct {
	http.ResponseWriter
	all    *Unsent
	caller string
	bytes  int // of the write in progress
}

// Unwrap lets an http.ResponseController reach the connection.
func (w *unsentWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// Write implements io.Writer.
func (w *unsentWriter) Write(p []byte) (int, error) {
	if len(p) >= smallWrite {
		w.all.add(w, len(p))
		defer w.all.remove(w)
	}
	return w.ResponseWriter.Write(p)
}

func (u *Unsent) add(w *unsentWriter, bytes int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	w.bytes = bytes
	others := u.waiting[w.caller]
	for _, other := range others {
		bytes += other.bytes
	}
	for ; bytes > maxUnsent && len(others) > 0; others = others[1:] {
		// The lock keeps its handler from returning, after which its writer must not be used.
		_ = http.NewResponseController(others[0]).SetWriteDeadline(time.Now())
		bytes -= others[0].bytes
	}
	if u.waiting == nil {
		u.waiting = map[string][]*unsentWriter{}
	}
	u.waiting[w.caller] = append(others, w)
}

func (u *Unsent) remove(w *unsentWriter) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.waiting[w.caller] = slices.DeleteFunc(u.waiting[w.caller], func(other *unsentWriter) bool { return other == w })
	if len(u.waiting[w.caller]) == 0 {
		delete(u.waiting, w.caller)
	}
}
