package remote

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
)

// Backend is a cluster that runs workers. If it is an io.Closer, Launcher.Close closes it.
type Backend interface {
	// Name returns the launcher's name, such as nomad.
	Name() string
	// Submit asks the cluster to run a worker, and does not wait until it runs. Submitting a task
	// again changes nothing. The cluster should not start a second worker for a task, whatever happens
	// to the first; the agent would refuse it. After a *contract.Error the attempt has failed; after
	// any other error the task is submitted again.
	Submit(ctx context.Context, t Task) error
	// Await returns a task's state. If that is still last, it waits for a change, but at most about a
	// minute. An error means that the cluster cannot be asked now.
	Await(ctx context.Context, name string, last State) (State, error)
	// Stop ends a task at once and removes it from the cluster. It is not an error if the task is unknown.
	Stop(ctx context.Context, name string) error
	// Capability returns the cluster as one large node.
	Capability(ctx context.Context) (api.Capability, error)
	// Isolation says what keeps a stage away from the cluster's machines.
	Isolation() api.Isolation
}

// Task is a worker to start.
type Task struct {
	// Name identifies the task: at most 50 lower-case letters, digits and dashes.
	Name string
	// Ticket is all that the worker needs, in the environment variable TUNEMESH_WORKER_TICKET or in a
	// file. It is secret.
	Ticket string
	// Job, Stage, Attempt and Fence are labels for people.
	Job     string
	Stage   string
	Attempt int
	Fence   uint64

	CPUCores    int   // 0: as many as usual
	MemoryBytes int64 // 0: as much as usual
	GPUs        []api.GPU
	// Priority is that of the job, from -100 to 100.
	Priority int
}

// Phase is where a task is in its life.
type Phase string

// Phases.
const (
	// Pending: the cluster has not started the worker yet.
	Pending Phase = "pending"
	Running Phase = "running"
	// Unreachable: the cluster has lost the worker's machine. The worker may still run.
	Unreachable Phase = "unreachable"
	// Ended: the worker does not run and never will again.
	Ended Phase = "ended"
)

// State is what the cluster knows about a task.
type State struct {
	Phase Phase
	// Reason says in words what a pending task waits for.
	Reason string
	// Fault says why a task ended, if the worker cannot have reported it: it was evicted, used too much
	// memory, or its image is missing.
	Fault *contract.Error
	// Since is a cursor of the backend.
	Since uint64
}

// same reports whether two states look the same to a user.
func (s State) same(o State) bool { return s.Phase == o.Phase && s.Reason == o.Reason }

// Interrupted returns the fault of a task that was ended from outside.
func Interrupted(code, format string, args ...any) *contract.Error {
	return &contract.Error{Class: contract.ClassInterrupted, Code: code,
		Message: fmt.Sprintf(format, args...), Hint: "another attempt continues from the last checkpoint"}
}

// Engines returns the engines of a cluster's workers: native, and those in a list separated by commas.
func Engines(list string, gpus []api.GPU) []api.Engine {
	devices := []string{"cpu"}
	if len(gpus) > 0 {
		devices = append(devices, "cuda")
	}
	out := []api.Engine{{Name: "native", Available: true, Devices: []string{"cpu"}}}
	for name := range strings.SplitSeq(list, ",") {
		if name = strings.TrimSpace(name); name != "" {
			out = append(out, api.Engine{Name: name, Available: true, Devices: devices})
		}
	}
	return out
}

// stopMargin is how long a worker may be silent after its grace to stop is over.
const stopMargin = 30 * time.Second
