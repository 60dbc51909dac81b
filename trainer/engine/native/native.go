package native

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"runtime"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/engine"
	"github.com/tunemesh/tunemesh/trainer/lm/kernel"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/optim"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
)

type native struct {
	spec    engine.Spec
	weights *weights.File
	dtype   string // of the base model
	model   *model.Model
	tensors []optim.Tensor
	optim   *optim.AdamW
}

// Open loads the model and creates the adapter and the optimizer.
func Open(_ context.Context, s engine.Spec) (engine.Engine, error) {
	n := &native{spec: s}
	if err := n.load(); err != nil {
		_ = n.Close()
		return nil, err
	}
	for _, p := range n.model.Params() {
		n.tensors = append(n.tensors, optim.Tensor{Name: p.Name, Data: p.Data, Grad: p.Grad, NoDecay: p.Norm})
	}
	settings := optim.DefaultAdamW()
	settings.WeightDecay = s.Training.WeightDecay
	var err error
	if n.optim, err = optim.NewAdamW(n.tensors, settings); err != nil {
		_ = n.Close()
		return nil, err
	}
	return n, nil
}

func (n *native) load() error {
	var err error
	if n.weights, err = weights.Open(n.spec.ModelDir); err != nil {
		return fmt.Errorf("training: base model: %w", err)
	}
	if names := n.weights.Names(); len(names) > 0 {
		info, _ := n.weights.Info(names[0])
		n.dtype = info.DType
	}
	c := n.spec.Training
	if n.model, err = model.Load(n.spec.Shape, n.weights, precision(c)); err != nil {
		return &contract.Error{Class: contract.ClassUnsupported, Code: "MODEL_DAMAGED", Message: err.Error(), Field: "model"}
	}
	n.model.SetRecompute(n.spec.Recompute)
	n.model.SetRounding(c.Compute == "bf16")
	if c.Method == "full" {
		err = n.model.TrainAll()
	} else {
		err = n.model.AddLoRA(model.LoRAConfig{Rank: c.Rank, Alpha: c.Alpha,
			Dropout: c.Dropout, RSLoRA: c.RSLoRA, TargetModules: c.TargetModules}, n.spec.Seed)
	}
	if err == nil {
		err = n.loadInitial()
	}
	if err != nil {
		return &contract.Error{Class: contract.ClassConfig, Code: "INVALID_CONFIG", Message: err.Error(), Field: "training"}
	}
	n.model.Reserve(n.spec.MaxTokens)
	return nil
}

// loadInitial copies the adapter to continue from, if there is one.
func (n *native) loadInitial() error {
	if len(n.spec.Initial) == 0 {
		return nil
	}
	values := map[string][]float32{}
	for _, t := range n.spec.Initial {
		values[t.Name] = t.Data
	}
	for _, p := range n.model.Params() {
		if len(values[p.Name]) != len(p.Data) {
			return fmt.Errorf("the adapter to continue from has %d values for %s, want %d", len(values[p.Name]), p.Name, len(p.Data))
		}
		copy(p.Data, values[p.Name])
	}
	return nil
}

// precision returns the precision of the base model in memory. auto keeps the stored one.
func precision(c contract.TrainingConfig) model.Precision {
	switch {
	case c.Method == "full":
		return model.F32
	case c.BasePrecision == "auto":
		return model.Stored
	}
	return model.Precision(c.BasePrecision)
}

// Close implements engine.Engine.
func (n *native) Close() error {
	if n.weights == nil {
		return nil
	}
	err := n.weights.Close()
	n.weights = nil
	return err
}

// Describe implements engine.Engine.
func (n *native) Describe() engine.Description {
	d := engine.Description{
		Engine: engine.Native, Device: "cpu", Threads: runtime.GOMAXPROCS(0), Workers: 1,
		Arithmetic: n.arithmetic(), Bits: n.bits(),
		Parameters: n.spec.Shape.NumParams(),
	}
	for _, p := range n.model.Params() {
		d.Trainable += int64(len(p.Data))
	}
	return d
}

// arithmetic describes the precisions and kernels in words.
func (n *native) arithmetic() string {
	weights := n.dtype + " as stored"
	if p := precision(n.spec.Training); p != model.Stored {
		weights = fmt.Sprintf("%s, stored as %s", p, n.dtype)
	}
	compute := "f32"
	if n.spec.Training.Compute == "bf16" {
		compute = "bf16 with f32 sums for frozen weights and in f32 for the rest,"
	}
	return fmt.Sprintf("%s, arithmetic in %s with the %s kernels", weights, compute, n.model.Kernels())
}

// bits returns Description.Bits. The kernels for AVX2, AVX-512 and AVX512_BF16 give the same
// bits (trainer/lm/kernel/DESIGN.md). Those in Go do not, and on some architectures the
// compiler fuses multiplications and additions.
func (n *native) bits() string {
	compute := "f32"
	if n.spec.Training.Compute == "bf16" {
		compute = "bf16"
	}
	kernels := "AVX2 or AVX-512 on x86-64"
	if kernel.Best() == kernel.Pure {
		kernels = "Go kernels on " + runtime.GOARCH
	}
	return fmt.Sprintf("native in %s, %s", compute, kernels)
}

// Step implements engine.Engine.
func (n *native) Step(s engine.Step) (engine.Update, error) {
	n.model.ZeroGrad()
	var u engine.Update
	for i, batch := range s.Micro {
		if i > 0 && s.Between != nil {
			if err := s.Between(i); err != nil {
				return u, err
			}
		}
		n.model.SetStep(s.FirstMicro + uint64(i))
		sum, targets, err := n.model.LossAndGrad(batch)
		if err != nil {
			return u, err
		}
		u.LossSum, u.Targets = u.LossSum+sum, u.Targets+targets
	}
	u.Norm = optim.ScaleAndClip(n.tensors, 1/float64(cmp.Or(s.Divisor, u.Targets)), s.MaxNorm)
	if finite(u.LossSum) && finite(u.Norm) {
		n.optim.Step(s.Rate)
	}
	return u, nil
}

// Loss implements engine.Engine.
func (n *native) Loss(batch []model.Sequence) (float64, int, error) {
	return n.model.Loss(batch)
}

// Losses implements engine.Engine.
func (n *native) Losses(batch []model.Sequence) ([]float64, error) {
	rows, err := n.model.BatchLogprobs(batch)
	if err != nil {
		return nil, err
	}
	out := make([]float64, len(rows))
	for i, row := range rows {
		for _, logprob := range row {
			out[i] -= logprob
		}
	}
	return out, nil
}

func finite(v float64) bool { return !math.IsNaN(v) && !math.IsInf(v, 0) }
