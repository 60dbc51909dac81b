package plan

import (
	"slices"
)

// Run holds the properties of a training run that determine its memory.
type Run struct {
	Full      bool     // train all weights instead of an adapter
	Rank      int      // LoRA rank
	Targets   []string // modules with an adapter, or all-linear
	Dropout   bool
	Batch     int    // samples per micro-batch
	Length    int    // tokens in the longest sample
	Tokens    int    // tokens in the largest micro-batch; 0: Batch times Length
	Precision string // of the frozen weights: f32, bf16, int8 or int4
	// RoundedBytes is the size of an activation rounded to bf16; 0 if none is rounded.
	RoundedBytes int
	Recompute    bool // recompute activations in the backward pass
	// OneMicro means that a step has a single micro-batch. Then gradients are allocated
	// while activations are freed, so they do not add up.
	OneMicro bool
	// Torch describes how the engine peft computes; nil for native.
	Torch *Torch
}

// Part is one use of memory.
type Part struct {
	Name  string `json:"name"`
	Bytes int64  `json:"bytes"`
}

// Estimate is the peak memory of a training run, part by part: of the process for native, of
// the device for peft (see torchMemory).
type Estimate struct {
	Parts []Part
}

// Total is the sum of the parts, in bytes.
func (e Estimate) Total() int64 {
	var n int64
	for _, p := range e.Parts {
		n += p.Bytes
	}
	return n
}

const (
	// programBytes is what a stage needs before it loads a model: program, runtime and
	// samples.
	programBytes = 32 << 20
	// slackPercent is how much the heap grows between two garbage collections.
	slackPercent = 5
)

// MemoryOf estimates the memory of a training run. For native it adds up the buffers that
// trainer/lm/model and trainer/lm/optim allocate; a test compares it with the measured
// peak of a process.
func MemoryOf(s Shape, r Run) Estimate {
	if r.Torch != nil {
		return torchMemory(s, r)
	}
	tokens := int64(r.Tokens)
	if tokens == 0 {
		tokens = int64(r.Batch) * int64(r.Length)
	}
	e := Estimate{}
	add := func(name string, bytes int64) { e.Parts = append(e.Parts, Part{name, bytes}) }
	if r.Full {
		add("weights", 4*s.Parameters())
		add("gradients", 4*s.Parameters())
		add("optimizer", 8*s.Parameters())
	} else {
		add("weights", s.baseBytes(r.Precision))
		adapters := s.adapterParameters(r)
		add("adapters", 4*adapters)
		add("gradients", 4*adapters)
		add("optimizer", 8*adapters)
	}
	add("activations", 4*s.activations(r, tokens))
	add("output head", 4*s.headValues(tokens))
	if r.RoundedBytes > 0 {
		add("rounded activations", int64(r.RoundedBytes)*s.roundedValues(tokens))
	}
	heap := e.Total()
	if !r.Full && r.Precision == "bf16" {
		heap -= e.Parts[0].Bytes // the weights are mapped from their file
	}
	add("program", programBytes+heap*slackPercent/100)
	return e
}

// baseBytes returns the size of the frozen weights. Embedding and output head are never
// quantized (see model.Precision).
func (s Shape) baseBytes(precision string) int64 {
	linear, rest := s.linearParameters(), s.Parameters()-s.linearParameters()
	switch precision {
	case "f32":
		return 4 * (linear + rest)
	case "int8":
		return 9*linear/8 + 2*rest
	case "int4":
		return 5*linear/8 + 2*rest
	}
	return 2 * (linear + rest)
}

// targeted returns the projections of a block that have an adapter.
func (s Shape) targeted(r Run) []linear {
	return slices.DeleteFunc(s.linears(), func(l linear) bool {
		return !slices.Contains(r.Targets, "all-linear") && !slices.Contains(r.Targets, l.name)
	})
}

func (s Shape) adapterParameters(r Run) int64 {
	var n int64
	for _, l := range s.targeted(r) {
		n += int64(r.Rank) * (l.in + l.out)
	}
	return n * int64(s.Layers)
}

// activations counts the values in model.acts and model.workspace.
func (s Shape) activations(r Run, tokens int64) int64 {
	d, f := int64(s.Hidden), int64(s.Intermediate)
	q, kv := int64(s.Heads*s.HeadDim), int64(s.KVHeads*s.HeadDim)
	layer := d + 2*q + 2*kv + int64(s.Heads) + 2 + 2*f + s.normValues()
	var shared int64 // buffers shared by the adapters of all layers
	if !r.Full {
		for range s.targeted(r) {
			layer += int64(r.Rank) // A·x
		}
		shared = s.adapterBuffers(r)
	}
	layers := int64(s.Layers)
	kept := layers * layer
	if r.Recompute {
		kept = layer
	}
	inputs := (layers + 1) * d
	backward := 2*f + 3*d + 2*q + 2*kv // buffers shared by all layers
	return tokens * (kept + inputs + backward + shared)
}

// adapterBuffers counts the values per token that adapters with the same input need at
// the same time: each the gradient of A·x, and with dropout also its own input, plus one
// gradient of an input.
func (s Shape) adapterBuffers(r Run) int64 {
	var slots [3]int64 // widest input by place among the projections that share it
	var used, widest int64
	for _, l := range s.targeted(r) {
		_, place := inputOf(l.name)
		slots[place] = max(slots[place], l.in)
		widest = max(widest, l.in)
	}
	for _, in := range slots {
		if in > 0 {
			used += int64(r.Rank)
			if r.Dropout {
				used += in
			}
		}
	}
	if r.Dropout {
		used += widest
	}
	return used
}

// logitValues is the most logits that trainer/lm/model holds at a time.
const logitValues = 12 << 20

// roundedValues counts the rounded activations of the largest product: the backward pass
// of the output head, of gate and up, or of q, k and v.
func (s Shape) roundedValues(tokens int64) int64 {
	rows := min(tokens, max(24, logitValues/int64(s.Vocab)))
	layer := max(2*int64(s.Intermediate), int64((s.Heads+2*s.KVHeads)*s.HeadDim), int64(s.Hidden))
	return max(rows*int64(s.Vocab), tokens*layer)
}

func (s Shape) headValues(tokens int64) int64 {
	rows := min(tokens, max(24, logitValues/int64(s.Vocab)))
	return rows * int64(s.Vocab+4*s.Hidden)
}
