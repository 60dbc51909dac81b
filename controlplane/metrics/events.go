package metrics

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// The metrics show the training runs of the jobs that reported most recently, and the newest epochs of each.
const (
	maxJobs   = 100
	maxEpochs = 20
)

// jobLabel is the label of the metrics that belong to one job.
const jobLabel = "job_id"

// Events holds the metrics that come from the events of attempts.
type Events struct {
	lag                                prometheus.Histogram
	received                           *prometheus.CounterVec
	loss, throughput, step, divergence *prometheus.GaugeVec

	state *state.Store
	clock func() time.Time

	mu   sync.Mutex
	jobs []jobSeries // in the order of their last reports
}

// jobSeries records which series exist for a job.
type jobSeries struct {
	id     string
	epochs []string // oldest first
}

// NewEvents returns Events. The caller registers its Collectors.
func NewEvents(store *state.Store, clock func() time.Time) *Events {
	ofJob := func(name, help string, labels ...string) *prometheus.GaugeVec {
		return prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, append([]string{jobLabel}, labels...))
	}
	return &Events{
		state: store, clock: clock,
		lag: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "event_lag_seconds", Help: "Time from when a node wrote an event to when the event log stored it.",
			Buckets: []float64{.005, .01, .025, .05, .1, .25, .5, 1, 5, 30, 300},
		}),
		received: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "events_received_total",
			Help: "Events that agents sent and the event log stored, by level. An event that was sent twice counts twice.",
		}, []string{"level"}),
		loss:       ofJob("training_loss", "Latest training loss of a job, by epoch.", "epoch"),
		step:       ofJob("training_step", "Latest optimizer step of a job's training."),
		throughput: ofJob("training_throughput_samples_per_sec", "Latest training throughput of a job."),
		divergence: ofJob("training_divergence",
			"1 for each problem in a job's training: NaN, exploding or flat loss, collapsed throughput, stalled steps.", "code"),
	}
}

// Collectors returns the metrics.
func (m *Events) Collectors() []prometheus.Collector {
	return []prometheus.Collector{m.lag, m.received, m.loss, m.throughput, m.step, m.divergence}
}

// Observe updates the metrics from events that the event log has just stored.
func (m *Events) Observe(list []api.Event) {
	at := m.clock()
	for _, e := range list {
		level := e.Level
		if e.Type == api.EventMetric {
			level = string(e.Type)
		}
		m.received.WithLabelValues(level).Inc()
		m.lag.Observe(max(0, at.Sub(e.Timestamp).Seconds()))
		if slices.Contains(contract.DivergenceCodes, e.ErrorCode) {
			m.track(e.JobID, "")
			now := 1.0
			if e.Level == api.LevelInfo {
				now = 0 // the trouble is over
			}
			m.divergence.WithLabelValues(e.JobID, e.ErrorCode).Set(now)
		}
		if e.Type != api.EventMetric || (e.Loss == nil && e.SamplesPerSec == nil) {
			continue
		}
		epoch := ""
		if e.Loss != nil && e.Epoch != nil && *e.Epoch >= 0 && *e.Epoch < 1e6 {
			// 0.4 and 1.0 both belong to the first epoch.
			epoch = strconv.Itoa(max(1, int(math.Ceil(*e.Epoch))))
		}
		m.track(e.JobID, epoch)
		if epoch != "" {
			m.loss.WithLabelValues(e.JobID, epoch).Set(*e.Loss)
		}
		if e.Step != nil {
			m.step.WithLabelValues(e.JobID).Set(float64(*e.Step))
		}
		if e.SamplesPerSec != nil {
			m.throughput.WithLabelValues(e.JobID).Set(*e.SamplesPerSec)
		}
	}
}

// track records that a job has reported, and drops the oldest series beyond the limits.
func (m *Events) track(job, epoch string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	i := slices.IndexFunc(m.jobs, func(j jobSeries) bool { return j.id == job })
	series := jobSeries{id: job}
	if i >= 0 {
		series = m.jobs[i]
		m.jobs = slices.Delete(m.jobs, i, i+1)
	}
	if epoch != "" && !slices.Contains(series.epochs, epoch) {
		series.epochs = append(series.epochs, epoch)
		if len(series.epochs) > maxEpochs {
			m.loss.DeleteLabelValues(job, series.epochs[0])
			series.epochs = slices.Delete(series.epochs, 0, 1)
		}
	}
	m.jobs = append(m.jobs, series)
	if len(m.jobs) > maxJobs {
		m.dropLocked(m.jobs[0].id)
		m.jobs = slices.Delete(m.jobs, 0, 1)
	}
}

// Prune drops the series of jobs that ended a while ago. Call it before each scrape.
func (m *Events) Prune() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.jobs = slices.DeleteFunc(m.jobs, func(j jobSeries) bool {
		if !m.expired(j.id) {
			return false
		}
		m.dropLocked(j.id)
		return true
	})
}

func (m *Events) dropLocked(job string) {
	m.loss.DeletePartialMatch(prometheus.Labels{jobLabel: job})
	m.throughput.DeleteLabelValues(job)
	m.step.DeleteLabelValues(job)
	m.divergence.DeletePartialMatch(prometheus.Labels{jobLabel: job})
}

// keepSeries is how long a job's series stay after its end, so that Prometheus can scrape the
// last values.
const keepSeries = 5 * time.Minute

// expired reports whether a job's series may be dropped.
func (m *Events) expired(id string) bool {
	job, err := m.state.Job(id)
	if errors.Is(err, state.ErrNotFound) {
		return true
	}
	return err == nil && job.State.Terminal() && job.FinishedAt != nil && m.clock().Sub(*job.FinishedAt) > keepSeries
}

// Visible returns the metrics without those of the jobs that a view lacks.
func Visible(all prometheus.Gatherer, view state.View) prometheus.Gatherer {
	hidden := func(l *dto.LabelPair) bool {
		if l.GetName() != jobLabel {
			return false
		}
		_, err := view.Job(l.GetValue())
		return err != nil
	}
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := all.Gather()
		for _, f := range families {
			f.Metric = slices.DeleteFunc(f.Metric, func(m *dto.Metric) bool { return slices.ContainsFunc(m.Label, hidden) })
		}
		return slices.DeleteFunc(families, func(f *dto.MetricFamily) bool { return len(f.Metric) == 0 }), err
	})
}
