package plan

import (
	"fmt"

	"github.com/tunemesh/tunemesh/api/contract"
)

// Torch describes how the engine peft trains: in one or more PyTorch processes,
// each on its own GPU or all on the CPU.
type Torch struct {
	Device string // cpu, cuda (also for ROCm) or mps
	// Auto is what the precision auto means on this device: f32, bf16 or f16. The
	// engine's device.py follows the same rules.
	Auto    string
	Workers int  // processes; each computes a share of every micro-batch
	Sharded bool // each worker holds a shard of the weights and optimizer state (fsdp)
}

// TorchOn returns how the engine peft computes on a kind of device. bf16 means that the
// device supports BF16 natively.
func TorchOn(device string, bf16 bool, c contract.TrainingConfig) *Torch {
	t := Torch{Device: device, Auto: "f32"}.with(c)
	switch {
	case device != "cpu" && bf16:
		t.Auto = "bf16"
	case device == "cuda":
		t.Auto = "f16"
	}
	return t
}

// with returns a copy of t with the workers of the config.
func (t Torch) with(c contract.TrainingConfig) *Torch {
	t.Workers, t.Sharded = max(1, c.Workers), c.Sharding == "fsdp" && c.Workers > 1
	return &t
}

// shares reports whether all workers share the same memory.
func (t *Torch) shares() bool { return t.Device == "cpu" }

func (t *Torch) autoReason() string {
	switch t.Auto {
	case "bf16":
		return "the GPU supports BF16"
	case "f16":
		return "the GPU does not support BF16, so F16 with loss scaling"
	}
	if t.Device == "cpu" {
		return "peft uses F32 on CPUs"
	}
	return "peft uses F32 on " + t.Device
}

// describe returns the device and workers for messages.
func (t *Torch) describe() string {
	text := "PyTorch on the CPU"
	if !t.shares() {
		text = "PyTorch on " + t.Device + " (estimate not verified on a GPU)"
	}
	if t.Workers > 1 {
		text += fmt.Sprintf(", %d workers", t.Workers)
		switch {
		case t.Sharded:
			text += ", each with a shard of the weights and optimizer state (fsdp)"
		default:
			text += ", each with the whole model (ddp)"
		}
		if !t.shares() {
			text += "; memory is per GPU"
		}
	}
	return text
}

// Memory of a PyTorch process besides the tensors of the model.
const (
	// torchProcessBytes is the resident memory of an interpreter with torch, transformers
	// and peft loaded, measured on the CPU with torch 2.15.
	torchProcessBytes = 775 << 20
	// torchQuantizerBytes is what a quantized base adds to it, measured with two shapes.
	torchQuantizerBytes = 130 << 20
	// torchContextBytes is the CUDA context with its kernels: 1.3 GB on a V100 according to
	// the transformers documentation ("Model training anatomy").
	torchContextBytes = 1300 << 20
	// torchLauncherBytes is the launcher of several workers: torch without a model.
	torchLauncherBytes = 540 << 20
)

// Memory that the allocator holds beyond the tensors of a step, in percent.
const (
	// Measured on the CPU, for activations and for the output head: glibc's heap does not
	// return fragmented memory.
	torchHeapPercent     = 50
	torchHeapHeadPercent = 100
	// The average that GMLake (arXiv 2401.08156) found for PyTorch's GPU allocator.
	torchPoolPercent = 15
)

// otherWorkers is the name of the part for all workers except the first, if they share
// the memory.
const otherWorkers = "other workers"

// torchMemory estimates the memory of a training run with the engine peft: of one GPU, or on
// the CPU of the whole node with all workers. It counts what autograd stores for the
// layers of transformers, for samples as long as the longest one. A test in test/peft
// compares it with the measured peak.
func torchMemory(s Shape, r Run) Estimate {
	t := r.Torch
	rows := (r.rows() + t.Workers - 1) / t.Workers
	tokens := int64(rows) * int64(r.Length)
	shards := int64(1) // of weights and optimizer state
	if t.Sharded {
		shards = int64(t.Workers)
	}
	weights, trained := s.torchBaseBytes(r), s.adapterParameters(r)
	if r.Full {
		weights, trained = 4*s.Parameters(), s.Parameters()
	}
	e := Estimate{}
	add := func(name string, bytes int64) {
		if bytes > 0 {
			e.Parts = append(e.Parts, Part{name, bytes})
		}
	}
	add("weights", weights/shards)
	if !r.Full {
		add("adapters", 4*trained/shards)
	}
	add("optimizer", 8*trained/shards)
	if t.Sharded {
		add("gathered weights", s.gatheredBytes(r))
	}
	width := r.width()
	if r.Full && width < 4 {
		add("rounded weights", width*trained/shards) // cached by autocast for the step
	}
	activations := tokens * s.torchActivations(r, width)
	head := s.torchHead(tokens, width, t)
	gradients := 4 * trained / shards
	if r.OneMicro {
		gradients -= activations + head
	}
	add("gradients", gradients)
	add("activations", activations)
	add("output head", head)
	process, held := int64(torchContextBytes), (activations+head)*torchPoolPercent/100
	if t.shares() {
		process, held = torchProcessBytes, (activations*torchHeapPercent+head*torchHeapHeadPercent)/100
		if r.quantized() {
			process += torchQuantizerBytes
		}
	}
	add("allocator overhead", held)
	add("PyTorch", process)
	if t.shares() {
		// Loading can need more memory than training: see torchLoadBytes.
		loading := s.torchLoadBytes(r, weights) + process
		add("model loading", loading-e.Total())
		add(otherWorkers, int64(t.Workers-1)*e.Total())
		if t.Workers > 1 {
			add("launcher", torchLauncherBytes)
		}
		add("program", programBytes)
	}
	return e
}

// rows returns the number of rows in a micro-batch, padded to the longest sample.
func (r Run) rows() int {
	if r.Tokens > 0 && r.Length > 0 {
		return max(1, (r.Tokens+r.Length-1)/r.Length)
	}
	return max(1, r.Batch)
}

// width returns the bytes per value in matrix products. A quantized base is decoded to the
// device's own precision.
func (r Run) width() int64 {
	p := r.Precision
	if r.Full || r.quantized() {
		p = r.Torch.Auto
	}
	if p == "f32" {
		return 4
	}
	return 2
}

func (r Run) quantized() bool { return !r.Full && (r.Precision == "int8" || r.Precision == "int4") }

// torchBaseBytes returns the size of the frozen weights. bitsandbytes quantizes only the
// linear layers: int8 with one float per row, NF4 with one byte per 64 values and one float
// per 256 of these bytes.
func (s Shape) torchBaseBytes(r Run) int64 {
	linear, rest := s.linearParameters(), r.width()*(s.Parameters()-s.linearParameters())
	switch r.Precision {
	case "int8":
		var rows int64
		for _, l := range s.linears() {
			rows += l.out
		}
		return linear + 4*rows*int64(s.Layers) + rest
	case "int4":
		return linear/2 + linear/64 + linear/4096 + rest
	}
	return r.width()*linear + rest
}

// torchLoadBytes returns the memory needed while the CPU loads the model: its tensors, plus
// the pages of its file if the tensors are converted to another type.
func (s Shape) torchLoadBytes(r Run, weights int64) int64 {
	file, kept := int64(2), r.Precision
	if s.DType == "F32" {
		file = 4
	}
	if r.Full {
		kept = "f32"
	}
	if kept == map[string]string{"F32": "f32", "F16": "f16"}[s.DType] || kept == "bf16" && s.DType != "F32" && s.DType != "F16" {
		return weights
	}
	return weights + file*s.Parameters()
}

// gatheredBytes returns the size of the weights that a worker gathers from the others at a
// time: the current layer, the prefetched next one, embedding and output head.
func (s Shape) gatheredBytes(r Run) int64 {
	width := int64(4)
	if !r.Full && r.Precision != "f32" {
		width = 2
	}
	return width * (2*s.linearParameters()/int64(s.Layers) + s.embeddingParameters())
}

// torchActivations counts the bytes stored per token for the backward pass.
func (s Shape) torchActivations(r Run, width int64) int64 {
	d, f := int64(s.Hidden), int64(s.Intermediate)
	q := int64(s.Heads * s.HeadDim)
	// Inputs of the norms, in F32; queries, keys, values (with repeated heads) and the
	// attention output; gate, its activation and up.
	layer := 4*(2*d+s.normValues()) + width*(4*q+3*f+int64(s.Heads))
	if r.Full {
		layer += width * (3*d + f) // inputs of the projections and of the norm weights
	}
	shared := map[int]bool{} // inputs, stored once for all modules that read them
	for _, l := range s.targeted(r) {
		if r.Full {
			continue
		}
		layer += width * int64(r.Rank)
		input, _ := inputOf(l.name)
		switch {
		case r.Dropout:
			layer += (width + 1) * l.in // the input after dropout, and the mask
		case !shared[input]:
			layer += width * l.in
			shared[input] = true
		}
	}
	layers := int64(s.Layers)
	if r.Recompute {
		return layer + layers*width*d
	}
	return layers*layer + 2*width*d
}

// torchHeadValues is the number of logits that loss.py computes at a time.
const torchHeadValues = 1 << 26

// torchHead counts the bytes of the output head: log probabilities, their gradients and the
// gradients of the logits, in F32; on a GPU also the logits in half precision. (On the CPU,
// the measured allocator overhead covers these.)
func (s Shape) torchHead(tokens, width int64, t *Torch) int64 {
	v := int64(s.Vocab)
	rows := min(tokens, max(16, torchHeadValues/v))
	each := int64(12)
	if width < 4 && !t.shares() {
		each += 2 * width
	}
	return rows*v*each + 2*width*tokens*int64(s.Hidden)
}
