package audit

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Raft applies commands. *consensus.Node implements it.
type Raft interface {
	Apply(ctx context.Context, c state.Command) (state.Result, error)
}

// Objects is the object store. *artifacts.Store implements it.
type Objects interface {
	PutBytes(ctx context.Context, bucket, key string, data []byte) (api.Artifact, error)
	GetRange(ctx context.Context, bucket, key string, offset, length int64) (io.ReadCloser, error)
}

// Config configures a Log. All fields are required.
type Config struct {
	Raft    Raft
	Store   *state.Store
	Objects Objects
	Clock   func() time.Time
	Log     *slog.Logger
}

// Log is the audit log.
type Log struct {
	Config
	mu sync.Mutex
	// waiting has the events that are not written yet, by what they have in common.
	waiting map[api.AuditEvent]*repeated
	writes  *rate.Limiter
}

// repeated is an event that happened count times.
type repeated struct {
	first api.AuditEvent
	count int
}

// Requested is the result of a request that is recorded before it runs. Only admins can send those, so
// they are never counted together with others, and never wait for the limit.
const Requested = "requested"

const (
	// tick is how soon an event of RecordSoon is in the log.
	tick = 2 * time.Second
	// perMinute limits the entries of refused requests: 30,000 a day, or 15 MB.
	perMinute = 20
	// maxWaiting limits the different events that wait for being written. Further ones are counted
	// together.
	maxWaiting = 100
)

// New returns the audit log.
func New(c Config) *Log {
	return &Log{Config: c, waiting: map[api.AuditEvent]*repeated{}, writes: rate.NewLimiter(rate.Limit(perMinute)/60, perMinute)}
}

// Run writes the events of RecordSoon until ctx ends. Every server does it.
func (l *Log) Run(ctx context.Context) {
	l.regularly(ctx, "cannot write to the audit log yet; retrying", l.writeWaiting)
}

// Archive moves old entries to the object store while this server leads.
func (l *Log) Archive(term context.Context) {
	l.regularly(term, "cannot archive the audit log yet; retrying", l.archive)
}

func (l *Log) regularly(ctx context.Context, failure string, do func(context.Context) error) {
	tick := time.NewTicker(tick)
	defer tick.Stop()
	failing := false
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		err := do(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			l.Log.Warn(failure, "error", err)
		}
		failing = err != nil
	}
}

// Record appends an event at once.
func (l *Log) Record(ctx context.Context, e api.AuditEvent) error {
	_, err := l.Raft.Apply(ctx, state.RecordAudit{Events: []api.AuditEvent{e}})
	return err
}

// RecordSoon appends an event within seconds, or when there is a leader again. Equal ones become a
// single entry with their number.
func (l *Log) RecordSoon(e api.AuditEvent) {
	l.mu.Lock()
	defer l.mu.Unlock()
	same := e
	same.At, same.RequestID = time.Time{}, ""
	if e.Result != Requested && l.waiting[same] == nil && len(l.waiting) >= maxWaiting {
		same = api.AuditEvent{Action: "other-requests", Result: "refused"}
		e = api.AuditEvent{At: e.At, Action: same.Action, Result: same.Result}
	}
	if l.waiting[same] == nil {
		l.waiting[same] = &repeated{first: e}
	}
	l.waiting[same].count++
}

// writeWaiting writes as many events as the limit allows. The others wait, and are counted.
func (l *Log) writeWaiting(ctx context.Context) error {
	now := l.Clock()
	l.mu.Lock()
	var events []api.AuditEvent
	taken := map[api.AuditEvent]*repeated{}
	for same, r := range l.waiting {
		if same.Result != Requested && !l.writes.AllowN(now, 1) {
			continue
		}
		e := r.first
		if r.count > 1 {
			e.Count = r.count
		}
		events, taken[same] = append(events, e), r
		delete(l.waiting, same)
	}
	l.mu.Unlock()
	if len(events) == 0 {
		return nil
	}
	slices.SortFunc(events, func(a, b api.AuditEvent) int { return a.At.Compare(b.At) })
	_, err := l.Raft.Apply(ctx, state.RecordAudit{Events: events})
	if err != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		for same, r := range taken {
			if newer := l.waiting[same]; newer != nil {
				r.count += newer.count
			}
			l.waiting[same] = r
		}
	}
	return err
}
