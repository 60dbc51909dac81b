package doctor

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

// loraLimits returns the limits of the CPU and each GPU. GPUs need the engine peft; if it
// is missing, the limit has a hint.
func loraLimits(c api.Capability) []loraLimit {
	m := c.MemoryBytes
	out := []loraLimit{{Device: "cpu", MemoryBytes: m, Billions: plan.LargestOnCPU(m, "bf16"), Int4: plan.LargestOnCPU(m, "int4")}}
	for _, g := range c.GPUs {
		m := g.MemoryBytes
		l := loraLimit{Device: fmt.Sprintf("GPU %d (%s)", g.Index, g.Name), MemoryBytes: m, Billions: plan.LargestOnGPU(m, "bf16")}
		if a, _ := contract.AcceleratorFor(g.Kind); a.Quantizes {
			l.Int4 = plan.LargestOnGPU(m, "int4")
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
