package tuned

import (
	"fmt"
	"math"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/lm/adapter"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
)

// Apply adds the PEFT adapter in dir to a model without an adapter. The matrices in
// the folder must match the target modules exactly, because a missing one would
// silently count as zero. Dropout stays off.
func Apply(m *model.Model, dir string) error {
	cfg, tensors, err := adapter.Load(dir)
	if err != nil {
		return broken(err)
	}
	if err := m.AddLoRA(loraOf(cfg), 0); err != nil {
		return broken(err)
	}
	byName, err := Fit(cfg, tensors, m.Params())
	if err != nil {
		return err
	}
	for _, p := range m.Params() {
		copy(p.Data, byName[p.Name].Data)
	}
	return nil
}

// ReadAdapter reads the PEFT adapter in dir. It returns an error if the adapter does not fit a model of
// this shape.
func ReadAdapter(dir string, shape model.Config) (adapter.Config, []adapter.Tensor, error) {
	cfg, tensors, err := adapter.Load(dir)
	if err != nil {
		return cfg, nil, broken(err)
	}
	params, err := shape.InitialLoRA(loraOf(cfg), 0)
	if err != nil {
		return cfg, nil, broken(err)
	}
	_, err = Fit(cfg, tensors, params)
	return cfg, tensors, err
}

// Fit checks that the adapter has exactly one matrix for each of params, with the same
// shape and finite values, and returns the matrices by name. Otherwise it returns a
// *contract.Error.
func Fit(cfg adapter.Config, tensors []adapter.Tensor, params []*model.Param) (map[string]adapter.Tensor, error) {
	byName := make(map[string]adapter.Tensor, len(tensors))
	for _, t := range tensors {
		byName[t.Name] = t
	}
	known := make(map[string]bool, len(params))
	for _, p := range params {
		known[p.Name] = true
		t, ok := byName[p.Name]
		if !ok {
			return nil, broken(fmt.Errorf("matrix %s is missing in %s, but target_modules %v need it",
				p.Name, adapter.WeightsName, cfg.TargetModules))
		}
		if t.Rows != p.Shape[0] || t.Cols != p.Shape[1] {
			return nil, broken(fmt.Errorf("matrix %s is %d x %d, but the base model needs %d x %d: the adapter was made for another model",
				p.Name, t.Rows, t.Cols, p.Shape[0], p.Shape[1]))
		}
		for i, v := range t.Data {
			if f := float64(v); math.IsNaN(f) || math.IsInf(f, 0) {
				return nil, broken(fmt.Errorf("matrix %s contains %v at index %d: the training diverged, or the file is damaged", p.Name, v, i))
			}
		}
	}
	for name := range byName {
		if !known[name] {
			return nil, broken(fmt.Errorf("matrix %s does not exist in the base model: the adapter was made for another model", name))
		}
	}
	return byName, nil
}

func loraOf(c adapter.Config) model.LoRAConfig {
	return model.LoRAConfig{Rank: c.Rank, Alpha: c.Alpha, RSLoRA: c.UseRSLoRA, TargetModules: c.TargetModules}
}

func broken(err error) *contract.Error {
	return &contract.Error{
		Class: contract.ClassBadInput, Code: "BAD_ADAPTER", Message: err.Error(),
		Hint: "the adapter does not match the job's base model; train a new one",
	}
}
