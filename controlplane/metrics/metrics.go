package metrics

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Raft is the Raft status of a server.
type Raft struct {
	Leader, Ready              bool
	HasLeader                  bool
	Term                       uint64
	LastIndex, Commit, Applied uint64
	Voters, Replicas           int
	// Contact is when the server last heard from the leader, or the zero time.
	Contact time.Time
}

// Config names the sources of the metrics. Store, Raft and FillNode are required. Metrics of
// other sources that are nil are not exported.
type Config struct {
	Store *state.Store
	Raft  func() Raft
	// Gossip returns the number of gossip members that this server sees, by role.
	Gossip func() map[string]int
	// FillNode sets the status of a node, which only the leader knows.
	FillNode func(*api.Node)
	// RedisClients returns the number of clients of the event log's Redis.
	RedisClients func(context.Context) (int, error)
	// Objects returns the number and the size of the objects in a bucket.
	Objects func(ctx context.Context, bucket string) (Objects, error)
	// ObjectStoreUp reports whether this server can use the object store.
	ObjectStoreUp func() bool
	// Disk returns the free space and the size of the disk with the data folder, if they are known.
	Disk func() (free, size uint64, ok bool)
	// CertificateExpiry returns when this server's certificate expires; zero without TLS.
	CertificateExpiry func() time.Time
	Clock             func() time.Time
}

// Objects is the content of a bucket.
type Objects struct {
	Count int64
	Bytes int64
}

// Metrics holds the metrics of a server. It implements dispatch.Observer.
type Metrics struct {
	planning   prometheus.Histogram
	placements *prometheus.CounterVec
	refused    prometheus.Counter
	expired    prometheus.Counter
	lost       *prometheus.CounterVec
	ended      *prometheus.HistogramVec
	quantiles  *prometheus.SummaryVec
	unsaved    prometheus.Counter
	stores     *stores
}

// latencyBuckets are in seconds. We export no native histograms: a Prometheus that reads them drops
// the buckets, which the dashboards and alerts use.
var latencyBuckets = []float64{.0001, .0005, .001, .005, .01, .05, .1, .5, 1, 5, 10}

// stageBuckets range from a short validation to a training run of a day, in seconds.
var stageBuckets = []float64{1, 5, 15, 60, 300, 900, 3600, 4 * 3600, 12 * 3600, 24 * 3600}

// New creates and registers the metrics of a server.
func New(r prometheus.Registerer, c Config) (*Metrics, error) {
	if c.Store == nil || c.Raft == nil || c.FillNode == nil {
		return nil, errors.New("metrics: Store, Raft and FillNode are required")
	}
	if c.Clock == nil {
		c.Clock = time.Now
	}
	m := &Metrics{
		planning: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "scheduler_plan_duration_seconds",
			Help: "Time to plan one round of placements.", Buckets: latencyBuckets}),
		placements: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "scheduler_placements_total",
			Help: "Attempts placed, by the kind of their stage."}, []string{"queue"}),
		refused: prometheus.NewCounter(prometheus.CounterOpts{Name: "scheduler_placements_refused_total",
			Help: "Placements that the state refused because something had changed after planning."}),
		expired: prometheus.NewCounter(prometheus.CounterOpts{Name: "lease_expiries_total", Help: "Expired leases of nodes."}),
		lost: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "attempts_lost_total",
			Help: "Attempts that were lost with their node, by the kind of their stage."}, []string{"queue"}),
		ended: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "stage_duration_seconds",
			Help: "Duration of attempts, by the kind of their stage and their final state.", Buckets: stageBuckets}, []string{"queue", "outcome"}),
		unsaved: prometheus.NewCounter(prometheus.CounterOpts{Name: "tunemesh_backup_failures_total",
			Help: "Failed backups of the control plane's state."}),
		stores: newStores(c),
		quantiles: prometheus.NewSummaryVec(prometheus.SummaryOpts{Name: "rq_job_duration_seconds",
			Help:       "Alias of stage_duration_seconds for dashboards that know this name: quantiles over the last hour.",
			Objectives: map[float64]float64{.5: .05, .95: .005, .99: .001}, MaxAge: time.Hour}, []string{"queue"}),
	}
	for _, collector := range []prometheus.Collector{m.planning, m.placements, m.refused, m.expired, m.lost, m.ended, m.quantiles, m.unsaved,
		scraped{m.stores}} {
		if err := r.Register(collector); err != nil {
			return nil, fmt.Errorf("metrics: register: %w", err)
		}
	}
	// rate() and increase() miss the first event of a series that does not start at zero.
	for _, kind := range queues() {
		m.placements.WithLabelValues(kind)
		m.lost.WithLabelValues(kind)
		m.quantiles.WithLabelValues(kind)
		for _, end := range []api.AttemptState{api.AttemptSucceeded, api.AttemptFailed, api.AttemptCancelled} {
			m.ended.WithLabelValues(kind, string(end))
		}
	}
	return m, nil
}

// scraped collects the metrics that are read from their sources at each scrape.
type scraped struct{ *stores }

// descs describes them all.
var descs []*prometheus.Desc

func desc(name, help string, labels ...string) *prometheus.Desc {
	descs = append(descs, prometheus.NewDesc(name, help, labels, nil))
	return descs[len(descs)-1]
}

// gauge reports one value.
type gauge func(d *prometheus.Desc, value float64, labels ...string)

func (scraped) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range descs {
		ch <- d
	}
}

func (s scraped) Collect(ch chan<- prometheus.Metric) {
	report := func(d *prometheus.Desc, value float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	s.collectMesh(report)
	s.collectRaft(report)
	s.collectHealth(report)
	s.collectBackups(report)
	s.collect(ch, report)
}

// Close stops counting the objects of buckets.
func (m *Metrics) Close() error {
	m.stores.close()
	return nil
}

// Planned records the duration of one plan.
func (m *Metrics) Planned(d time.Duration) { m.planning.Observe(d.Seconds()) }

// Placed counts a placed attempt.
func (m *Metrics) Placed(kind string) { m.placements.WithLabelValues(kind).Inc() }

// Refused counts a placement that the state refused.
func (m *Metrics) Refused() { m.refused.Inc() }

// LeaseExpired counts an expired lease.
func (m *Metrics) LeaseExpired() { m.expired.Inc() }

// Lost counts a lost attempt.
func (m *Metrics) Lost(kind string) { m.lost.WithLabelValues(kind).Inc() }

// Ended records the duration of an attempt that has ended.
func (m *Metrics) Ended(kind string, end api.AttemptState, d time.Duration) {
	m.ended.WithLabelValues(kind, string(end)).Observe(d.Seconds())
	m.quantiles.WithLabelValues(kind).Observe(d.Seconds())
}

// queues returns all values of the label queue, which are the kinds of stages.
func queues() []string { return append([]string{api.KindCustom}, api.KindNames()...) }
