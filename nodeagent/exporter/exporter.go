package exporter

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"runtime"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/connlimit"
	"github.com/tunemesh/tunemesh/nodeagent"
)

// Exporter serves /metrics until it is closed.
type Exporter struct {
	server  *http.Server
	serving sync.WaitGroup
	err     error
}

// Version contains the labels of tunemesh_build_info.
type Version struct{ Version, Commit string }

// Listen opens the address for Serve. Port 0 picks a free port.
func Listen(addr string) (net.Listener, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("exporter: listen for /metrics: %w (if another agent uses the port, set another --metrics-addr, or --metrics-addr '' for none)", err)
	}
	// The port is open to anybody, and Prometheus needs one connection.
	return connlimit.New(connlimit.Limits{Idle: 64, IdlePerAddress: 16}, slog.Default()).Listen(l), nil
}

// Serve responds to GET /metrics with the metrics at the time of each request.
func Serve(l net.Listener, v Version, figures func() nodeagent.Figures) (*Exporter, error) {
	registry := prometheus.NewRegistry()
	build := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tunemesh_build_info",
		Help: "Always 1; the labels describe the running program."}, []string{"version", "commit", "go"})
	build.WithLabelValues(v.Version, v.Commit, runtime.Version()).Set(1)
	for _, c := range []prometheus.Collector{collector{figures}, build, collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{})} {
		if err := registry.Register(c); err != nil {
			return nil, fmt.Errorf("exporter: register: %w", err)
		}
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{Registry: registry}))
	e := &Exporter{server: &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second,
		WriteTimeout: 30 * time.Second, IdleTimeout: 2 * time.Minute}}
	e.serving.Go(func() {
		if err := e.server.Serve(l); err != http.ErrServerClosed {
			e.err = err
		}
	})
	return e, nil
}

// Close stops the server.
func (e *Exporter) Close() error {
	err := e.server.Close()
	e.serving.Wait()
	if err == nil {
		err = e.err
	}
	return err
}

type collector struct{ figures func() nodeagent.Figures }

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

var (
	gpuUtilization = desc("gpu_utilization_percent", "Share of time in which the GPU was busy, measured by its driver.", "gpu_id")
	gpuMemory      = desc("gpu_memory_used_bytes", "GPU memory in use.", "gpu_id")
	gpuTemperature = desc("gpu_temperature_celsius", "Temperature of the GPU.", "gpu_id")
	cpuBusy        = desc("node_cpu_busy_ratio", "Share of time in which the CPU cores were busy over the last seconds, 0 to 1.")
	memoryFree     = desc("node_memory_available_bytes", "Memory available without swapping.")
	diskFree       = desc("node_disk_free_bytes", "Free disk space in the agent's folder.")
	running        = desc("agent_attempts_running", "Attempts on this node that are not reported as ended yet, by kind of stage.", "queue")
	heartbeatAge   = desc("agent_heartbeat_age_seconds", "Time since the control plane last acknowledged a heartbeat.")
	spoolBytes     = desc("spool_bytes", "Size of the output of the attempts on this node.")
	spoolPending   = desc("spool_pending_bytes", "Size of the output that the control plane has not acknowledged yet.")
	spoolLargest   = desc("spool_pending_max_bytes", "Largest output of a single attempt that the control plane has not acknowledged yet.")
	spoolLimit     = desc("spool_limit_bytes", "Size of one attempt's output at which the oldest lines are dropped.")
	uploadBytes    = desc("upload_pending_bytes", "Bytes left to upload to the object store.")
	gossipMembers  = desc("gossip_members", "Servers and agents known through gossip, including this one.", "role")
	cacheBytes     = desc("cache_bytes", "Size of the cached inputs.")
	cacheLimit     = desc("cache_limit_bytes", "Size limit of the cache.")
	cacheHits      = desc("cache_hits_total", "Inputs found in the cache.")
	cacheMisses    = desc("cache_misses_total", "Inputs that had to be downloaded.")
)

func (c collector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{gpuUtilization, gpuMemory, gpuTemperature, cpuBusy, memoryFree, diskFree, running, heartbeatAge,
		spoolBytes, spoolPending, spoolLargest, spoolLimit, uploadBytes, cacheBytes, cacheLimit, cacheHits, cacheMisses, gossipMembers} {
		ch <- d
	}
}

func (c collector) Collect(ch chan<- prometheus.Metric) {
	f := c.figures()
	send := func(d *prometheus.Desc, kind prometheus.ValueType, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, kind, v, labels...)
	}
	gauge := func(d *prometheus.Desc, v float64, labels ...string) { send(d, prometheus.GaugeValue, v, labels...) }
	for _, g := range f.Load.GPUs {
		id := strconv.Itoa(g.Index)
		if g.UtilPercent != nil {
			gauge(gpuUtilization, *g.UtilPercent, id)
		}
		if g.MemoryUsedBytes != nil {
			gauge(gpuMemory, float64(*g.MemoryUsedBytes), id)
		}
		if g.TemperatureC != nil {
			gauge(gpuTemperature, *g.TemperatureC, id)
		}
	}
	gauge(cpuBusy, f.Load.CPUPercent/100)
	gauge(memoryFree, float64(f.Load.MemoryFreeBytes))
	gauge(diskFree, float64(f.Load.DiskFreeBytes))
	for _, kind := range append([]string{api.KindCustom}, api.KindNames()...) {
		gauge(running, float64(f.Running[kind]), kind)
	}
	for role, n := range f.GossipMembers {
		gauge(gossipMembers, float64(n), role)
	}
	gauge(heartbeatAge, f.HeartbeatAge.Seconds())
	gauge(spoolBytes, float64(f.SpoolBytes))
	gauge(spoolPending, float64(f.SpoolPending))
	gauge(spoolLargest, float64(f.SpoolPendingMax))
	if f.SpoolLimit > 0 {
		gauge(spoolLimit, float64(f.SpoolLimit))
	}
	gauge(uploadBytes, float64(f.UploadBytes))
	gauge(cacheBytes, float64(f.Cache.Bytes))
	gauge(cacheLimit, float64(f.Cache.Limit))
	send(cacheHits, prometheus.CounterValue, float64(f.Cache.Hits))
	send(cacheMisses, prometheus.CounterValue, float64(f.Cache.Misses))
}
