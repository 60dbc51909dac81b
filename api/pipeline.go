package api

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Limits of a pipeline.
const (
	MaxStages       = 64
	MaxPipelineSize = 64 << 10 // bytes of JSON
)

// Pipeline is a DAG of stages.
type Pipeline struct {
	Stages []StageSpec `json:"stages" minItems:"1" maxItems:"64"`
	Edges  []Edge      `json:"edges,omitempty"`
}

// Edge makes the stage To start after the stage From has succeeded.
type Edge struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// StageSpec is a stage as a user defines it.
type StageSpec struct {
	Name string `json:"name" pattern:"^[a-z][a-z0-9_-]{0,62}$"`
	// Kind is a built-in kind or custom. It defaults to the name, if that is a built-in kind.
	Kind string `json:"kind,omitempty" example:"training"`
	// Command is the program of a custom stage and its arguments.
	Command []string `json:"command,omitempty"`
	// Config overrides top-level keys of the job's config.
	Config        json.RawMessage `json:"config,omitempty"`
	Requires      Requirements    `json:"requires,omitzero"`
	MaxAttempts   int             `json:"max_attempts,omitempty" doc:"default 3" minimum:"0" maximum:"20"`
	Timeout       string          `json:"timeout,omitempty" doc:"time limit as a Go duration; no limit by default" example:"2h"`
	MaxDisconnect string          `json:"max_disconnect,omitempty" doc:"how long the stage continues while its node is unreachable; default 10m for training, otherwise 0" example:"10m"`
}

// Requirements is what a stage requires of a node.
type Requirements struct {
	CPUCores       int               `json:"cpu_cores,omitempty" minimum:"0"`
	MemoryBytes    int64             `json:"memory_bytes,omitempty" minimum:"0"`
	DiskBytes      int64             `json:"disk_bytes,omitempty" minimum:"0"`
	GPUs           int               `json:"gpus,omitempty" minimum:"0"`
	GPUMemoryBytes int64             `json:"gpu_memory_bytes,omitempty" doc:"free memory that each GPU must have" minimum:"0"`
	ShareGPU       bool              `json:"share_gpu,omitempty" doc:"the stage needs only gpu_memory_bytes of a GPU and shares the rest with other stages that say the same"`
	Engine         string            `json:"engine,omitempty" doc:"native or peft" example:"native"`
	Labels         map[string]string `json:"labels,omitempty" doc:"labels that the node must have"`
}

// GPUCount returns how many GPUs a stage reserves. Asking for GPU memory implies at least one.
func (r Requirements) GPUCount() int {
	if r.GPUMemoryBytes > 0 {
		return max(r.GPUs, 1)
	}
	return r.GPUs
}

// DefaultPipeline returns the chain of stages that a job without a pipeline of its own runs.
func DefaultPipeline() Pipeline {
	var p Pipeline
	for _, kind := range StageKinds {
		if !kind.InDefaultPipeline {
			continue
		}
		if n := len(p.Stages); n > 0 {
			p.Edges = append(p.Edges, Edge{p.Stages[n-1].Name, kind.Name})
		}
		p.Stages = append(p.Stages, StageSpec{Name: kind.Name, Kind: kind.Name})
	}
	return p
}

var stageName = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,62}$`)

// reservedNames are names of inputs in the stage contract that do not come from a stage.
var reservedNames = []string{"source", "model", "init_adapter"}

// Normalize returns the pipeline with defaults filled in. Call it before Validate.
func (p Pipeline) Normalize() Pipeline {
	out := Pipeline{Stages: slices.Clone(p.Stages), Edges: slices.Clone(p.Edges)}
	for i := range out.Stages {
		n := &out.Stages[i]
		if n.Kind == "" {
			n.Kind = KindCustom
			if _, builtin := KindNamed(n.Name); builtin && len(n.Command) == 0 {
				n.Kind = n.Name
			}
		}
		if n.MaxAttempts == 0 {
			n.MaxAttempts = 3
		}
		kind, _ := KindNamed(n.Kind)
		n.MaxDisconnect = cmp.Or(n.MaxDisconnect, kind.MaxDisconnect)
		n.Requires.Engine = cmp.Or(n.Requires.Engine, kind.Engine)
	}
	return out
}

// ValidateSize is the part of Validate that says whether a pipeline has too few stages or is too large.
func (p Pipeline) ValidateSize() []FieldError {
	var faults []FieldError
	fail := func(field, format string, args ...any) {
		faults = append(faults, FieldError{Field: field, Message: fmt.Sprintf(format, args...)})
	}
	if len(p.Stages) == 0 {
		fail("pipeline.stages", "is empty, but a pipeline needs at least one stage")
	}
	if len(p.Stages) > MaxStages {
		fail("pipeline.stages", "has %d stages, at most %d are allowed", len(p.Stages), MaxStages)
	}
	if data, err := json.Marshal(p); err != nil {
		fail("pipeline", "cannot be encoded: %v", err)
	} else if len(data) > MaxPipelineSize {
		fail("pipeline", "is %d bytes, at most %d are allowed", len(data), MaxPipelineSize)
	}
	return faults
}

// Validate returns every error in a normalized pipeline, with the path of each field.
func (p Pipeline) Validate() []FieldError {
	faults := p.ValidateSize()
	fail := func(field, format string, args ...any) {
		faults = append(faults, FieldError{Field: field, Message: fmt.Sprintf(format, args...)})
	}
	known := map[string]bool{}
	for i, n := range p.Stages {
		field := fmt.Sprintf("pipeline.stages[%d]", i)
		if !stageName.MatchString(n.Name) {
			fail(field+".name", "is %q: use lower-case letters, digits, - and _, starting with a letter, at most 63", n.Name)
		}
		if slices.Contains(reservedNames, n.Name) {
			fail(field+".name", "%q is reserved", n.Name)
		}
		if known[n.Name] {
			fail(field+".name", "stage %q appears twice", n.Name)
		}
		known[n.Name] = true
		faults = append(faults, n.validate(field)...)
	}
	seen := map[Edge]bool{}
	for i, e := range p.Edges {
		field := fmt.Sprintf("pipeline.edges[%d]", i)
		for _, end := range []string{e.From, e.To} {
			if !known[end] {
				fail(field, "refers to the unknown stage %q", end)
			}
		}
		if e.From == e.To {
			fail(field, "stage %q cannot follow itself", e.From)
		}
		if seen[e] {
			fail(field, "edge %s -> %s appears twice", e.From, e.To)
		}
		seen[e] = true
	}
	if len(faults) == 0 {
		if cycle := p.cycle(); cycle != nil {
			fail("pipeline.edges", "form a cycle: %s", strings.Join(cycle, " -> "))
		}
	}
	return faults
}

func (n StageSpec) validate(field string) []FieldError {
	var faults []FieldError
	fail := func(f, format string, args ...any) {
		faults = append(faults, FieldError{Field: field + f, Message: fmt.Sprintf(format, args...)})
	}
	switch {
	case n.Kind == KindCustom && (len(n.Command) == 0 || n.Command[0] == ""):
		fail(".command", "is required, because stage %q is custom", n.Name)
	case n.Kind != KindCustom && len(n.Command) > 0:
		fail(".command", "is not allowed, because stage %q is of the built-in kind %q", n.Name, n.Kind)
	case n.Kind != KindCustom && !slices.Contains(KindNames(), n.Kind):
		fail(".kind", "is %q, want one of %s or %s", n.Kind, strings.Join(KindNames(), ", "), KindCustom)
	}
	if n.MaxAttempts < 1 || n.MaxAttempts > 20 {
		fail(".max_attempts", "is %d, want 1 to 20", n.MaxAttempts)
	}
	for name, value := range map[string]string{".timeout": n.Timeout, ".max_disconnect": n.MaxDisconnect} {
		if _, err := parseDuration(value); err != nil {
			fail(name, "is %q, want a duration such as 90s or 2h", value)
		}
	}
	if len(n.Config) > 0 {
		var object map[string]json.RawMessage
		if json.Unmarshal(n.Config, &object) != nil {
			fail(".config", "is not a JSON object")
		}
	}
	r := n.Requires
	for name, value := range map[string]int64{"cpu_cores": int64(r.CPUCores), "memory_bytes": r.MemoryBytes,
		"disk_bytes": r.DiskBytes, "gpus": int64(r.GPUs), "gpu_memory_bytes": r.GPUMemoryBytes} {
		if value < 0 {
			fail(".requires."+name, "is negative")
		}
	}
	slices.SortFunc(faults, func(a, b FieldError) int { return strings.Compare(a.Field, b.Field) })
	return faults
}

// After returns the names of a stage's direct predecessors, in edge order.
func (p Pipeline) After(name string) []string {
	var before []string
	for _, e := range p.Edges {
		if e.To == name {
			before = append(before, e.From)
		}
	}
	return before
}

// TopologicalOrder returns the stage names so that each comes after its predecessors, and
// otherwise in the order of Stages (Kahn 1962). It returns nil if there is a cycle.
func (p Pipeline) TopologicalOrder() []string {
	waiting := map[string]int{}
	for _, e := range p.Edges {
		waiting[e.To]++
	}
	placed := map[string]bool{}
	var order []string
	for len(order) < len(p.Stages) {
		progressed := false
		for _, n := range p.Stages {
			if placed[n.Name] || waiting[n.Name] > 0 {
				continue
			}
			placed[n.Name] = true
			progressed = true
			order = append(order, n.Name)
			for _, e := range p.Edges {
				if e.From == n.Name {
					waiting[e.To]--
				}
			}
			break
		}
		if !progressed {
			return nil
		}
	}
	return order
}

// cycle returns the names of one cycle, with the first repeated at the end, or nil.
func (p Pipeline) cycle() []string {
	const (
		unvisited = iota
		onPath
		finished
	)
	state := map[string]int{}
	var path []string
	var visit func(name string) []string
	visit = func(name string) []string {
		state[name] = onPath
		path = append(path, name)
		for _, e := range p.Edges {
			if e.From != name {
				continue
			}
			switch state[e.To] {
			case onPath:
				start := slices.Index(path, e.To)
				return append(slices.Clone(path[start:]), e.To)
			case unvisited:
				if found := visit(e.To); found != nil {
					return found
				}
			}
		}
		path = path[:len(path)-1]
		state[name] = finished
		return nil
	}
	for _, n := range p.Stages {
		if state[n.Name] == unvisited {
			if found := visit(n.Name); found != nil {
				return found
			}
		}
	}
	return nil
}
