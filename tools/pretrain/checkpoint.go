package pretrain

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"

	"github.com/tunemesh/tunemesh/trainer/lm/optim"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
)

// checkpoint returns the path of the checkpoint. It is one safetensors file,
// written atomically, with the weights and AdamW's moments as tensors, and the step
// and the recipe's fingerprint in the metadata.
func (r *run) checkpoint() string { return filepath.Join(r.Work, "checkpoint.safetensors") }

func (r *run) save() error {
	state := r.optim.State()
	var infos []weights.TensorInfo
	var data [][]float32
	for _, p := range r.model.Params() {
		infos, data = append(infos, weights.TensorInfo{Name: p.Name, DType: weights.F32, Shape: p.Shape}), append(data, p.Data)
	}
	for _, s := range state.Slots {
		infos, data = append(infos, weights.TensorInfo{Name: s.Name, DType: weights.F32, Shape: []int{len(s.Data)}}), append(data, s.Data)
	}
	w, err := weights.NewWriter(r.checkpoint(), infos, map[string]string{"step": strconv.FormatInt(state.Step, 10), "recipe": r.fingerprint()})
	if err != nil {
		return err
	}
	defer w.Abort()
	for i, info := range infos {
		if err := w.WriteFloat32(info.Name, data[i]); err != nil {
			return err
		}
	}
	return w.Close()
}

// restore loads the checkpoint if there is one and it belongs to this recipe.
func (r *run) restore() error {
	f, err := weights.Open(r.checkpoint())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if f.Metadata()["recipe"] != r.fingerprint() {
		r.Log.Warn("the checkpoint belongs to another recipe; starting over", "path", r.checkpoint())
		return nil
	}
	step, err := strconv.ParseInt(f.Metadata()["step"], 10, 64)
	if err != nil {
		return fmt.Errorf("pretrain: checkpoint %s: step: %w", r.checkpoint(), err)
	}
	for _, p := range r.model.Params() {
		values, _, err := f.Float32(p.Name)
		if err != nil {
			return err
		}
		copy(p.Data, values)
	}
	state := optim.State{Step: step}
	for _, s := range r.optim.State().Slots {
		values, _, err := f.Float32(s.Name)
		if err != nil {
			return err
		}
		state.Slots = append(state.Slots, optim.Slot{Name: s.Name, Data: values})
	}
	r.Log.Info("resuming from checkpoint", "step", step)
	return r.optim.Restore(state)
}

// fingerprint identifies the settings that a checkpoint depends on.
func (r *run) fingerprint() string {
	return fmt.Sprintf("%+v %d %d %d %g %d %g %d rows=%d",
		r.Shape.NumParams(), r.RowTokens, r.RowsPerStep, r.Steps, r.PeakRate, r.Warmup, r.WeightDecay, r.Seed, len(r.train))
}
