package consensus

import (
	"fmt"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/internal/human"
)

// diskGuard refuses new commands while the disk is nearly full. On a full disk the log cannot be
// written, and then nothing could be deleted through the mesh either.
type diskGuard struct {
	dir        string
	minPercent float64
	minBytes   uint64

	mu      sync.Mutex
	checked time.Time
	err     error
}

// diskCheckEvery is how long a result is reused, because each check costs a system call.
const diskCheckEvery = 2 * time.Second

func (g *diskGuard) check() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.checked) < diskCheckEvery {
		return g.err
	}
	g.checked, g.err = time.Now(), nil
	free, total, ok := diskFree(g.dir)
	if ok && total > 0 && float64(free)/float64(total)*100 < g.minPercent && free < g.minBytes {
		g.err = fmt.Errorf("consensus: %w: only %s of %s are free in %s: free some space",
			ErrDiskFull, human.Bytes(int64(free)), human.Bytes(int64(total)), g.dir)
	}
	return g.err
}
