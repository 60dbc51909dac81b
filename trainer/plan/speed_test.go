package plan_test

import (
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

// The estimates must contain the speeds that were measured (docs/benchmarks.md).
func TestTheEstimatedSpeedContainsTheMeasuredOne(t *testing.T) {
	smol := plan.Shape{Hidden: 576, Intermediate: 1536, Layers: 30, Heads: 9,
		KVHeads: 3, HeadDim: 64, Vocab: 49152, Context: 2048, Tied: true, DType: "BF16"}
	mini := plan.Shape{Hidden: 192, Intermediate: 512, Layers: 6, Heads: 6,
		KVHeads: 2, HeadDim: 32, Vocab: 4096, Context: 512, Tied: true, DType: "BF16"}
	zen := plan.Machine{Cores: 2, Kernels: "avx512f", BF16: true}
	for name, c := range map[string]struct {
		shape    plan.Shape
		machine  plan.Machine
		compute  string
		measured float64
	}{
		"SmolLM2-135M":              {smol, zen, "f32", 326},
		"SmolLM2-135M in bf16":      {smol, zen, "bf16", 523},
		"SmolLM2-135M with PyTorch": {smol, plan.Machine{Cores: 2, Torch: &plan.Torch{Device: "cpu", Workers: 1}}, "f32", 211},
		"tunemesh-mini":             {mini, zen, "f32", 12300},
	} {
		p := plan.Plan{Training: contract.TrainingConfig{Method: "lora", BatchSize: 4, Compute: c.compute}}
		s := plan.SpeedOf(p, c.shape, c.machine, "", 128)
		if low, high := s.TokensPerSec/s.Factor, s.TokensPerSec*s.Factor; c.measured < low || c.measured > high {
			t.Errorf("%s: measured %v tokens a second, estimated %.0f to %.0f", name, c.measured, low, high)
		}
	}
}

func TestTokensOfATraining(t *testing.T) {
	c := contract.Config{}.WithDefaults() // a fifth of the samples is for validation and test
	p := plan.Plan{Training: contract.TrainingConfig{Epochs: 3, BatchSize: 4, GradientAccum: 2}}
	if got := plan.TrainingTokens(c, p, 1000, 50_000); got < 119_999 || got > 120_001 {
		t.Errorf("three epochs have %v tokens, want 120,000", got)
	}
	p.Training.MaxSteps = 10
	if got := plan.TrainingTokens(c, p, 1000, 50_000); got != 4000 {
		t.Errorf("ten steps have %v tokens, want 4,000", got)
	}
}
