package reader

import (
	"cmp"
	"fmt"
	"time"

	"github.com/tunemesh/tunemesh/internal/human"
)

const (
	mib = 1 << 20
	gib = 1 << 30
)

// Limits say what one reader may use.
type Limits struct {
	Memory int64         // in bytes
	CPU    time.Duration // processor time of all threads, in whole seconds
	Wall   time.Duration // from start to end
	Disk   int64         // size of a temporary file in bytes
}

const (
	// maxResult limits a reader's result in bytes, because the server holds it in memory.
	maxResult = 32 * mib
	// maxModelFile limits each file of a model in bytes. No tokenizer may be larger.
	maxModelFile = 256 * mib
	// maxWall is as long as clients wait for a check. It also limits the download of the files.
	maxWall = 10 * time.Minute
)

// smallLimits are for files of a megabyte or two, which take milliseconds.
var smallLimits = Limits{Memory: 256 * mib, CPU: 5 * time.Second, Wall: 30 * time.Second, Disk: 16 * mib}

// smallPlaces is the number of readers for small files.
const smallPlaces = 4

// capacity returns the number of readers for datasets and the memory of each. Together they get half of
// the free memory, but there are always two, so that one workspace cannot hold all places.
func (c Config) capacity() (places int, memory int64) {
	budget := cmp.Or(c.FreeMemory, 8*gib) / 2
	memory = cmp.Or(c.Limits.Memory, min(max(budget/4, gib), 8*gib))
	return int(min(max(budget/memory, 2), 4)), memory
}

// previewLimits returns the limits for a dataset and the files of a model with these sizes in bytes. They
// grow with the sizes, so that a small file is stopped early and a large one can be read to its end. The
// factors allow for compressed files.
func (c Config) previewLimits(data, model int64) Limits {
	_, most := c.capacity()
	seconds := min(15+data*20/mib+model/mib/2, 3600)
	cpu := cmp.Or(c.Limits.CPU, time.Duration(seconds)*time.Second)
	return Limits{
		Memory: cmp.Or(c.Limits.Memory, min(gib+64*data+16*model, most)),
		CPU:    cpu,
		Wall:   cmp.Or(c.Limits.Wall, min(time.Minute+2*cpu, maxWall)), // other processes may have most of the cores
		Disk:   cmp.Or(c.Limits.Disk, 64*mib+4*data),                   // only a compressed Parquet file is unpacked
	}
}

// Limit is something that a reader can run out of.
type Limit string

// The limits. A reader that crashes is treated as if it had reached one: its file was not read either.
const (
	Memory Limit = "memory"
	CPU    Limit = "processor time"
	Wall   Limit = "time"
	Disk   Limit = "disk space"
	Output Limit = "output"
	Crash  Limit = "crash"
)

// LimitError means that a reader was stopped. It says nothing about whether the files are sound.
type LimitError struct {
	Files  string // what was read
	Limit  Limit
	Limits Limits
}

func (e *LimitError) Error() string {
	var amount string
	switch e.Limit {
	case Memory:
		amount = human.Memory(e.Limits.Memory)
	case CPU:
		amount = e.Limits.CPU.String()
	case Wall:
		amount = e.Limits.Wall.String()
	case Disk:
		amount = human.Memory(e.Limits.Disk)
	case Output:
		amount = human.Memory(maxResult)
	default:
		return fmt.Sprintf("cannot read %s: the process that read it crashed", e.Files)
	}
	return fmt.Sprintf("cannot read %s within the server's limit of %s of %s", e.Files, amount, e.Limit)
}
