package main

import (
	"fmt"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

// loraLimit is the size of the largest base model that a device can fine-tune with LoRA,
// in billions of parameters.
type loraLimit struct {
	Device      string  `json:"device"` // cpu, or the GPU's name
	MemoryBytes int64   `json:"memory_bytes"`
	Billions    float64 `json:"billions"`                // with the base model in bf16, as most are stored
	Int4        float64 `json:"billions_int4,omitempty"` // with the base model in 4 bits, if the device supports it
	Hint        string  `json:"hint,omitempty"`
}

// Assumptions of the estimate: the default sample length of the API, and the GPU memory
// that CUDA and PyTorch need in addition to the training.
const (
	loraLength = 512
	gpuReserve = 2 << 30
)

// decoder returns the shape of a typical model of the given width. It interpolates
// between SmolLM2-135M and Llama-3.1-70B, with the vocabulary size of Qwen.
func decoder(width int) plan.Shape {
	return plan.Shape{Hidden: width, Intermediate: 3 * width, Layers: max(24, width/102), Heads: max(1, width/128), KVHeads: max(1, min(8, width/128)),
		HeadDim: 128, Vocab: 151_936, Context: 8192, Tied: width < 3072, DType: "BF16"}
}

// widest is the upper limit of the search, more than a trillion parameters.
const widest = 40_960

// onCPU returns a function that reports whether a model can be trained by the engine
// native. It uses the same rules as the planning of a job.
func onCPU(memory int64, precision string) func(plan.Shape) bool {
	return func(s plan.Shape) bool {
		c := contract.Config{}.WithDefaults().Training
		c.BatchSize, c.BasePrecision = 0, precision // choose the batch size automatically
		_, err := plan.ChooseSettings(c, s, plan.Machine{Memory: memory}, plan.Data{Length: loraLength})
		return err == nil
	}
}

// onGPU returns a function that reports whether a model can be trained by the engine
// peft, with a batch size of 1 and gradient checkpointing.
func onGPU(memory int64, precision string) func(plan.Shape) bool {
	return func(s plan.Shape) bool {
		c := contract.Config{}.WithDefaults().Training
		e := plan.MemoryOf(s, plan.Run{Rank: c.Rank, Targets: c.TargetModules, Batch: 1, Length: loraLength, Precision: precision, Recompute: true})
		return e.Total()+gpuReserve <= memory
	}
}

// largest returns the size of the largest decoder that fits, in billions of parameters.
func largest(memory int64, fits func(plan.Shape) bool) float64 {
	if memory <= 0 {
		return 0 // unknown
	}
	low, high := 0, widest/128 // in units of one attention head
	for low < high {
		mid := (low + high + 1) / 2
		if fits(decoder(mid * 128)) {
			low = mid
		} else {
			high = mid - 1
		}
	}
	if low == 0 {
		return 0
	}
	return float64(decoder(low*128).Parameters()/1e8) / 10
}

// loraLimits returns the limits of the CPU and each GPU. GPUs need the engine peft; if it
// is missing, the limit has a hint.
func loraLimits(c api.Capability) []loraLimit {
	m := c.MemoryBytes
	out := []loraLimit{{Device: "cpu", MemoryBytes: m, Billions: largest(m, onCPU(m, "bf16")), Int4: largest(m, onCPU(m, "int4"))}}
	for _, g := range c.GPUs {
		m := g.MemoryBytes
		l := loraLimit{Device: fmt.Sprintf("GPU %d (%s)", g.Index, g.Name), MemoryBytes: m, Billions: largest(m, onGPU(m, "bf16"))}
		if a, _ := contract.AcceleratorFor(g.Kind); a.Quantizes {
			l.Int4 = largest(m, onGPU(m, "int4"))
		}
		if !c.HasEngine("peft") {
			l.Hint = "needs the engine peft: tunemesh engine install peft"
		}
		out = append(out, l)
	}
	return out
}

func (l loraLimit) String() string {
	switch {
	case l.MemoryBytes <= 0:
		return fmt.Sprintf("LoRA on %s: no estimate, since its memory size is unknown", l.Device)
	case l.Billions < 0.1 && l.Int4 < 0.1:
		return fmt.Sprintf("LoRA on %s: only models below 0.1 B parameters", l.Device)
	case l.Int4 > l.Billions:
		return fmt.Sprintf("LoRA on %s: up to about %.1f B parameters, or %.1f B with the base model in 4 bits", l.Device, l.Billions, l.Int4)
	}
	return fmt.Sprintf("LoRA on %s: up to about %.1f B parameters", l.Device, l.Billions)
}
