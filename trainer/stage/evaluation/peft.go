package evaluation

import (
	"context"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/engine"
	"github.com/tunemesh/tunemesh/trainer/engine/peft"
	"github.com/tunemesh/tunemesh/trainer/stage/progress"
	"github.com/tunemesh/tunemesh/trainer/stage/training"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// models chooses what opens the models: the engine peft if the stage has it.
func (m *inputs) models(in contract.Input, files tuned.Files, t training.Summary, emit *contract.Emitter) (models, error) {
	if in.Devices.Engine != engine.PEFT {
		return &nativeModels{files: files}, nil
	}
	s := engine.Spec{ModelName: m.config.Model, ModelDir: files.Base, Shape: m.shape, Training: m.config.Training, Seed: m.config.Seed,
		Devices: in.Devices, ScratchDir: in.ScratchDir, Emit: emit}
	c := &s.Training
	if t.Engine == engine.PEFT { // an adapter fits only the base that it was trained on, which can be quantized
		c.BasePrecision = t.BasePrecision
	}
	if files.Adapter == "" {
		c.Method = "full"
		return &peftModels{spec: s, files: files}, nil
	}
	a, tensors, err := tuned.ReadAdapter(files.Adapter, m.shape)
	c.Method, c.Rank, c.Alpha, c.RSLoRA, c.TargetModules, s.Initial = "lora", a.Rank, a.Alpha, a.UseRSLoRA, a.TargetModules, tensors
	return &peftModels{spec: s, files: files}, err
}

// peftModels opens models in the engine peft.
type peftModels struct {
	spec  engine.Spec
	files tuned.Files
	now   *peft.Evaluator
}

// open loads a base model with an adapter only once, and then switches the adapter on and off.
func (p *peftModels) open(ctx context.Context, name string) (Model, error) {
	if p.files.Adapter == "" {
		if err := p.close(); err != nil {
			return nil, err
		}
		if name == tunedModel {
			p.spec.ModelDir = p.files.Full
		}
	}
	if p.now == nil {
		if err := p.load(ctx); err != nil {
			return nil, err
		}
	}
	if p.files.Adapter == "" {
		return p.now, nil
	}
	return p.now, p.now.UseAdapter(name == tunedModel)
}

func (p *peftModels) load(ctx context.Context) (err error) {
	defer progress.During(p.spec.Emit, "loading the model into the engine peft")()
	if p.now, err = peft.Evaluate(ctx, p.spec); err != nil {
		return err
	}
	d := p.now.Describe()
	p.spec.Emit.Info("evaluating with the engine peft",
		map[string]any{"device": d.Device, "threads": d.Threads, "weights": d.Arithmetic, "version": d.Version})
	return nil
}

func (p *peftModels) close() error {
	if p.now == nil {
		return nil
	}
	err := p.now.Close()
	p.now = nil
	return err
}
