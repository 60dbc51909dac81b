package metrics

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/wait"
)

const (
	storeTimeout = 2 * time.Second
	countTimeout = time.Minute
	// Counting lists whole buckets. So the pause until the next count is 20 times as long as the last
	// one took, within these limits.
	shortestPause, longestPause = 15 * time.Second, 5 * time.Minute
)

// stores collects metrics of Redis and the object store.
type stores struct {
	Config
	life context.Context
	end  context.CancelFunc
	work sync.WaitGroup

	mu       sync.Mutex
	counted  map[string]Objects
	next     time.Time // when the next count is due
	counting bool
}

func newStores(c Config) *stores {
	s := &stores{Config: c}
	s.life, s.end = context.WithCancel(context.Background())
	return s
}

func (s *stores) close() {
	s.mu.Lock()
	s.end()
	s.mu.Unlock()
	s.work.Wait()
}

var (
	redisClients = desc("redis_connected_clients", "Clients that are connected to the event log's Redis.")
	redisUp      = desc("redis_up", "1 if the event log's Redis responds.")
	objectCount  = desc("minio_bucket_objects_total", "Objects in a bucket of the object store, counted by the leader at least every 6 minutes.", "bucket")
	objectBytes  = desc("minio_bucket_usage_bytes", "Bytes in a bucket of the object store, counted by the leader at least every 6 minutes.", "bucket")
)

func (s *stores) collect(ch chan<- prometheus.Metric, gauge gauge) {
	if s.RedisClients != nil {
		ctx, cancel := context.WithTimeout(context.Background(), storeTimeout)
		n, err := s.RedisClients(ctx)
		cancel()
		gauge(redisUp, boolValue(err == nil))
		if err == nil {
			gauge(redisClients, float64(n))
		}
	}
	if s.Objects == nil || !s.Raft().Leader {
		return
	}
	for bucket, o := range s.count() {
		// Untyped: existing dashboards require this name, which ends like that of a counter,
		// but the value can decrease.
		ch <- prometheus.MustNewConstMetric(objectCount, prometheus.UntypedValue, float64(o.Count), bucket)
		gauge(objectBytes, float64(o.Bytes), bucket)
	}
}

// count returns the result of the last count. If it is too old, it starts a new count in the
// background, because a scrape must not wait for it.
func (s *stores) count() map[string]Objects {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.life.Err() == nil && !s.counting && !s.Clock().Before(s.next) {
		s.counting = true
		s.work.Go(s.recount)
	}
	return s.counted
}

// Buckets returns the last count of the objects in each bucket. The first time, it waits for it until
// ctx ends.
func (m *Metrics) Buckets(ctx context.Context) []api.BucketSize {
	if m.stores.Objects == nil {
		return nil
	}
	counted := m.stores.count()
	for counted == nil && wait.Sleep(ctx, 10*time.Millisecond) == nil {
		counted = m.stores.count()
	}
	var out []api.BucketSize
	for _, bucket := range api.Buckets {
		if o, ok := counted[bucket]; ok {
			out = append(out, api.BucketSize{Bucket: bucket, Objects: o.Count, Bytes: o.Bytes})
		}
	}
	return out
}

func (s *stores) recount() {
	ctx, cancel := context.WithTimeout(s.life, countTimeout)
	defer cancel()
	began := s.Clock()
	counted := map[string]Objects{}
	for _, bucket := range api.Buckets {
		if o, err := s.Objects(ctx, bucket); err == nil {
			counted[bucket] = o
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counted, s.counting = counted, false
	now := s.Clock()
	s.next = now.Add(min(max(20*now.Sub(began), shortestPause), longestPause))
}
