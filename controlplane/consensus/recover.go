package consensus

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/tunemesh/tunemesh/controlplane/state"
)

// OfflineNode is the Raft state of a stopped server. Its log is locked until Close, so the server
// cannot be started meanwhile.
type OfflineNode struct {
	ID string
	// Members are the servers in its newest Raft configuration.
	Members []Member
	// Last and Term are the index and term of its newest entry. If several servers are left,
	// recover from the one with the highest term, and among equals the highest index.
	Last, Term uint64
	// State is the state after all its entries, including those that may not have been committed.
	State *state.Store

	dir       string
	log       *boltStore
	snapshots raft.SnapshotStore
}

// OpenOffline reads the directory of a stopped server.
func OpenOffline(dir, id string, log *slog.Logger) (r *OfflineNode, err error) {
	exists, err := HasState(dir)
	if err != nil {
		return nil, err
	}
	if !exists {
		return nil, fmt.Errorf("consensus: %s contains no log and no snapshot", dir)
	}
	r = &OfflineNode{dir: dir, ID: id}
	if r.log, err = openBolt(filepath.Join(dir, "raft.db")); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, r.log.Close())
			r = nil
		}
	}()
	if r.snapshots, err = raft.NewFileSnapshotStoreWithLogger(dir, 2, bridge(log)); err != nil {
		return r, fmt.Errorf("consensus: snapshots in %s: %w", dir, err)
	}
	if r.State, err = state.New(); err != nil {
		return r, err
	}
	if err := r.readSnapshot(); err != nil {
		return r, err
	}
	return r, r.replay()
}

// readSnapshot loads the newest snapshot, if there is one.
func (r *OfflineNode) readSnapshot() error {
	list, err := r.snapshots.List()
	if err != nil {
		return fmt.Errorf("consensus: snapshots in %s: %w", r.dir, err)
	}
	if len(list) == 0 {
		return nil
	}
	meta, content, err := r.snapshots.Open(list[0].ID)
	if err != nil {
		return fmt.Errorf("consensus: open snapshot %s: %w", list[0].ID, err)
	}
	defer func() { _ = content.Close() }()
	if err := r.State.Restore(content); err != nil {
		return fmt.Errorf("consensus: snapshot %s: %w", list[0].ID, err)
	}
	r.Last, r.Term = meta.Index, meta.Term
	r.Members = membersOf(meta.Configuration)
	return nil
}

// replay applies the log entries after the snapshot.
func (r *OfflineNode) replay() error {
	last, err := r.log.LastIndex()
	if err != nil {
		return fmt.Errorf("consensus: read the log in %s: %w", r.dir, err)
	}
	for index := r.Last + 1; index <= last; index++ {
		var entry raft.Log
		if err := r.log.GetLog(index, &entry); err != nil {
			return fmt.Errorf("consensus: entry %d of the log in %s: %w", index, r.dir, err)
		}
		switch entry.Type {
		case raft.LogCommand:
			if _, err := r.State.Apply(index, entry.Data); err != nil {
				return fmt.Errorf("consensus: entry %d: %w", index, err)
			}
		case raft.LogConfiguration:
			r.Members = membersOf(raft.DecodeConfiguration(entry.Data))
		}
		r.Last, r.Term = index, entry.Term
	}
	return nil
}

// Self returns this server's entry in Members, or false if it has been removed.
func (r *OfflineNode) Self() (Member, bool) {
	i := slices.IndexFunc(r.Members, func(m Member) bool { return m.ID == r.ID })
	if i < 0 {
		return Member{}, false
	}
	return r.Members[i], true
}

// Recover makes this server the only voter of its cluster and keeps its state. It is for clusters
// whose quorum is lost for good. The index jumps ahead as after a restore, because the lost servers
// may have committed entries that this one never received, and used their indexes as fences.
//
// raft.RecoverCluster cannot be used, because it keeps the index. A crash between writing the
// snapshot and deleting the old log does no harm, because all entries in the log are older than the
// snapshot.
func (r *OfflineNode) Recover() error {
	self, ok := r.Self()
	if !ok {
		return fmt.Errorf("consensus: server %s was removed from its cluster", r.ID)
	}
	index := max(r.State.Index(), r.Last) + indexGap
	if err := r.State.AdaptTo(r.State.At(), index); err != nil {
		return fmt.Errorf("consensus: recover: %w", err)
	}
	voter := raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(self.ID), Address: raft.ServerAddress(self.Address)}
	configuration := raft.Configuration{Servers: []raft.Server{voter}}
	_, transport := raft.NewInmemTransport(voter.Address)
	defer func() { _ = transport.Close() }()
	sink, err := r.snapshots.Create(raft.SnapshotVersionMax, index, r.Term, configuration, index, transport)
	if err != nil {
		return fmt.Errorf("consensus: recover: %w", err)
	}
	if err := (snapshot{r.State.At()}).Persist(sink); err != nil {
		return fmt.Errorf("consensus: recover: write the snapshot: %w", err)
	}
	first, err := r.log.FirstIndex()
	if err != nil {
		return fmt.Errorf("consensus: recover: %w", err)
	}
	last, err := r.log.LastIndex()
	if err == nil && last > 0 {
		err = r.log.DeleteRange(first, last)
	}
	if err != nil {
		return fmt.Errorf("consensus: recover: delete the old log: %w", err)
	}
	r.Last = index
	return nil
}

// Close unlocks the directory.
func (r *OfflineNode) Close() error { return r.log.Close() }
