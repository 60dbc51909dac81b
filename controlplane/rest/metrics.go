package rest

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// /metrics shows the training of the jobs that reported most recently, and the newest epochs of
// each.
const (
	maxMetricJobs   = 100
	maxMetricEpochs = 20
)

type metrics struct {
	requests    *prometheus.CounterVec
	latency     *prometheus.SummaryVec
	duration    *prometheus.HistogramVec
	lag         prometheus.Histogram
	received    *prometheus.CounterVec
	streams     prometheus.Gauge
	wrongTokens prometheus.Counter
	loss        *prometheus.GaugeVec
	throughput  *prometheus.GaugeVec
	step        *prometheus.GaugeVec
	divergence  *prometheus.GaugeVec

	expired func(job string) bool // reports whether to drop the job's series

	mu   sync.Mutex
	jobs []jobSeries // in the order of their last reports
}

// jobSeries records which series exist for a job.
type jobSeries struct {
	id     string
	epochs []string // oldest first
}

func newMetrics(r *prometheus.Registry, v api.Version, expired func(job string) bool) (*metrics, error) {
	m := &metrics{
		expired:  expired,
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "api_requests_total", Help: "Requests by route, method and status."}, []string{"endpoint", "method", "status"}),
		// Existing dashboards use this summary. The histogram below can be aggregated over
		// servers and routes, which quantiles cannot.
		latency: prometheus.NewSummaryVec(prometheus.SummaryOpts{Name: "api_latency_seconds", Help: "Quantiles of the response time over the last 10 minutes, without streams, long polls and uploads.",
			Objectives: map[float64]float64{.5: .05, .95: .005, .99: .001}}, []string{"endpoint"}),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "api_request_duration_seconds", Help: "Response time of requests, without streams, long polls and uploads.",
			Buckets: []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10}}, []string{"endpoint", "method"}),
		lag: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "event_lag_seconds", Help: "Time from when a node wrote an event to when the event log stored it.",
			Buckets: []float64{.005, .01, .025, .05, .1, .25, .5, 1, 5, 30, 300}}),
		received:    prometheus.NewCounterVec(prometheus.CounterOpts{Name: "events_received_total", Help: "Events that agents sent and the event log stored, by level. An event that was sent twice counts twice."}, []string{"level"}),
		streams:     prometheus.NewGauge(prometheus.GaugeOpts{Name: "api_event_streams", Help: "Open event streams."}),
		wrongTokens: prometheus.NewCounter(prometheus.CounterOpts{Name: "api_wrong_tokens_total", Help: "Requests with a token that is not valid."}),
		loss:        prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "training_loss", Help: "Latest training loss of a job, by epoch."}, []string{"job_id", "epoch"}),
		step:        prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "training_step", Help: "Latest optimizer step of a job's training."}, []string{"job_id"}),
		divergence:  prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "training_divergence", Help: "1 for each problem in a job's training: NaN, exploding or flat loss, collapsed throughput, stalled steps."}, []string{"job_id", "code"}),
		throughput:  prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "training_throughput_samples_per_sec", Help: "Latest training throughput of a job."}, []string{"job_id"}),
	}
	build := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tunemesh_build_info", Help: "Always 1. The labels describe the running version."}, []string{"version", "commit", "go", "protocol"})
	build.WithLabelValues(v.Version, v.Commit, v.Go, strconv.Itoa(v.Protocol)).Set(1)
	for _, c := range []prometheus.Collector{m.requests, m.latency, m.duration, m.lag, m.received, m.streams, m.wrongTokens, m.loss, m.throughput, m.step, m.divergence, build,
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{})} {
		if err := r.Register(c); err != nil {
			return nil, fmt.Errorf("rest: register metrics: %w", err)
		}
	}
	return m, nil
}

// observe updates the metrics from events that the event log stored at a time.
func (m *metrics) observe(list []api.Event, at time.Time) {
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
func (m *metrics) track(job, epoch string) {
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
		if len(series.epochs) > maxMetricEpochs {
			m.loss.DeleteLabelValues(job, series.epochs[0])
			series.epochs = slices.Delete(series.epochs, 0, 1)
		}
	}
	m.jobs = append(m.jobs, series)
	if len(m.jobs) > maxMetricJobs {
		m.dropLocked(m.jobs[0].id)
		m.jobs = slices.Delete(m.jobs, 0, 1)
	}
}

// prune drops the series of expired jobs.
func (m *metrics) prune() {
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

func (m *metrics) dropLocked(job string) {
	m.loss.DeletePartialMatch(prometheus.Labels{"job_id": job})
	m.throughput.DeleteLabelValues(job)
	m.step.DeleteLabelValues(job)
	m.divergence.DeletePartialMatch(prometheus.Labels{"job_id": job})
}

// keepSeries is how long a job's series stay after its end, so that Prometheus can scrape the
// last values.
const keepSeries = 5 * time.Minute

// seriesExpired reports whether a job's series may be dropped.
func (s *Server) seriesExpired(id string) bool {
	job, err := s.whole.Job(id)
	if errors.Is(err, state.ErrNotFound) {
		return true
	}
	return err == nil && job.State.Terminal() && job.FinishedAt != nil && s.Clock().Sub(*job.FinishedAt) > keepSeries
}

// slow lists the routes whose duration does not depend on the server's speed.
var slow = []string{"GET /api/v1/jobs/{id}/events", "GET /agent/v1/nodes/{id}/assignments", "POST /api/v1/datasets"}

// wrap measures requests by route, not by path, so that the number of series stays small.
func (m *metrics) wrap(route func(*http.Request) string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		began := time.Now()
		seen := &statusWriter{ResponseWriter: w, status: http.StatusOK}
		pattern := route(r)
		method, endpoint, ok := strings.Cut(pattern, " ")
		if !ok {
			method, endpoint = "other", "none"
		}
		defer func() {
			m.requests.WithLabelValues(endpoint, method, strconv.Itoa(seen.status)).Inc()
			if !slices.Contains(slow, pattern) {
				took := time.Since(began).Seconds()
				m.latency.WithLabelValues(endpoint).Observe(took)
				m.duration.WithLabelValues(endpoint, method).Observe(took)
			}
		}()
		next.ServeHTTP(seen, r)
	})
}

// statusWriter records the status. Unwrap makes it work with http.ResponseController.
type statusWriter struct {
	http.ResponseWriter
	status int
	wrote  bool
}

func (w *statusWriter) WriteHeader(status int) {
	if !w.wrote {
		w.status, w.wrote = status, true
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *statusWriter) Write(p []byte) (int, error) {
	w.wrote = true
	return w.ResponseWriter.Write(p)
}

func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
