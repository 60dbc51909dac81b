package dispatch

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/failpoint"
)

// Remover removes the files and events of what was deleted. It may be called again for the same
// deletion. It returns what it removed from the object store besides the files in d.Remove, even if
// there is also an error.
type Remover interface {
	Remove(ctx context.Context, d state.Deletion) (files, bytes int64, err error)
}

const (
	// removers is how many deletions are worked on at the same time.
	removers = 4
	// rememberDeletions is how long deletions are recorded. Agents may upload files of a deleted
	// job with links that they got before, so its files are removed once more at the end.
	rememberDeletions = 7 * 24 * time.Hour
)

// deletionLoop removes the files of deleted things and records that they are gone. Deletions are
// in the state, so the next leader continues where this one stopped.
func (t *term) deletionLoop(ctx context.Context) {
	removed := map[state.DeletionRef]removedSize{} // by attempts that failed later
	failures := map[state.DeletionRef]int{}
	notBefore := map[state.DeletionRef]time.Time{}
	for {
		w := t.store.Watch(state.TopicDeletions)
		now := t.config.Clock()
		var next earliest
		var due []state.Deletion
		for _, d := range t.store.Deletions() {
			start := notBefore[d.Ref()]
			if forget := d.DeletedAt.Add(rememberDeletions); !d.Pending && forget.After(start) {
				start = forget
			}
			if now.Before(start) {
				next.add(start)
				continue
			}
			due = append(due, d)
		}
		var mu sync.Mutex // guards the maps and next
		var group errgroup.Group
		group.SetLimit(removers)
		for _, d := range due {
			group.Go(func() error {
				mu.Lock()
				size := removed[d.Ref()]
				mu.Unlock()
				size, err := t.finishDeletion(ctx, d, size)
				mu.Lock()
				defer mu.Unlock()
				removed[d.Ref()] = size
				if err == nil {
					delete(removed, d.Ref())
					delete(failures, d.Ref())
					delete(notBefore, d.Ref())
				} else if ctx.Err() == nil {
					t.config.Log.Warn("cannot remove what was deleted; retrying", "kind", d.Kind, "id", d.ID, "error", err)
					again := t.config.Clock().Add(max(t.backoff(failures[d.Ref()]), t.config.BackoffBase/2))
					failures[d.Ref()]++
					notBefore[d.Ref()] = again
					next.add(again)
				}
				return nil
			})
		}
		_ = group.Wait()
		if !t.sleep(ctx, w, nil, next.Time, minPause) {
			return
		}
	}
}

// removedSize is what was removed from the object store.
type removedSize struct{ files, bytes int64 }

// finishDeletion removes the files of a pending deletion, or forgets an old one. It returns the
// size of what it removed, added to that of earlier calls.
func (t *term) finishDeletion(ctx context.Context, d state.Deletion, size removedSize) (removedSize, error) {
	var err error
	if d.Pending || d.Kind == api.DeletionJob {
		var files, bytes int64
		files, bytes, err = t.config.Remover.Remove(ctx, d)
		size = removedSize{size.files + files, size.bytes + bytes}
	}
	if err == nil {
		err = failpoint.At(failpoint.AfterFilesDeleted)
	}
	if err != nil {
		return size, err
	}
	if d.Pending {
		_, err = t.config.Raft.Apply(ctx, state.FinishDeletion{Deletion: d.Ref(), Files: size.files, Bytes: size.bytes})
		if err == nil {
			t.config.Log.Info("removed what was deleted", "kind", d.Kind, "id", d.ID, "files", size.files, "bytes", size.bytes)
		}
		return size, err
	}
	_, err = t.config.Raft.Apply(ctx, state.ForgetDeletions{Deletions: []state.DeletionRef{d.Ref()}})
	return size, err
}
