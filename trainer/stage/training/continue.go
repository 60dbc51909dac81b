package training

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/lm/adapter"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/plan"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// Continued is the adapter from which a training run continued, with its settings.
type Continued struct {
	From          string   `json:"from"`   // job id or folder name
	SHA256        string   `json:"sha256"` // of its adapter_model.safetensors
	Rank          int      `json:"rank"`
	Alpha         float64  `json:"alpha"`
	RSLoRA        bool     `json:"use_rslora"`
	TargetModules []string `json:"target_modules"`
}

// loadInitAdapter reads the adapter in training.init_adapter and takes over its settings. It
// returns an error if the adapter does not belong to this base model.
func (t *trainer) loadInitAdapter(in contract.Input) error {
	name := t.config.Training.InitAdapter
	if name == "" {
		return nil
	}
	dir, ofJob, err := adapterFolder(in, name)
	if err != nil {
		return err
	}
	document, err := os.ReadFile(filepath.Join(dir, adapter.ConfigName))
	if err != nil {
		return adapterError("INIT_ADAPTER_MISSING", fmt.Sprintf("%s has no adapter: %v", name, err),
			"a folder in PEFT layout contains adapter_config.json and adapter_model.safetensors")
	}
	chosen, settings, err := plan.Continue(t.config, document)
	if err != nil {
		return err
	}
	config, tensors, err := adapter.Load(dir)
	if err != nil {
		return adapterError("BAD_ADAPTER", err.Error(), "the adapter is damaged or of an unsupported kind")
	}
	if err := t.sameBase(in, config, ofJob); err != nil {
		return err
	}
	params, err := t.shape.InitialLoRA(model.LoRAConfig{Rank: chosen.Rank, Alpha: chosen.Alpha, TargetModules: chosen.TargetModules}, 0)
	if err != nil {
		return adapterError("BAD_ADAPTER", err.Error(), "")
	}
	if _, err := tuned.Fit(config, tensors, params); err != nil {
		if fault, ok := errors.AsType[*contract.Error](err); ok {
			fault.Field, fault.Hint = "training.init_adapter", "choose the base model that the adapter was trained on"
		}
		return err
	}
	sum, err := sumFile(filepath.Join(dir, adapter.WeightsName))
	if err != nil {
		return fmt.Errorf("training: adapter: %w", err)
	}
	if !ofJob {
		name = filepath.Base(filepath.Clean(name)) // the full path means nothing on other nodes
	}
	t.config.Training, t.initial = chosen, tensors
	t.continued = &Continued{From: name, SHA256: sum.SHA256, Rank: chosen.Rank,
		Alpha: chosen.Alpha, RSLoRA: chosen.RSLoRA, TargetModules: chosen.TargetModules}
	for _, s := range settings {
		t.announce(plan.Setting{Field: s.Field, Value: s.Value, Reason: s.Reason}, nil)
	}
	t.emit.Info("continuing from the adapter of "+name, map[string]any{"field": "training.init_adapter", "sha256": sum.SHA256})
	return nil
}

// adapterFolder returns the folder with the adapter: in the inputs if it comes from a job,
// otherwise the folder called name.
func adapterFolder(in contract.Input, name string) (dir string, ofJob bool, err error) {
	if dir, err := in.Dir(contract.AdapterInputs, tuned.AdapterFolder); err == nil {
		return dir, true, nil
	}
	if st, err := os.Stat(name); err == nil && st.IsDir() {
		return name, false, nil
	}
	return "", false,
		adapterError("INIT_ADAPTER_MISSING", fmt.Sprintf("there is no adapter of %s in the stage's inputs, and no folder of that name", name),
			"set training.init_adapter to the id of a job that trained an adapter, or, for a stage started by hand, to a folder in PEFT layout")
}

// sameBase compares the adapter's base model with the job's. An adapter made by Tunemesh has
// the hash of the base weights. Others have only a name, which can differ from the name in
// the mesh; for them only the shapes are compared.
func (t *trainer) sameBase(in contract.Input, a adapter.Config, ofJob bool) error {
	hint := "choose the base model that the adapter was trained on"
	was, is := a.Origin.BaseSHA256, baseSHA256(in)
	switch {
	case was != "" && is != "" && was != is:
		return adapterError("ADAPTER_BASE_DIFFERS",
			fmt.Sprintf("the adapter was trained on the weights %.12s of the model %s, but this job has the weights %.12s of the model %s", was, a.BaseModel, is, t.config.Model), hint)
	case was != "" && is != "" || a.BaseModel == t.config.Model:
		return nil
	case ofJob:
		return adapterError("ADAPTER_BASE_DIFFERS",
			fmt.Sprintf("the adapter was trained on the model %s, but this job has the model %s", a.BaseModel, t.config.Model), hint)
	}
	t.emit.Warn("ADAPTER_BASE_UNKNOWN",
		fmt.Sprintf("cannot check that the adapter was trained on this base model: the adapter names it %q, the job %q, and only the shapes match", a.BaseModel, t.config.Model), nil)
	return nil
}

// origin returns the information on its origin that is stored in the adapter.
func (t *trainer) origin(in contract.Input) adapter.Origin {
	o := adapter.Origin{BaseSHA256: baseSHA256(in)}
	if c := t.continued; c != nil {
		o.Continues, o.ContinuesSHA256 = c.From, c.SHA256
	}
	return o
}

// baseSHA256 returns the hash over the hashes of the base model's weight files. It returns ""
// if the input has no hashes, as for a stage started by hand.
func baseSHA256(in contract.Input) string {
	var sums []string
	for _, f := range in.Inputs {
		if f.Stage != contract.ModelInputs || filepath.Ext(f.Name) != filepath.Ext(weights.SingleName) {
			continue
		}
		if f.SHA256 == "" {
			return ""
		}
		sums = append(sums, f.SHA256)
	}
	if len(sums) == 0 {
		return ""
	}
	slices.Sort(sums)
	return hash(strings.Join(sums, "\n"))
}

func adapterError(code, message, hint string) *contract.Error {
	return &contract.Error{Class: contract.ClassConfig, Code: code, Field: "training.init_adapter", Message: message, Hint: hint}
}
