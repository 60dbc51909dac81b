package live

import (
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// loadMinutes is how long the load of nodes is kept.
const loadMinutes = 24 * 60

// Loads keeps the average load of each node per minute. Only the leader receives heartbeats, so a new
// leader starts without any.
type Loads struct {
	mu     sync.Mutex
	byNode map[string]*nodeLoads
}

type nodeLoads struct {
	samples []api.LoadSample // oldest first; the last one is of the current minute
	beats   int64            // heartbeats in the current minute
}

// Add records the load of one heartbeat.
func (l *Loads) Add(node string, load api.NodeLoad, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byNode == nil {
		l.byNode = map[string]*nodeLoads{}
	}
	n := l.byNode[node]
	if n == nil {
		n = &nodeLoads{}
		l.byNode[node] = n
	}
	minute := now.UTC().Truncate(time.Minute)
	if k := len(n.samples); k == 0 || n.samples[k-1].At.Before(minute) {
		if k == loadMinutes {
			n.samples = append(n.samples[:0], n.samples[1:]...)
		}
		n.samples, n.beats = append(n.samples, api.LoadSample{At: minute}), 0
	}
	s := &n.samples[len(n.samples)-1]
	n.beats++
	s.CPUPercent += (load.CPUPercent - s.CPUPercent) / float64(n.beats)
	s.MemoryFreeBytes += (load.MemoryFreeBytes - s.MemoryFreeBytes) / n.beats
	s.DiskFreeBytes += (load.DiskFreeBytes - s.DiskFreeBytes) / n.beats
	var percent, gpus float64
	var memory int64
	measured := false
	for _, g := range load.GPUs {
		if g.UtilPercent != nil {
			percent, gpus = percent+*g.UtilPercent, gpus+1
		}
		if g.MemoryUsedBytes != nil {
			memory, measured = memory+*g.MemoryUsedBytes, true
		}
	}
	if gpus > 0 {
		mean := percent / gpus
		if s.GPUPercent != nil {
			mean = *s.GPUPercent + (mean-*s.GPUPercent)/float64(n.beats)
		}
		s.GPUPercent = &mean
	}
	if measured {
		if s.GPUMemoryBytes != nil {
			memory = *s.GPUMemoryBytes + (memory-*s.GPUMemoryBytes)/n.beats
		}
		s.GPUMemoryBytes = &memory
	}
}

// Forget drops the samples of a node that was removed.
func (l *Loads) Forget(node string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.byNode, node)
}

// Since returns the samples of a node after a time.
func (l *Loads) Since(node string, after time.Time) []api.LoadSample {
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []api.LoadSample
	if n := l.byNode[node]; n != nil {
		for _, s := range n.samples {
			if s.At.After(after) {
				out = append(out, s)
			}
		}
	}
	return out
}
