package peft

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/engine"
	"github.com/tunemesh/tunemesh/trainer/lm/adapter"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
)

type peft struct {
	spec  engine.Spec
	proc  *process
	dir   string // scratch folder for the Python package and the adapter's initial values
	dtype string // of the base model, as in protocol.py
	info  engine.Description
}

// Open finds the installed Python environment, starts the engine in it and loads the model.
func Open(ctx context.Context, s engine.Spec) (engine.Engine, error) {
	found, err := contract.FindEngine(contract.EngineFolders(""), engine.PEFT)
	if err != nil {
		e := &contract.Error{Class: contract.ClassResources, Code: "ENGINE_MISSING",
			Message: "the engine peft cannot run on this node: " + err.Error(), Field: "training.engine"}
		if errors.Is(err, contract.ErrNoEngine) {
			e.Hint = "run tunemesh engine install peft on the node, or set training.engine to native"
		}
		return nil, e
	}
	return OpenWith(ctx, s, found)
}

// OpenWith is Open with a given environment.
func OpenWith(ctx context.Context, s engine.Spec, env contract.EngineManifest) (engine.Engine, error) {
	dir, err := os.MkdirTemp(s.ScratchDir, "peft-")
	if err != nil {
		return nil, fmt.Errorf("engine peft: %w", err)
	}
	p := &peft{spec: s, dir: dir}
	if err := p.open(ctx, env); err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return p, nil
}

func (p *peft) open(ctx context.Context, env contract.EngineManifest) error {
	request, err := p.request(env)
	if err != nil {
		return err
	}
	if err := unpack(p.dir); err != nil {
		return err
	}
	if err := p.writeInitial(&request); err != nil {
		return err
	}
	if p.proc, err = start(ctx, env.Python, p.dir, max(1, p.spec.Training.Workers), request.Threads, p.spec.Emit); err != nil {
		return err
	}
	var r openReply
	if err := p.proc.call(request, &r); err != nil {
		return err
	}
	p.info = engine.Description{
		Engine: engine.PEFT, Version: r.Version, Device: r.Device, Arithmetic: r.Arithmetic, Threads: r.Threads,
		Bits:    bits(r),
		Workers: r.Workers, Trainable: r.Trainable, Parameters: r.Parameters, BaseBytes: r.BaseBytes,
	}
	return nil
}

// bits returns Description.Bits: versions, device, precision and number of workers all change
// the order of sums.
func bits(r openReply) string {
	text := fmt.Sprintf("peft on %s with %s, %s", r.Device, r.Version, r.Arithmetic)
	if r.Workers > 1 {
		text += fmt.Sprintf(", %d workers", r.Workers)
	}
	return text
}

// request builds the request to load the model.
func (p *peft) request(env contract.EngineManifest) (openRequest, error) {
	c := p.spec.Training
	r := openRequest{
		Op: "open", ModelDir: p.spec.ModelDir, Method: c.Method, Seed: p.spec.Seed, WeightDecay: c.WeightDecay,
		Device: p.device(env), Precision: "auto", Sharding: c.Sharding,
		Recompute: p.spec.Recompute, Threads: p.spec.Devices.CPUCores / max(1, c.Workers),
		PassTokens: p.spec.PassTokens, Evaluate: p.spec.Evaluate,
	}
	if p.spec.Devices.SharedGPU {
		r.MemoryBytes = p.spec.Devices.GPUMemoryBytes
	}
	switch c.BasePrecision {
	case "int8", "int4":
		r.Quantization = c.BasePrecision
	case "f32", "bf16":
		r.Precision = c.BasePrecision
	}
	if c.Method != "full" {
		r.LoRA = &loraSpec{Rank: c.Rank, Alpha: c.Alpha, Dropout: c.Dropout, RSLoRA: c.RSLoRA, Targets: p.spec.AdapterConfig().TargetModules}
	}
	return r, p.readDType()
}

// device returns the kind of device to use: the GPU if one is reserved, else the CPU.
func (p *peft) device(env contract.EngineManifest) string {
	if len(p.spec.Devices.GPUs) == 0 {
		return "cpu"
	}
	for _, kind := range contract.TorchDevices() {
		if slices.Contains(env.Devices, kind) {
			return kind
		}
	}
	return "auto"
}

// readDType finds the dtype of the base model's files.
func (p *peft) readDType() error {
	f, err := weights.Open(p.spec.ModelDir)
	if err != nil {
		return fmt.Errorf("training: base model: %w", err)
	}
	defer f.Close()
	p.dtype = "f32"
	if names := f.Names(); len(names) > 0 {
		info, _ := f.Info(names[0])
		if known, ok := map[string]string{weights.BF16: "bf16", weights.F16: "f16"}[info.DType]; ok {
			p.dtype = known
		}
	}
	return nil
}

// writeInitial writes the adapter's initial values: those of the adapter to continue from, or
// the random ones that every engine derives from the seed.
func (p *peft) writeInitial(r *openRequest) error {
	if r.LoRA == nil {
		return nil
	}
	tensors := p.spec.Initial
	if len(tensors) == 0 {
		params, err := p.spec.Shape.InitialLoRA(model.LoRAConfig{Rank: r.LoRA.Rank, TargetModules: r.LoRA.Targets}, p.spec.Seed)
		if err != nil {
			return &contract.Error{Class: contract.ClassConfig, Code: "INVALID_CONFIG", Message: err.Error(), Field: "training"}
		}
		for _, t := range params {
			tensors = append(tensors, adapter.Tensor{Name: t.Name, Rows: t.Shape[0], Cols: t.Shape[1], Data: t.Data})
		}
	}
	r.Initial = filepath.Join(p.dir, "initial")
	return adapter.Save(r.Initial, p.spec.AdapterConfig(), tensors)
}

// Describe implements engine.Engine.
func (p *peft) Describe() engine.Description { return p.info }

// Step implements engine.Engine.
func (p *peft) Step(s engine.Step) (engine.Update, error) {
	r := stepRequest{Op: "step", FirstMicro: s.FirstMicro, Rate: s.Rate, MaxNorm: s.MaxNorm, Divisor: s.Divisor}
	for _, batch := range s.Micro {
		r.Micro = append(r.Micro, sequences(batch))
	}
	var got lossReply
	if err := p.proc.call(r, &got); err != nil {
		return engine.Update{}, err
	}
	return engine.Update{LossSum: number(got.LossSum), Targets: got.Targets, Norm: number(got.Norm), Skipped: got.Skipped}, nil
}

// Loss implements engine.Engine.
func (p *peft) Loss(batch []model.Sequence) (float64, int, error) {
	var got lossReply
	err := p.proc.call(lossRequest{Op: "loss", Batch: sequences(batch)}, &got)
	return number(got.LossSum), got.Targets, err
}

// Losses implements engine.Engine.
func (p *peft) Losses(batch []model.Sequence) ([]float64, error) {
	var got lossesReply
	err := p.proc.call(lossRequest{Op: "losses", Batch: sequences(batch)}, &got)
	return numbers(got.Losses), err
}

// PeakBytes implements engine.Measurer.
func (p *peft) PeakBytes() (int64, error) {
	var got measureReply
	err := p.proc.call(dirRequest{Op: "measure"}, &got)
	return got.PeakBytes, err
}

// SaveState implements engine.Engine.
func (p *peft) SaveState(dir string) (written func() error, err error) {
	if err := p.proc.call(dirRequest{Op: "save", Dir: dir}, nil); err != nil {
		return nil, err
	}
	return func() error {
		if err := p.proc.saved(); err != nil {
			return err
		}
		return p.writeAdapterConfig(dir)
	}, nil
}

// LoadState implements engine.Engine.
func (p *peft) LoadState(dir string, updates int64) error {
	return p.proc.call(dirRequest{Op: "load", Dir: dir, Updates: updates}, nil)
}

// Export implements engine.Engine.
func (p *peft) Export(dir string) error {
	if err := p.proc.call(dirRequest{Op: "export", Dir: dir, DType: p.dtype, Metadata: p.spec.Origin.Metadata()}, nil); err != nil {
		return err
	}
	return p.writeAdapterConfig(dir)
}

// writeAdapterConfig adds adapter_config.json in Go, so that it is the same for every engine.
func (p *peft) writeAdapterConfig(dir string) error {
	if p.spec.Training.Method == "full" {
		return nil
	}
	data, err := p.spec.AdapterConfig().Encode()
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, adapter.ConfigName), data, 0o644); err != nil {
		return fmt.Errorf("engine peft: %w", err)
	}
	return nil
}

// Close implements engine.Engine.
func (p *peft) Close() error {
	var err error
	if p.proc != nil {
		err = p.proc.close()
		p.proc = nil
	}
	return errors.Join(err, os.RemoveAll(p.dir))
}
