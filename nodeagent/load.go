package nodeagent

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/shirou/gopsutil/v4/cpu"
	"github.com/shirou/gopsutil/v4/disk"
	"github.com/shirou/gopsutil/v4/mem"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/wait"
)

// loadMeter measures the CPU load since its last call. It keeps its own last reading, because
// the library's is shared by the whole process.
type loadMeter struct {
	busy, total float64
}

func (m *loadMeter) measure(dir string) api.NodeLoad {
	var load api.NodeLoad
	if times, err := cpu.Times(false); err == nil && len(times) == 1 {
		t := times[0]
		idle := t.Idle + t.Iowait
		busy := t.User + t.Nice + t.System + t.Irq + t.Softirq + t.Steal
		if total := busy + idle; m.total > 0 && total > m.total {
			load.CPUPercent = max(0, min(100, 100*(busy-m.busy)/(total-m.total)))
		}
		m.busy, m.total = busy, busy+idle
	}
	if v, err := mem.VirtualMemory(); err == nil {
		load.MemoryFreeBytes = int64(v.Available)
	}
	if u, err := disk.Usage(dir); err == nil {
		load.DiskFreeBytes = max(int64(u.Free), 1) // 0 would mean unknown
	}
	return load
}

// loadInterval is how often the load is measured, and so how soon a new or missing GPU is noticed.
const loadInterval = 5 * time.Second

// sampler holds the latest load. It measures independently of the heartbeats, because that can
// take long with a broken driver.
type sampler struct {
	// gpusChanged is poked when a measurement finds different GPUs than the previous one.
	gpusChanged chan struct{}

	mu     sync.Mutex
	newest api.NodeLoad
}

func (s *sampler) load() api.NodeLoad {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.newest
}

func (s *sampler) run(ctx context.Context, dir string, gpus func(context.Context) []api.GPULoad) {
	var meter loadMeter
	for {
		load, before := meter.measure(dir), s.load().GPUs
		s.set(load, before)
		now := gpus(ctx)
		s.set(load, now)
		if !slices.EqualFunc(before, now, func(a, b api.GPULoad) bool { return a.Index == b.Index }) {
			poke(s.gpusChanged)
		}
		if wait.Sleep(ctx, loadInterval) != nil {
			return
		}
	}
}

func (s *sampler) set(load api.NodeLoad, gpus []api.GPULoad) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.newest = load
	s.newest.GPUs = gpus
}
