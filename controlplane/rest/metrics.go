package rest

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/metrics"
)

type requestMetrics struct {
	*metrics.Events
	requests    *prometheus.CounterVec
	latency     *prometheus.SummaryVec
	duration    *prometheus.HistogramVec
	wrongTokens prometheus.Counter
}

func newMetrics(r *prometheus.Registry, v api.Version, events *metrics.Events, streams func() int) (*requestMetrics, error) {
	m := &requestMetrics{
		Events: events,
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "api_requests_total", Help: "Requests by route, method and status.",
		}, []string{"endpoint", "method", "status"}),
		// Existing dashboards use this summary. The histogram below can be aggregated over
		// servers and routes, which quantiles cannot.
		latency: prometheus.NewSummaryVec(prometheus.SummaryOpts{
			Name: "api_latency_seconds", Help: "Quantiles of the response time over the last 10 minutes, without streams, long polls and uploads.",
			Objectives: map[float64]float64{.5: .05, .95: .005, .99: .001},
		}, []string{"endpoint"}),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "api_request_duration_seconds", Help: "Response time of requests, without streams, long polls and uploads.",
			Buckets: []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10},
		}, []string{"endpoint", "method"}),
		wrongTokens: prometheus.NewCounter(prometheus.CounterOpts{Name: "api_wrong_tokens_total",
			Help: "Requests with a token that is not valid."}),
	}
	open := prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "api_event_streams", Help: "Open event streams."},
		func() float64 { return float64(streams()) })
	build := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "tunemesh_build_info", Help: "Always 1. The labels describe the running version.",
		ConstLabels: prometheus.Labels{"version": v.Version, "commit": v.Commit, "go": v.Go, "protocol": strconv.Itoa(v.Protocol)},
	})
	build.Set(1)
	for _, c := range append(events.Collectors(), m.requests, m.latency, m.duration, m.wrongTokens, open, build,
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{})) {
		if err := r.Register(c); err != nil {
			return nil, fmt.Errorf("rest: register metrics: %w", err)
		}
	}
	return m, nil
}

// metricsFor returns the metrics that the caller may see. With Config.PublicMetrics, everybody sees all.
func (s *Server) metricsFor(ctx context.Context) prometheus.Gatherer {
	if view := s.view(ctx); !view.Whole() && !s.PublicMetrics {
		return metrics.Visible(s.Registry, view)
	}
	return s.Registry
}

// slow lists the routes whose duration does not depend on the server's speed.
var slow = []string{"GET /api/v1/jobs/{id}/events", "GET /agent/v1/nodes/{id}/assignments", "POST /api/v1/datasets"}

// wrap measures requests by route, not by path, so that the number of series stays small.
func (m *requestMetrics) wrap(route func(*http.Request) string, next http.Handler) http.Handler {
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
