package consensus

import (
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tunemesh/tunemesh/internal/failpoint"
)

// watchdog stops a server when a write to the log hangs. The heartbeats of a leader with a hanging
// disk would continue and prevent an election (raft#503; we saw 20 s without a new leader).
// Returning an error instead would be wrong, because the write may still complete.
type watchdog struct {
	Log
	limit time.Duration
	fatal func(error)
	// beforeWrite is called before each write, in tests.
	beforeWrite func()
}

func (w *watchdog) watch(what string, write func() error) error {
	timer := time.AfterFunc(w.limit, func() {
		w.fatal(fmt.Errorf("consensus: %w: %s has not finished after %s; this server stops so that another one can lead: check the disk", ErrStalled, what, w.limit))
	})
	defer timer.Stop()
	if w.beforeWrite != nil {
		w.beforeWrite()
	}
	return write()
}

// StoreLog implements raft.LogStore.
func (w *watchdog) StoreLog(l *raft.Log) error { return w.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (w *watchdog) StoreLogs(logs []*raft.Log) error {
	err := w.watch("writing to the log", func() error { return w.Log.StoreLogs(logs) })
	if err == nil {
		_ = failpoint.At(failpoint.AfterEntriesWritten)
	}
	return err
}

// Set implements raft.StableStore.
func (w *watchdog) Set(key, value []byte) error {
	return w.watch("writing a vote", func() error { return w.Log.Set(key, value) })
}

// SetUint64 implements raft.StableStore.
func (w *watchdog) SetUint64(key []byte, v uint64) error {
	return w.watch("writing the term", func() error { return w.Log.SetUint64(key, v) })
}
