package dispatch_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// remover removes ten bytes per call and may fail after that.
type remover struct {
	mu     sync.Mutex
	broken bool
	calls  []string
}

func (r *remover) Remove(_ context.Context, d state.Deletion) (files, bytes int64, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.calls = append(r.calls, string(d.Kind)+" "+d.ID)
	if r.broken {
		return 1, 10, errors.New("the store does not respond")
	}
	return 1, 10, nil
}

func (r *remover) set(broken bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.broken = broken
}

func (r *remover) count(call string) (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.calls {
		if c == call {
			n++
		}
	}
	return n
}

func TestANewLeaderFinishesADeletion(t *testing.T) {
	inBubble(t, func(r *rig) {
		r.remover = &remover{broken: true}
		r.elect()
		r.job("j", stage("a", "custom"))
		r.must(state.CancelJob{JobID: "j", At: time.Now()})
		r.must(state.DeleteJob{JobID: "j", At: time.Now()})
		r.pass(10 * time.Second)
		if d, err := r.store.Deletion(api.DeletionJob, "j"); err != nil || !d.Pending || r.remover.count("job j") < 2 {
			t.Fatalf("with a broken store: %+v, %v, %d calls", d, err, r.remover.count("job j"))
		}
		r.remover.set(false)
		r.elect()
		r.waitForLoops()
		if d, err := r.store.Deletion(api.DeletionJob, "j"); err != nil || d.Pending || d.Bytes != 10 {
			t.Errorf("%+v, %v", d, err)
		}
	})
}

func TestPartlyRemovedFilesAreCounted(t *testing.T) {
	inBubble(t, func(r *rig) {
		r.remover = &remover{broken: true}
		r.elect()
		r.job("j", stage("a", "custom"))
		r.must(state.CancelJob{JobID: "j", At: time.Now()})
		r.must(state.DeleteJob{JobID: "j", At: time.Now()})
		r.waitForLoops()
		r.remover.set(false)
		r.pass(time.Minute)
		calls := int64(r.remover.count("job j"))
		if d, err := r.store.Deletion(api.DeletionJob, "j"); err != nil || d.Pending || calls < 2 || d.Bytes != 10*calls {
			t.Errorf("%+v, %v after %d calls", d, err, calls)
		}
	})
}

// Agents may still upload files of a deleted job with links that they got before. A dataset's file
// may belong to a new upload of the same bytes.
func TestADeletionIsForgottenAfterAWeek(t *testing.T) {
	inBubble(t, func(r *rig) {
		r.remover = &remover{}
		r.elect()
		r.job("j", stage("a", "custom"))
		r.must(state.CancelJob{JobID: "j", At: time.Now()})
		r.must(state.CreateDataset{Dataset: api.Dataset{ID: "ds"}})
		r.must(state.DeleteJob{JobID: "j", At: time.Now()})
		r.must(state.DeleteDataset{ID: "ds", At: time.Now()})
		time.Sleep(6 * 24 * time.Hour)
		r.waitForLoops()
		if n := len(r.store.Deletions()); n != 2 {
			t.Errorf("%d deletions after six days, want 2", n)
		}
		time.Sleep(25 * time.Hour)
		r.waitForLoops()
		if left := r.store.Deletions(); len(left) > 0 || r.remover.count("job j") != 2 || r.remover.count("dataset ds") != 1 {
			t.Errorf("left: %+v; calls: %v", left, r.remover.calls)
		}
	})
}
