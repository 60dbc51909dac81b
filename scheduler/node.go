package scheduler

import (
	"cmp"
	"slices"

	"github.com/tunemesh/tunemesh/api"
)

// node is a Node with what is still free during a plan.
type node struct {
	*Node
	freeCores  int
	freeMemory int64
	// gpus are the free GPUs, smallest first.
	gpus []api.GPU
	// shared are the GPUs that stages share, with the memory that is left. Both lists are in order.
	shared []api.GPU
	slots  []string
	// version counts the plan's placements on the node.
	version int
}

func newNode(given *Node) node {
	n := node{Node: given,
		freeCores:  given.Capability.CPU.Cores - given.Used.CPUCores,
		freeMemory: given.Capability.MemoryBytes - given.Used.MemoryBytes,
		slots:      slices.Clone(given.Used.Slots),
	}
	for _, g := range given.Capability.GPUs {
		part := given.Used.partOf(g.Index)
		switch {
		case part >= 0:
			n.shared = append(n.shared, without(g, given.Used.Shared[part].MemoryBytes))
		case !slices.Contains(given.Used.GPUs, g.Index):
			n.gpus = append(n.gpus, g)
		}
	}
	slices.SortFunc(n.gpus, bySize)
	slices.SortFunc(n.shared, bySize)
	return n
}

// without returns a GPU with less memory. What was measured as free does not count, because the stages
// that share the GPU may not use their part yet.
func without(g api.GPU, reserved int64) api.GPU {
	g.MemoryBytes, g.MemoryFreeBytes = max(0, g.MemoryBytes-reserved), 0
	return g
}

func bySize(a, b api.GPU) int {
	return cmp.Or(cmp.Compare(gpuMemory(a), gpuMemory(b)), a.Index-b.Index)
}

// open returns the GPUs that a demand can use, smallest first. One that can share takes a shared GPU
// before a free one.
func (n *node) open(d demand) []api.GPU {
	if n.usesShared(d) {
		return n.shared
	}
	return n.gpus
}

func (n *node) usesShared(d demand) bool { return d.share && largeEnough(n.shared, d) >= d.gpus }

// diskFree returns the free disk space as measured last.
func (n *node) diskFree() int64 {
	if n.DiskFreeBytes > 0 {
		return n.DiskFreeBytes
	}
	return n.Capability.DiskBytes
}

// gpuMemory returns a GPU's free memory if it was measured, and its total memory otherwise.
func gpuMemory(g api.GPU) int64 {
	if g.MemoryFreeBytes > 0 {
		return g.MemoryFreeBytes
	}
	return g.MemoryBytes
}

// suits reports whether the node could take the demand if nothing else ran on it.
func (n *node) suits(d demand) bool { return n.breaks(staticRules, d) == nil }

// fits reports whether a node that suits the demand can take it now.
func (n *node) fits(d demand) bool { return n.breaks(capacityRules, d) == nil }

// smallestGPUs returns the index in n.open(d) of the smallest GPUs that are large enough, and
// their total memory. n must fit d.
func (n *node) smallestGPUs(d demand) (from int, memory int64) {
	if d.gpus == 0 {
		return 0, 0
	}
	gpus := n.open(d)
	for from < len(gpus) && gpuMemory(gpus[from]) < d.gpuMemory {
		from++
	}
	for _, g := range gpus[from : from+d.gpus] {
		memory += gpuMemory(g)
	}
	return from, memory
}

// place reserves the demand and returns the devices.
func (n *node) place(d demand) api.Devices {
	devices := api.Devices{CPUCores: d.cores, MemoryBytes: d.memory, Engine: d.engine}
	if d.gpus > 0 {
		from, _ := n.smallestGPUs(d)
		chosen := slices.Clone(n.open(d)[from : from+d.gpus])
		devices.GPUMemoryBytes = gpuMemory(chosen[0]) // the smallest, since they are sorted
		taken := func(g api.GPU) bool { return slices.Contains(devices.GPUs, g.Index) }
		for _, g := range chosen {
			devices.GPUs = append(devices.GPUs, g.Index)
		}
		slices.Sort(devices.GPUs)
		n.gpus, n.shared = slices.DeleteFunc(n.gpus, taken), slices.DeleteFunc(n.shared, taken)
		if d.share {
			devices.GPUMemoryBytes, devices.SharedGPU = d.gpuMemory, true
			for _, g := range chosen {
				n.shared = append(n.shared, without(g, d.gpuMemory))
			}
			slices.SortFunc(n.shared, bySize)
		}
	}
	n.freeCores -= d.cores
	n.freeMemory -= d.memory
	if d.slot != "" {
		n.slots = append(n.slots, d.slot)
	}
	n.version++
	return devices
}

// score ranks nodes for a demand. Lower is better.
type score struct {
	gpuMemory int64 // total memory of the GPUs that would be used
	gpus      int   // free GPUs left over
	cores     int   // cores left over
	memory    int64 // memory left over
}

func (n *node) score(d demand) score {
	free := len(n.gpus)
	if d.gpus > 0 && !n.usesShared(d) {
		free -= d.gpus
	}
	s := score{gpus: free, cores: n.freeCores - d.cores, memory: n.freeMemory - d.memory}
	_, s.gpuMemory = n.smallestGPUs(d)
	if d.takesWhatIsThere {
		s.cores = -s.cores
	}
	return s
}

func (s score) less(o score) bool {
	switch {
	case s.gpuMemory != o.gpuMemory:
		return s.gpuMemory < o.gpuMemory
	case s.gpus != o.gpus:
		return s.gpus < o.gpus
	case s.cores != o.cores:
		return s.cores < o.cores
	default:
		return s.memory < o.memory
	}
}
