package events

import (
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"strings"
)

// newGeneration returns a random name for a stream's generation.
func newGeneration() string { return strings.ToLower(rand.Text()[:10]) }

// newGenerationLocked gives the stream a new generation, because the log has lost events and may
// get them again in another order. An empty stream keeps its generation: no numbers of it are in
// use.
func (l *jobLog) newGenerationLocked() {
	if l.written >= l.segments[0].base {
		l.generation, l.newGeneration = newGeneration(), true
	}
}

// ensureBase makes sure that the stream continues after the archived events.
func (l *jobLog) ensureBase(base Base) error {
	l.mu.Lock()
	known := base.Last <= l.checked
	l.mu.Unlock()
	if known {
		return nil
	}
	return l.rebase(base)
}

// rebase restarts the stream after a base that it does not match. This happens if the archive
// was made from another server's stream, or from events that this one has lost.
func (l *jobLog) rebase(base Base) error {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.broken != nil {
		return l.broken
	}
	if base.Last <= l.checked || (l.written >= base.Last && (l.generation == base.Generation || l.seed >= base.Last)) {
		l.checked = max(l.checked, base.Last)
		return nil
	}
	l.config.Log.Warn("event log differs from the archived one; restarting it after the archive",
		"job", l.job, "had", l.written, "archived", base.Last)
	// Remove the newest first, so that what a crash leaves still does not match the archive.
	for len(l.segments) > 0 {
		last := l.segments[len(l.segments)-1]
		if err := os.Remove(last.path); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("events: %w", err)
		}
		l.segments = l.segments[:len(l.segments)-1]
	}
	old := l.file
	l.newest, l.pending, l.inMemory = nil, nil, 0
	l.generation = newGeneration()
	if err := l.beginAtLocked(base); err != nil {
		l.broken = err
		return err
	}
	l.ring()
	return old.Close()
}

// beginAtLocked starts an empty stream after a base.
func (l *jobLog) beginAtLocked(base Base) error {
	l.written, l.committed, l.seed, l.checked = base.Last, base.Last, base.Last, base.Last
	if l.sources = maps.Clone(base.Sources); l.sources == nil {
		l.sources = map[string]uint64{}
	}
	return l.beginSegmentLocked()
}

func (l *jobLog) currentGeneration() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.generation
}

// position first commits all written events. Otherwise the sources' numbers would be ahead of
// the last event.
func (l *jobLog) position() (Position, error) {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	for {
		l.mu.Lock()
		written := l.written
		if l.committed == written || l.broken != nil {
			defer l.mu.Unlock()
			return Position{Generation: l.generation, First: l.segments[0].base, Last: l.committed, Sources: maps.Clone(l.sources)}, l.broken
		}
		l.mu.Unlock()
		if err := l.commitSyncing(written); err != nil {
			return Position{}, err
		}
	}
}

// retainLocked deletes the oldest segments if the stream is larger or older than allowed. The
// newest two stay: the one being written, and the one before it, which readers may still use.
func (l *jobLog) retainLocked() {
	var size int64
	for _, s := range l.segments {
		size += s.size
	}
	for len(l.segments) > 2 {
		oldest := l.segments[0]
		over := l.config.KeepBytes > 0 && size > l.config.KeepBytes
		if !over && l.config.KeepFor > 0 {
			info, err := os.Stat(oldest.path)
			over = err == nil && l.config.Now().Sub(info.ModTime()) > l.config.KeepFor
		}
		if !over {
			return
		}
		if err := os.Remove(oldest.path); err != nil {
			l.config.Log.Warn("cannot delete an old event log segment", "job", l.job, "error", err)
			return
		}
		size -= oldest.size
		l.segments = l.segments[1:]
	}
}
