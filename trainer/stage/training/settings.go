package training

import (
	"cmp"
	"fmt"
	"maps"
	"runtime"
	"slices"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/engine"
	"github.com/tunemesh/tunemesh/trainer/lm/kernel"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

// chooseSettings chooses the settings that the config leaves open, depending on the node
// and the data, and logs the reasons. A resumed training run keeps its settings. The error tells
// if the training does not fit into memory.
func (t *trainer) chooseSettings(in contract.Input) error {
	if err := t.findCheckpoint(); err != nil {
		return err
	}
	c := t.config.Training
	if t.found != "" {
		s := t.foundState.Chosen
		c.BatchSize, c.GradientAccum, c.BasePrecision, c.LearningRate = s.BatchSize, s.GradientAccum, s.BasePrecision, s.LearningRate
		c.PackingTokens = s.PackingTokens
		if c.Compute == contract.Computes[0] { // otherwise the config decides
			c.Compute = cmp.Or(s.Compute, "f32")
		}
	}
	shape, err := t.planShape()
	if err != nil {
		return err
	}
	data := plan.Data{Lengths: t.lengths(t.train)}
	native := t.engineName(in) == engine.Native
	out, err := t.fit(c, shape, data, in.Devices, native)
	if err != nil {
		return err
	}
	if !native && len(in.Devices.GPUs) > 0 { // the engine chooses the precision, because it knows the GPU
		out.Settings = slices.DeleteFunc(out.Settings, func(s plan.Setting) bool { return s.Field == "training.base_precision" })
	}
	t.config.Training, t.recompute = out.Training, out.Recompute
	t.maxTokens, t.pads = out.Run.Tokens, !native
	t.state.Chosen = ChosenSettings{BatchSize: out.Training.BatchSize,
		GradientAccum: out.Training.GradientAccum, PackingTokens: out.Training.PackingTokens,
		BasePrecision: out.Training.BasePrecision, LearningRate: out.Training.LearningRate, Compute: out.Training.Compute}
	for _, s := range out.Settings {
		var more map[string]any
		if s.Field == "memory" {
			more = map[string]any{"estimated_bytes": out.Estimate.Total(), "parts": out.Estimate.Parts}
		}
		t.announce(s, more)
	}
	return nil
}

// announce logs a setting that the stage has chosen itself. The web UI shows it from the event's fields.
func (t *trainer) announce(s plan.Setting, more map[string]any) {
	fields := map[string]any{"field": s.Field, "value": s.Value, "reason": s.Reason}
	maps.Copy(fields, more)
	t.emit.Info(fmt.Sprintf("%s is %s: %s", s.Field, s.Value, s.Reason), fields)
}

// fit chooses settings that fit into the reserved memory. If there are none, it uses the free
// memory of the node.
func (t *trainer) fit(c contract.TrainingConfig, shape plan.Shape,
	data plan.Data, devices contract.Devices, native bool) (plan.Plan, error) {
	m := plan.Machine{Cores: runtime.GOMAXPROCS(0), Kernels: kernel.Best().String(),
		BF16: kernel.Best() >= kernel.AVX512BF16, MemoryLabel: "free on this node"}
	if t.memory != nil {
		m.Memory = t.memory()
	}
	if !native {
		m = torchMachine(c, m, devices)
	}
	if reserved := devices.MemoryBytes; len(devices.GPUs) == 0 && reserved > 0 && m.Memory > 0 && reserved < m.Memory {
		// The reservation is an estimate by the same rules, so all of it can be used.
		within := m
		within.Memory, within.MemoryLabel, within.Reserved = reserved, "reserved for this stage", true
		out, err := plan.ChooseSettings(c, shape, within, data)
		if err == nil {
			return out, nil
		}
		t.emit.Warn("RESERVATION_TOO_SMALL", err.Error(), map[string]any{"reserved_bytes": reserved, "free_bytes": m.Memory})
	}
	return plan.ChooseSettings(c, shape, m, data)
}

// torchMachine describes the resources for the engine peft: the reserved GPUs, otherwise the
// machine m. The engine uses BF16 or F16, whichever the GPU supports; both need the same
// memory.
func torchMachine(c contract.TrainingConfig, m plan.Machine, devices contract.Devices) plan.Machine {
	out := plan.Machine{Memory: m.Memory, MemoryLabel: m.MemoryLabel, Cores: m.Cores, Torch: plan.TorchOn("cpu", false, c)}
	if len(devices.GPUs) > 0 {
		out.Memory, out.MemoryLabel, out.Torch = devices.GPUMemoryBytes, "on a card of this node", plan.TorchOn("cuda", true, c)
		if runtime.GOOS == "darwin" {
			out.Torch = plan.TorchOn("mps", false, c)
		}
	}
	return out
}

// planShape returns the model's shape with the dtype of its stored matrices.
func (t *trainer) planShape() (plan.Shape, error) {
	c := t.shape
	s := plan.Shape{Hidden: c.HiddenSize, Intermediate: c.IntermediateSize, Layers: c.NumLayers, Heads: c.NumHeads, KVHeads: c.NumKVHeads,
		HeadDim: c.HeadDim, Vocab: c.VocabSize, Context: c.MaxPositions, Tied: c.TieWordEmbeddings}
	f, err := weights.Open(t.modelDir)
	if err != nil {
		return s, fmt.Errorf("training: base model: %w", err)
	}
	defer f.Close()
	s.DType = matrixDType(f, c)
	return s, nil
}

func matrixDType(f *weights.File, c model.Config) string {
	for _, spec := range c.Tensors() {
		if len(spec.Shape) != 2 {
			continue
		}
		if info, ok := f.Info(spec.Name); ok {
			return info.DType
		}
	}
	return weights.BF16
}
