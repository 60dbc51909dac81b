package plan

import "github.com/tunemesh/tunemesh/api/contract"

// Speed estimates how fast a training run is.
type Speed struct {
	TokensPerSec float64
	// Factor is how far the truth may be off: it is very likely between TokensPerSec divided by
	// Factor and TokensPerSec times Factor.
	Factor float64
}

// What one core computes in a training run with the engine native, in floating point operations a
// second: with AVX-512 measured on an AMD EPYC (Zen 4), see docs/benchmarks.md.
var coreSpeed = map[string]float64{"avx512f": 80e9, "avx2": 40e9, PureGo: 1.5e9}

// unknownCore is the speed of a core whose instruction set is not known.
const unknownCore = 50e9

const (
	// bf16Gain is how much faster the engine native computes in bf16 than in f32.
	bf16Gain = 1.6
	// torchOnCPU is the speed of PyTorch on a CPU compared with the engine native.
	torchOnCPU = 0.65
	// gpuShare is the share of its peak that a GPU reaches in LoRA training with PEFT.
	gpuShare = 0.3
	// launchSeconds is the time per layer and micro-batch that a GPU waits for Python.
	launchSeconds = 2e-3
)

// gpuPeak holds the half-precision speed of a typical GPU by compute capability, in operations a
// second without sparsity (from NVIDIA's data sheets).
var gpuPeak = map[string]float64{"7.0": 125e12, "7.5": 65e12, "8.0": 312e12,
	"8.6": 100e12, "8.9": 165e12, "9.0": 990e12, "10.0": 2250e12, "12.0": 200e12}

// unknownGPU is the speed of a GPU that is not in gpuPeak.
const unknownGPU = 60e12

// SpeedOf estimates the speed of a planned training. capability is the compute capability of the
// GPU, if it uses one. averageTokens is the average length of a sample.
func SpeedOf(p Plan, s Shape, m Machine, capability string, averageTokens float64) Speed {
	weights := float64(s.linearParameters() + int64(s.Vocab)*int64(s.Hidden))
	operations := 4 * weights // per token: forward, and backward to the activations
	if p.Training.Method == "full" {
		operations += 2 * weights // and to the weights
	}
	if p.Recompute {
		operations += 2 * weights
	}
	if t := m.Torch; t != nil && !t.shares() {
		peak, known := gpuPeak[capability]
		if !known {
			peak = unknownGPU
		}
		tokens := max(averageTokens*float64(max(p.Training.BatchSize, 1)), 1)
		seconds := tokens*operations/(peak*gpuShare) + launchSeconds*float64(s.Layers)
		return Speed{TokensPerSec: tokens / seconds * float64(max(t.Workers, 1)), Factor: 3}
	}
	core, known := coreSpeed[m.Kernels]
	if !known {
		core = unknownCore
	}
	speed := core * float64(max(m.Cores, 1)) / operations
	switch {
	case m.Torch != nil:
		speed *= torchOnCPU
	case p.Training.Compute == "bf16" && m.BF16:
		speed *= bf16Gain
	}
	return Speed{TokensPerSec: speed, Factor: 2}
}

// TrainingTokens returns how many tokens a training run processes if the dataset has that many samples
// and tokens. c must have its defaults and p must be the plan for it.
func TrainingTokens(c contract.Config, p Plan, samples, tokens float64) float64 {
	share := max(1-c.Preprocessing.TestFraction-c.Preprocessing.ValidationFraction, 0)
	total := tokens * share * float64(p.Training.Epochs)
	if steps := p.Training.MaxSteps; steps > 0 && samples > 0 {
		perStep := float64(max(p.Training.BatchSize, 1) * max(p.Training.GradientAccum, 1))
		total = min(total, float64(steps)*perStep*tokens/samples)
	}
	return total
}
