package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/failpoint"
)

// indexGap is how far a restore moves the index ahead of the backup's. After the backup, the old
// cluster may have used more indexes as fences. They must never be used again: agents may still
// hold them, and objects are stored under them. A cluster writes fewer than 2^32 entries between
// two backups, and 2^64 has room for as many restores.
const indexGap = 1 << 32

// Snapshot returns the current state and the Raft term.
func (n *Node) Snapshot() (state.View, uint64) { return n.store.At(), n.raft.CurrentTerm() }

// Restore replaces the state of the whole cluster with a backup written by
// state.View.WriteSnapshot. Only the leader can do this. It checks the whole backup before anything
// changes. The servers, keyring and tokens of this cluster stay; see state.Store.AdaptTo. When it
// returns without an error, a quorum has the new state. After ErrUnknownOutcome, the state may
// still change.
func (n *Node) Restore(ctx context.Context, r io.Reader) error {
	if !n.IsLeader() {
		return n.notLeader()
	}
	loaded, err := n.adapted(r)
	if err != nil {
		return err
	}
	index := loaded.Index()
	f, size, err := n.writeTemp(loaded.At())
	if err != nil {
		return fmt.Errorf("consensus: restore: %w", err)
	}
	defer func() { _ = errors.Join(f.Close(), os.Remove(f.Name())) }()
	if err := failpoint.At(failpoint.AfterBackupRead); err != nil {
		return err
	}
	ctx, cancel := n.withTimeout(ctx)
	defer cancel()
	done := make(chan error, 1)
	n.loops.Go(func() {
		done <- n.raft.Restore(&raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Index: index, Size: size}, f, timeLeft(ctx))
	})
	// Do not return early, because Raft is still reading the file.
	if err := <-done; err != nil {
		return fmt.Errorf("consensus: restore: %w", n.translate(err))
	}
	return nil
}

// Preview returns the state that Restore would give the cluster, and changes nothing.
func (n *Node) Preview(r io.Reader) (state.View, error) {
	loaded, err := n.adapted(r)
	if err != nil {
		return state.View{}, err
	}
	return loaded.At(), nil
}

// adapted reads a backup and adapts it to this cluster.
func (n *Node) adapted(r io.Reader) (*state.Store, error) {
	loaded, err := state.New()
	if err != nil {
		return nil, err
	}
	if err := loaded.Restore(r); err != nil {
		return nil, fmt.Errorf("consensus: restore: %w", err)
	}
	index := max(loaded.Index(), n.raft.LastIndex()) + indexGap
	if err := loaded.AdaptTo(n.store.At(), index); err != nil {
		return nil, fmt.Errorf("consensus: restore: %w", err)
	}
	return loaded, nil
}

// tempPattern matches the temporary files of writeTemp.
const tempPattern = "restore-*"

// removeLeftovers deletes what a killed server left in its directory: unfinished snapshots, which
// Raft ignores but does not delete, and temporary files of restores.
func removeLeftovers(dir string) error {
	var faults []error
	for _, pattern := range []string{filepath.Join("snapshots", "*.tmp"), tempPattern} {
		left, err := filepath.Glob(filepath.Join(dir, pattern))
		faults = append(faults, err)
		for _, path := range left {
			faults = append(faults, os.RemoveAll(path))
		}
	}
	if err := errors.Join(faults...); err != nil {
		return fmt.Errorf("consensus: delete leftovers of a crash in %s: %w", dir, err)
	}
	return nil
}

// writeTemp writes a state to a temporary file next to the log.
func (n *Node) writeTemp(v state.View) (*os.File, int64, error) {
	f, err := os.CreateTemp(n.config.Dir, tempPattern)
	if err != nil {
		return nil, 0, err
	}
	err = v.WriteSnapshot(f)
	var size int64
	if err == nil {
		size, err = f.Seek(0, io.SeekCurrent)
	}
	if err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		return nil, 0, errors.Join(err, f.Close(), os.Remove(f.Name()))
	}
	return f, size, nil
}
