package reader

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
)

// Asker is on whose behalf a file is read.
type Asker struct{ Workspace, Person string }

// ErrBusy means that too many requests wait already.
var ErrBusy = errors.New("too many requests wait for the server to read their files")

// How many requests may wait. A request of a workspace that has none waiting is always accepted.
const (
	waitingPerPerson    = 16
	waitingPerWorkspace = 48
	waitingInAll        = 512
)

// queue shares a number of places. Whoever has some gets another only if that leaves places for the
// others, and those who wait take turns.
type queue struct {
	mu         sync.Mutex
	free       int
	turn       uint64
	waiting    []*ticket // the oldest first
	workspaces shares
	people     shares
}

// share is the standing of a workspace or a person.
type share struct {
	running, waiting int
	served           uint64 // the last turn
}

// shares has only those who run or wait.
type shares map[string]*share

func (s shares) of(name string) *share {
	if s[name] == nil {
		s[name] = &share{}
	}
	return s[name]
}

func (s shares) forgetIdle(name string) {
	if s[name].running+s[name].waiting == 0 {
		delete(s, name)
	}
}

type ticket struct {
	workspace, person *share
	admitted          chan struct{}
}

func newQueue(places int) *queue { return &queue{free: places, workspaces: shares{}, people: shares{}} }

// enter waits for a place. It returns ErrBusy or the context's error if it gets none.
func (q *queue) enter(ctx context.Context, who Asker) (leave func(), err error) {
	t, err := q.join(who)
	if err != nil {
		return nil, err
	}
	select {
	case <-t.admitted:
		return func() { q.leave(who, t) }, nil
	case <-ctx.Done():
		q.leave(who, t)
		return nil, ctx.Err()
	}
}

func (q *queue) join(who Asker) (*ticket, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	t := &ticket{q.workspaces.of(who.Workspace), q.people.of(who.Person), make(chan struct{})}
	if t.person.waiting >= waitingPerPerson || t.workspace.waiting >= waitingPerWorkspace ||
		t.workspace.waiting > 0 && len(q.waiting) >= waitingInAll {
		q.forgetIdle(who)
		return nil, ErrBusy
	}
	t.workspace.waiting++
	t.person.waiting++
	q.waiting = append(q.waiting, t)
	q.admit()
	return t, nil
}

func (q *queue) leave(who Asker, t *ticket) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.remove(t) {
		t.workspace.running--
		t.person.running--
		q.free++
	}
	q.forgetIdle(who)
	q.admit()
}

func (q *queue) forgetIdle(who Asker) {
	q.workspaces.forgetIdle(who.Workspace)
	q.people.forgetIdle(who.Person)
}

// remove takes a ticket out of the line, and reports whether it was there.
func (q *queue) remove(t *ticket) bool {
	i := slices.Index(q.waiting, t)
	if i < 0 {
		return false
	}
	q.waiting = slices.Delete(q.waiting, i, i+1)
	t.workspace.waiting--
	t.person.waiting--
	return true
}

// admit gives free places to those who wait.
func (q *queue) admit() {
	for {
		var next *ticket
		for _, t := range q.waiting {
			// Of four places, a workspace can have two, and each of its people one.
			if q.free > t.workspace.running+2*t.person.running && (next == nil || t.before(next)) {
				next = t
			}
		}
		if next == nil {
			return
		}
		q.remove(next)
		q.free--
		q.turn++
		for _, s := range []*share{next.workspace, next.person} {
			s.running++
			s.served = q.turn
		}
		close(next.admitted)
	}
}

func (t *ticket) before(other *ticket) bool {
	return cmp.Or(
		cmp.Compare(t.workspace.running, other.workspace.running),
		cmp.Compare(t.workspace.served, other.workspace.served),
		cmp.Compare(t.person.served, other.person.served),
	) < 0
}
