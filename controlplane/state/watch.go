package state

import (
	"context"
	"sync"

	"github.com/hashicorp/go-memdb"
)

// Watch waits for changes. Create it before you read the state, so that it also sees changes that
// happen after the read.
type Watch struct {
	set memdb.WatchSet
}

// Topic is a part of the state that can be watched.
type Topic int

// Topics.
const (
	TopicReady       Topic = iota // stages that became ready or stopped being it
	TopicNodes                    // nodes: capability, drain, labels
	TopicAttempts                 // live attempts: placed, changed, ended
	TopicTransitions              // transitions: added, trimmed
	TopicUnpublished              // stages to publish
	TopicWorkspaces               // workspaces: members, quotas
	TopicDeletions                // deletions: recorded, finished, forgotten
	TopicIndex                    // everything: each applied entry
)

// Watch watches topics.
func (s *Store) Watch(topics ...Topic) Watch {
	w := Watch{set: memdb.NewWatchSet()}
	txn := s.db.Txn(false)
	for _, t := range topics {
		w.set.Add(topicChannel(txn, t))
	}
	return w
}

func topicChannel(txn *memdb.Txn, t Topic) <-chan struct{} {
	switch t {
	case TopicReady:
		return readyStages.watch(txn)
	case TopicNodes:
		return tableNodes.watch(txn)
	case TopicAttempts:
		return liveAttempts.watch(txn)
	case TopicTransitions:
		return tableTransitions.watch(txn)
	case TopicUnpublished:
		return unpublishedStages.watch(txn)
	case TopicWorkspaces:
		return tableWorkspaces.watch(txn)
	case TopicDeletions:
		return tableDeletions.watch(txn)
	case TopicIndex:
		return tableMeta.watch(txn, metaIndex)
	}
	return nil
}

// Add makes the watch fire for another channel too.
func (w Watch) Add(ch <-chan struct{}) { w.set.Add(ch) }

// Wait returns nil after a change, or ctx's error if ctx ends first.
func (w Watch) Wait(ctx context.Context) error { return w.set.WatchCtx(ctx) }

// Chan returns the result of Wait on a channel. It uses a goroutine until the watch fires or ctx
// ends.
func (w Watch) Chan(ctx context.Context) <-chan error { return w.set.WatchCh(ctx) }

// WatchNode returns a channel that is closed at the next change of a node's desired set. Call it
// before Desired.
func (s *Store) WatchNode(nodeID string) <-chan struct{} { return s.nodes.watch(nodeID) }

// nodeWatches notifies waiters by node id. The watches of the database are not suitable: a missing
// row has the watch of its parent in the tree, so each node's first attempt would wake the polls of
// all other nodes.
type nodeWatches struct {
	mu    sync.Mutex
	index map[string]int
	chans []chan struct{} // nil if nobody waits
}

func (b *nodeWatches) watch(name string) <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	i, ok := b.index[name]
	if !ok {
		if b.index == nil {
			b.index = map[string]int{}
		}
		i = len(b.chans)
		b.index[name], b.chans = i, append(b.chans, nil)
	}
	if b.chans[i] == nil {
		b.chans[i] = make(chan struct{})
	}
	return b.chans[i]
}

func (b *nodeWatches) notify(names []string) {
	if len(names) == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, name := range names {
		if i, ok := b.index[name]; ok {
			b.fire(i)
		}
	}
}

func (b *nodeWatches) notifyAll() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range b.chans {
		b.fire(i)
	}
}

func (b *nodeWatches) fire(i int) {
	if b.chans[i] != nil {
		close(b.chans[i])
		b.chans[i] = nil
	}
}

// WatchJob returns a channel that is closed at the next change of a job or one of its stages. Call
// it before you read the job.
func (s *Store) WatchJob(jobID string) <-chan struct{} {
	return tableTransitions.watch(s.db.Txn(false), jobID)
}

// WaitIndex returns once the state contains the entry with this index.
func (s *Store) WaitIndex(ctx context.Context, index uint64) error {
	for {
		w := s.Watch(TopicIndex)
		if s.Index() >= index {
			return nil
		}
		if err := w.Wait(ctx); err != nil {
			return err
		}
	}
}
