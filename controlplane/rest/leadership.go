package rest

import (
	"context"
	"sync"
	"time"
)

// leaderCheckInterval is how often leadershipWatch checks whether this server still leads.
const leaderCheckInterval = 250 * time.Millisecond

// leadershipWatch ends streams and polls when this server stops leading, so that their clients
// reconnect to the new leader. One timer serves all of them.
type leadershipWatch struct {
	mu      sync.Mutex
	next    int
	cancels map[int]context.CancelFunc
	running bool
}

// whileLeading returns a context that also ends when the server closes or stops leading, or when a read
// replica loses the leader. A request that accepts stale state does not need a leader.
func (s *Server) whileLeading(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := s.untilClose(ctx)
	if ctx.Value(staleKey{}) != nil {
		return ctx, cancel
	}
	stop := s.leadership.cancelOnLoss(s.upToDate, cancel)
	return ctx, func() { stop(); cancel() }
}

// cancelOnLoss calls cancel once isLeader returns false, unless stop is called before. One timer checks
// that for all requests: with 10,000 long polls, separate timers would fire tens of thousands of times
// a second.
func (l *leadershipWatch) cancelOnLoss(isLeader func() bool, cancel context.CancelFunc) (stop func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cancels == nil {
		l.cancels = map[int]context.CancelFunc{}
	}
	id := l.next
	l.next++
	l.cancels[id] = cancel
	if !l.running {
		l.running = true
		l.schedule(isLeader)
	}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.cancels, id)
	}
}

// schedule checks the leadership at intervals while anything waits for its loss.
func (l *leadershipWatch) schedule(isLeader func() bool) {
	time.AfterFunc(leaderCheckInterval, func() {
		lost := !isLeader()
		l.mu.Lock()
		defer l.mu.Unlock()
		if lost {
			for _, cancel := range l.cancels {
				cancel()
			}
			clear(l.cancels)
		}
		if l.running = len(l.cancels) > 0; l.running {
			l.schedule(isLeader)
		}
	})
}
