package invariant

import (
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
)

// The operations of clients. The history of each key is checked separately.
const (
	Create  = "create"
	Get     = "get"
	Cancel  = "cancel"
	Write   = "write"   // sets the drain flag of a node that no agent runs: a register
	Read    = "read"    // reads that register
	Publish = "publish" // uploads a dataset
)

// Input is what a client requested.
type Input struct {
	Kind  string
	Key   string // of the job, register or dataset
	Value bool   // for a write
}

// Output is the response to an operation.
type Output struct {
	// Unknown: the write may or may not have taken effect, now or later.
	Unknown bool
	Status  int    // HTTP status
	Phase   Phase  // of a job
	Value   bool   // of a register
	Index   uint64 // Raft index of the last change
}

// Phase is the progress of a job. It never goes back, because the workload never resumes a job.
type Phase int

const (
	absent Phase = iota
	pending
	running
	ended // succeeded or failed: a refused cancel does not say which
	succeeded
	failed
	cancelled
)

// PhaseOf returns the phase for a job's state; an unknown state is absent.
func PhaseOf(state string) Phase {
	return map[string]Phase{"pending": pending, "running": running, "succeeded": succeeded, "failed": failed, "cancelled": cancelled}[state]
}

// becomes reports whether a job seen in phase p may later be seen in next.
func (p Phase) becomes(next Phase) bool {
	switch {
	case p == next:
		return true
	case p == pending:
		return next > pending
	case p == running:
		return next > running
	case p == ended:
		return next == succeeded || next == failed
	case p == succeeded || p == failed:
		return next == ended
	}
	return false
}

// thing is the model's state for one key.
type thing struct {
	phase Phase
	value bool
	index uint64
}

// model describes what the API promises for one job, register or dataset: each read sees every
// earlier write, and never an older state than an earlier read.
func model() porcupine.Model {
	return porcupine.Model{
		Partition: byKey,
		Init:      func() any { return thing{} },
		Step: func(s, in, out any) (bool, any) {
			return step(s.(thing), in.(Input), out.(Output))
		},
		DescribeOperation: func(in, out any) string { return fmt.Sprintf("%+v -> %+v", in, out) },
	}
}

func byKey(history []porcupine.Operation) [][]porcupine.Operation {
	order := []string{}
	parts := map[string][]porcupine.Operation{}
	for _, o := range history {
		key := o.Input.(Input).Key
		if parts[key] == nil {
			order = append(order, key)
		}
		parts[key] = append(parts[key], o)
	}
	var out [][]porcupine.Operation
	for _, key := range order {
		out = append(out, parts[key])
	}
	return out
}

func step(s thing, in Input, out Output) (bool, thing) {
	there := s.phase != absent
	switch in.Kind {
	case Create, Publish:
		if out.Unknown {
			if !there {
				s.phase = pending
			}
			return true, s
		}
		if in.Kind == Publish { // the same bytes are the same dataset
			if !there {
				s.phase = pending
			}
			return true, s
		}
		if out.Status == 201 && there || out.Status == 200 && !there {
			return false, s
		}
		if !there {
			s.phase = pending
		}
		return s.see(out)
	case Cancel:
		live := s.phase == pending || s.phase == running
		switch {
		case out.Unknown:
			if live {
				s.phase = cancelled
			}
			return true, s
		case out.Status == 404:
			return !there, s
		case out.Status == 409: // it had ended by itself
			if live {
				s.phase = ended
			}
			return there && s.phase != cancelled, s
		}
		if !live && s.phase != cancelled {
			return false, s
		}
		s.phase = cancelled
		return s.see(out)
	case Write:
		s.value, s.phase = in.Value, pending
		return true, s
	case Read:
		if out.Status == 404 {
			return !there, s
		}
		// A node that is registered but was never written to reads false.
		if out.Value != s.value || out.Index < s.index {
			return false, s
		}
		s.phase, s.index = pending, out.Index
		return true, s
	case Get:
		if out.Status == 404 {
			return !there, s
		}
		if !there {
			return false, s
		}
		return s.see(out)
	}
	return false, s
}

// see updates the state with what a response showed of a job or dataset.
func (s thing) see(out Output) (bool, thing) {
	if out.Phase == absent { // a dataset
		return true, s
	}
	if !s.phase.becomes(out.Phase) || out.Index < s.index {
		return false, s
	}
	if out.Phase != ended {
		s.phase = out.Phase
	}
	s.index = out.Index
	return true, s
}

// History collects the operations of many clients.
type History struct {
	mu    sync.Mutex
	begin time.Time
	ops   []porcupine.Operation
	// unknown counts writes without a response.
	unknown int
}

// NewHistory returns a History whose clock starts now.
func NewHistory() *History { return &History{begin: time.Now()} }

// Now returns the time since the start of the history, in nanoseconds.
func (h *History) Now() int64 { return time.Since(h.begin).Nanoseconds() }

// Add records an operation. If its outcome is unknown, it never ends.
func (h *History) Add(client int, called int64, in Input, out Output) {
	returned := h.Now()
	if out.Unknown {
		returned = math.MaxInt64
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if out.Unknown {
		h.unknown++
	}
	h.ops = append(h.ops, porcupine.Operation{ClientId: client, Input: in, Call: called, Output: out, Return: returned})
}

func (h *History) Size() (ops, unknown int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.ops), h.unknown
}

// Answered returns how many operations of a kind have a known outcome.
func (h *History) Answered(kind string) (n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, o := range h.ops {
		if o.Input.(Input).Kind == kind && !o.Output.(Output).Unknown {
			n++
		}
	}
	return n
}

// Check returns the keys whose history is not linearizable.
func (h *History) Check(limit time.Duration) []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	var faults []string
	for _, part := range byKey(h.ops) {
		switch porcupine.CheckOperationsTimeout(model(), part, limit) {
		case porcupine.Ok:
		case porcupine.Unknown:
			faults = append(faults,
				fmt.Sprintf("linearizability of %s could not be decided within %s (%d operations)", part[0].Input.(Input).Key, limit, len(part)))
		default:
			faults = append(faults, fmt.Sprintf("%s is not linearizable:\n%s", part[0].Input.(Input).Key, describe(part)))
		}
	}
	return faults
}

func describe(part []porcupine.Operation) string {
	var b strings.Builder
	for i, o := range part {
		if i == 60 {
			fmt.Fprintf(&b, "  ... and %d more\n", len(part)-i)
			break
		}
		end := "never"
		if o.Return != math.MaxInt64 {
			end = time.Duration(o.Return).Round(time.Microsecond).String()
		}
		fmt.Fprintf(&b, "  client %d, %s to %s: %+v -> %+v\n", o.ClientId, time.Duration(o.Call).Round(time.Microsecond), end, o.Input, o.Output)
	}
	return b.String()
}
