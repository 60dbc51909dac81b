package redis

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/events"
)

// Config says how to reach Redis and what to keep there.
type Config struct {
	URL    string // checkStream docs/decisions/0011-redis-streams.md for its forms
	Prefix string // of all keys; empty means "tunemesh"
	// KeepBytes and KeepFor limit the JSON size of each stream and the age of each event; 0
	// means no limit. An append deletes what is beyond the limits. Readers then get a WARN
	// event that names the deleted events.
	KeepBytes int64
	KeepFor   time.Duration
	// RingEvents is how many of a followed job's newest events stay in memory for its readers;
	// 0 means 512.
	RingEvents int
	// Followed is how many jobs can be followed at the same time without waiting; 0 means 512.
	// Each takes one connection.
	Followed int
	// AllowRefusal makes Open succeed even if Redis refuses access, so that the server can start and
	// get another URL.
	AllowRefusal bool
	// Base returns what is archived of a job; nil means nothing.
	Base func(job string) events.Base
	Now  func() time.Time // defaults to time.Now
	Log  *slog.Logger
}

// Log is an events.Log that stores events in Redis Streams.
type Log struct {
	config Config
	where  string
	client goredis.UniversalClient // for commands that return at once
	tails  goredis.UniversalClient // for reads that block

	life        context.Context
	end         context.CancelFunc
	readers     sync.WaitGroup
	unreachable atomic.Bool // true after "cannot follow events" was logged

	mu        sync.Mutex
	closed    bool
	followers map[string]*follower
}

var _ events.Log = (*Log)(nil)

// A command is tried three times and so returns or fails within 10 s.
const (
	dialTimeout = 2 * time.Second
	retries     = 2
	poolSize    = 64
	tailPatient = 30 * time.Second // wait for a connection if more than Followed jobs are followed
)

// ioTimeout limits one try of a command. Tests change it.
var ioTimeout = 3 * time.Second

// bridge sends go-redis's own messages to the log instead of standard error. The logger is
// global, so it is set once, before the first client is created.
type bridge struct{}

func (bridge) Printf(ctx context.Context, format string, v ...any) {
	slog.Default().DebugContext(ctx, "go-redis", "text", fmt.Sprintf(format, v...))
}

var bridgeLogger = sync.OnceFunc(func() { goredis.SetLogger(bridge{}) })

// Open creates a log. Redis may still be down: until it responds, calls fail with
// events.ErrAway. If Redis responds but refuses access, Open fails.
func Open(ctx context.Context, c Config) (*Log, error) {
	t, err := parseURL(c.URL)
	if err != nil {
		return nil, err
	}
	if c.Prefix == "" {
		c.Prefix = "tunemesh"
	}
	if strings.ContainsAny(c.Prefix, "{}") {
		return nil, fmt.Errorf("events/redis: invalid prefix %q: braces would move its keys to other slots", c.Prefix)
	}
	if c.RingEvents <= 0 {
		c.RingEvents = 512
	}
	if c.Followed <= 0 {
		c.Followed = 512
	}
	if c.Base == nil {
		c.Base = func(string) events.Base { return events.Base{} }
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
	bridgeLogger()
	l := &Log{config: c, where: t.String(), followers: map[string]*follower{}}
	l.client, l.tails = clients(t, c.Followed)
	l.life, l.end = context.WithCancel(context.Background())
	if err := l.check(ctx); err != nil && c.AllowRefusal {
		c.Log.Error("the event store refuses access; live events are missing until this is fixed", "store", l.where, "error", err)
	} else if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

func clients(t target, followed int) (commands, tails goredis.UniversalClient) {
	base := func() *goredis.UniversalOptions {
		o := t.options()
		o.DialTimeout, o.ReadTimeout, o.WriteTimeout = dialTimeout, ioTimeout, ioTimeout
		o.DialerRetries = 1
		o.ContextTimeoutEnabled = true
		o.PipelinePoolSize = -1
		// This is a feature of Redis Enterprise. Other servers respond with an error.
		o.MaintNotificationsConfig = &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
		return o
	}
	o := base()
	// All commands here can be repeated: reads, and the script because of its numbers.
	o.MaxRetries, o.MinRetryBackoff, o.MaxRetryBackoff = retries, 10*time.Millisecond, 500*time.Millisecond
	o.PoolSize, o.PoolTimeout = poolSize, ioTimeout
	commands = goredis.NewUniversalClient(o)

	o = base()
	o.MaxRetries = -1 // followers retry themselves
	o.PoolSize, o.PoolTimeout = followed, tailPatient
	o.MaxIdleConns = 16
	return commands, goredis.NewUniversalClient(o)
}

// check asks Redis once whether it can be used, and warns about risky settings.
func (l *Log) check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, ioTimeout)
	defer cancel()
	if err := l.client.Ping(ctx).Err(); err != nil {
		if err = l.fault("ping", err); errors.Is(err, events.ErrAway) {
			l.config.Log.Warn("the event store is not reachable yet", "store", l.where, "error", err)
			return nil
		}
		return err
	}
	// Some providers forbid CONFIG. Then there is no warning.
	for name, bad := range map[string][]string{"appendonly": {"no"}, "appendfsync": {"everysec", "no"}} {
		got, err := l.client.ConfigGet(ctx, name).Result()
		for _, b := range bad {
			if err == nil && got[name] == b {
				l.config.Log.Warn("Redis may lose acknowledged events when it crashes; agents will send them again", "store", l.where, "setting", name, "value", b)
			}
		}
	}
	if got, err := l.client.ConfigGet(ctx, "maxmemory-policy").Result(); err == nil && strings.HasPrefix(got["maxmemory-policy"], "allkeys") {
		l.config.Log.Warn("Redis deletes events when its memory is full; set maxmemory-policy noeviction",
			"store", l.where, "value", got["maxmemory-policy"])
	}
	return nil
}

// keys returns the keys of a job's stream and counters.
func (l *Log) keys(job string) (stream, counters string) {
	stream = l.config.Prefix + ":events:{" + job + "}"
	return stream, stream + ":n"
}

// fault adds context to an error. Errors that mean that Redis is unreachable become
// events.ErrAway.
func (l *Log) fault(doing string, err error) error {
	switch {
	case errors.Is(err, goredis.ErrClosed):
		return events.ErrClosed
	case goredis.IsAuthError(err):
		return fmt.Errorf("events/redis: %s: %w: check the user and password in the Redis URL", l.where, err)
	case goredis.IsPermissionError(err):
		return fmt.Errorf("events/redis: %s: %s: %w: this user lacks the permission", l.where, doing, err)
	case goredis.IsOOMError(err):
		return fmt.Errorf("events/redis: %s is full (maxmemory), %s: %w: %w", l.where, doing, events.ErrAway, err)
	case strings.Contains(err.Error(), "equal or smaller than the target stream top item"):
		return fmt.Errorf("events/redis: %s: %s: the stream is ahead of its counters because somebody changed them: delete the key that ends in :n to count again: %w", l.where, doing, err)
	case isRefusal(err):
		return fmt.Errorf("events/redis: %s: %s: %w", l.where, doing, err)
	}
	return fmt.Errorf("events/redis: %s: %s: %w: %w", l.where, doing, events.ErrAway, err)
}

// isRefusal reports whether a server refused a command for good. Some replies only mean "not
// now".
func isRefusal(err error) bool {
	if _, replied := errors.AsType[goredis.Error](err); !replied || errors.Is(err, goredis.Nil) {
		return false
	}
	for _, temporary := range []string{
		"LOADING", "READONLY", "MASTERDOWN", "CLUSTERDOWN", "TRYAGAIN", "BUSY", "MISCONF", "NOREPLICAS", "UNBLOCKED",
		"MOVED", "ASK", "ERR max number of clients",
	} {
		if strings.HasPrefix(err.Error(), temporary) {
			return false
		}
	}
	return true
}

// done returns the error for the caller after a Redis command has failed.
func (l *Log) done(ctx context.Context, doing string, err error) error {
	if l.life.Err() != nil {
		return events.ErrClosed
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return l.fault(doing, err)
}

// Next implements events.Log.
func (l *Log) Next(ctx context.Context, job, source string) (uint64, error) {
	if err := events.CheckNames(job, source); err != nil {
		return 0, err
	}
	c, err := l.counters(ctx, l.client, job, "gen", "last", "seed", "s:"+source)
	if err != nil {
		return 0, l.done(ctx, "count the lines of job "+job, err)
	}
	return c.sources[source] + 1, nil
}

// finisher sets the expiry of a job's keys. An append removes it.
var finisher = goredis.NewScript(`
if redis.call('EXISTS', KEYS[2]) == 1 then
  redis.call('HSET', KEYS[2], 'fin', '1')
  redis.call('PEXPIREAT', KEYS[1], ARGV[1])
  redis.call('PEXPIREAT', KEYS[2], ARGV[1])
end
return 1`)

// Finish starts the retention of a finished job: its stream expires after keep, unless
// something is appended before. Calling it again restarts the time. Events appended after the
// stream has expired continue after the job's base, or at 1 without one.
func (l *Log) Finish(ctx context.Context, job string, keep time.Duration) error {
	if err := events.CheckNames(job, events.SourceState); err != nil {
		return err
	}
	stream, counters := l.keys(job)
	if err := finisher.Run(ctx, l.client, []string{stream, counters}, l.config.Now().Add(keep).UnixMilli()).Err(); err != nil {
		return l.done(ctx, "finish job "+job, err)
	}
	return nil
}

// Close stops the followers and closes the connections. Waiting calls return ErrClosed.
func (l *Log) Close() error {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return nil
	}
	l.closed = true
	l.mu.Unlock()
	l.end()
	// Only closing the connection ends a blocked read.
	err := errors.Join(l.tails.Close(), l.client.Close())
	l.readers.Wait()
	if err != nil {
		return fmt.Errorf("events/redis: close: %w", err)
	}
	return nil
}

// Append implements events.Log. It sends large batches in parts, because Redis does nothing
// else while the script runs. Each part is compared again.
func (l *Log) Append(ctx context.Context, job, source string, firstSeq uint64, list []api.Event) (next uint64, err error) {
	if err := events.CheckNames(job, source); err != nil {
		return 0, err
	}
	if firstSeq == 0 {
		return 0, errors.New("events: lines are numbered from 1, but this batch starts at 0")
	}
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	rest := events.Number(firstSeq, list)
	for {
		part, more, err := encode(rest)
		if err != nil {
			return 0, err
		}
		stored, err := l.appendPart(ctx, job, source, firstSeq, part)
		if err != nil {
			return 0, l.done(ctx, "append to job "+job, err)
		}
		if f := l.following(job); f != nil {
			f.appended(stored.gen, stored.last)
		}
		if stored.hole {
			return stored.next, events.ErrHole
		}
		if len(more) == 0 {
			return stored.next, nil
		}
		rest, firstSeq = more, part[len(part)-2].(uint64)+1
	}
}
