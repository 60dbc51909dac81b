package training

import (
	"cmp"
	"context"
	"path/filepath"
	"runtime/debug"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/failpoint"
	"github.com/tunemesh/tunemesh/trainer/lm/memory"
	"github.com/tunemesh/tunemesh/trainer/lm/preference"
	"github.com/tunemesh/tunemesh/trainer/stage/progress"
	"github.com/tunemesh/tunemesh/trainer/stage/training/history"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// OutputKey is the key of Summary in this stage's output.
const OutputKey = "training"

// Summary is the stage's output under OutputKey.
type Summary struct {
	Engine          string   `json:"engine"`
	Device          string   `json:"device"`
	Method          string   `json:"method"`
	Objective       string   `json:"objective,omitempty"`
	Steps           int      `json:"steps"`
	Epochs          float64  `json:"epochs"`
	Samples         int64    `json:"samples"`       // seen, including repetitions
	Tokens          int64    `json:"tokens"`        // seen, including repetitions and prompts
	LearningRate    float64  `json:"learning_rate"` // peak of the schedule
	TrainableParams int64    `json:"trainable_parameters"`
	BaseParams      int64    `json:"base_parameters"`
	FirstLoss       float64  `json:"first_loss"`
	FinalLoss       float64  `json:"final_loss"`
	FirstEvalLoss   float64  `json:"first_eval_loss,omitempty"`
	FinalEvalLoss   float64  `json:"final_eval_loss,omitempty"`
	BestEvalLoss    float64  `json:"best_eval_loss,omitempty"` // without the loss before the training
	BestStep        int      `json:"best_step,omitempty"`
	ExportedStep    int      `json:"exported_step"` // step of the exported weights
	EarlyStopped    bool     `json:"early_stopped,omitempty"`
	BatchSize       int      `json:"batch_size"`
	GradientAccum   int      `json:"gradient_accumulation"`
	PackingTokens   int      `json:"packing_tokens,omitempty"` // maximum tokens per micro-batch; 0: batch_size applies
	BasePrecision   string   `json:"base_precision"`
	Compute         string   `json:"compute,omitempty"` // of the engine native
	Bits            []string `json:"bits,omitempty"`    // see State.Bits
	ResumedAt       int      `json:"resumed_at_step,omitempty"`
	TokensPerSec    float64  `json:"tokens_per_sec"`
	SamplesPerSec   float64  `json:"samples_per_sec"`

	// Rewards are those of the last validation in preference training.
	Rewards *preference.Rewards `json:"rewards,omitempty"`

	// Continued is the adapter from which the training continued; nil for a new one.
	Continued *Continued `json:"continued_adapter,omitempty"`
}

// Run runs the stage. It needs the base model and the artifacts train.jsonl and
// validation.jsonl of an ancestor.
func Run(ctx context.Context, in contract.Input, emit *contract.Emitter) (contract.Result, error) {
	return Stage{FreeMemory: memory.FreeMemory}.Run(ctx, in, emit)
}

// Stage holds what the stage depends on, so that tests can replace it.
type Stage struct {
	// FreeMemory returns the memory that a training run can use, in bytes; 0 if unknown.
	FreeMemory func() int64
}

// heapPercent is the value for GOGC. It is low because the heap consists of a few large
// buffers, which cost the garbage collector nothing.
const heapPercent = 5

// Run runs the stage.
func (s Stage) Run(ctx context.Context, in contract.Input, emit *contract.Emitter) (_ contract.Result, err error) {
	defer debug.SetGCPercent(debug.SetGCPercent(heapPercent))
	c, err := in.JobConfig()
	if err != nil {
		return contract.Result{}, err
	}
	t := &trainer{config: c, emit: emit, memory: s.FreeMemory}
	t.store.Dir = cmp.Or(in.CheckpointDir, filepath.Join(in.OutputDir, "..", "checkpoints"))
	defer t.close()
	defer func() { t.remember(err) }()
	reading := progress.During(emit, "reading the training data")
	err = t.ready(in)
	reading()
	if err != nil {
		return contract.Result{}, err
	}
	if err := t.open(ctx, in); err != nil {
		return contract.Result{}, err
	}
	if err := t.resume(); err != nil {
		return contract.Result{}, err
	}
	if err := t.refer(ctx); err != nil {
		return contract.Result{}, err
	}
	if err := t.loop(ctx); err != nil {
		return contract.Result{}, err
	}
	return t.finish(in)
}

// finish writes the artifacts and returns the result.
func (t *trainer) finish(in contract.Input) (contract.Result, error) {
	artifacts := map[string]contract.Artifact{history.FileName: {Path: history.FileName}}
	folder := tuned.AdapterFolder
	if t.config.Training.Method == "full" {
		folder = tuned.FullFolder
	}
	exported, err := t.loadBest()
	if err != nil {
		return contract.Result{}, err
	}
	if err := t.export(filepath.Join(in.OutputDir, folder)); err != nil {
		return contract.Result{}, err
	}
	if err := t.writeTemplate(in, filepath.Join(in.OutputDir, folder)); err != nil {
		return contract.Result{}, err
	}
	artifacts[folder] = contract.Artifact{Path: folder, Place: contract.PlaceAdapter}
	if err := t.state.Log.Write(filepath.Join(in.OutputDir, history.FileName)); err != nil {
		return contract.Result{}, err
	}
	if err := failpoint.At(failpoint.BeforeResultWritten); err != nil {
		return contract.Result{}, err
	}
	s := t.summary()
	s.ExportedStep = exported
	return contract.Result{
		Output:    map[string]any{OutputKey: s},
		Artifacts: artifacts,
		Metrics: map[string]float64{"loss": s.FinalLoss, "tokens_per_sec": s.TokensPerSec,
			"samples_per_sec": s.SamplesPerSec, "steps": float64(s.Steps)},
	}, nil
}

func (t *trainer) summary() Summary {
	d := t.engine.Describe()
	s := Summary{
		Engine: d.Engine, Device: d.Device, Method: t.config.Training.Method,
		Objective: t.config.Training.Objective, Steps: t.state.Step, Epochs: t.state.Epoch,
		Samples: t.state.Samples, Tokens: t.state.Tokens, TrainableParams: d.Trainable, BaseParams: d.Parameters,
		LearningRate: t.config.Training.LearningRate,
		FirstLoss:    t.state.FirstLoss, ResumedAt: t.resumedAt,
	}
	if n := len(t.state.Log.Steps); n > 0 {
		s.FinalLoss = t.state.Log.Steps[n-1].Loss
	}
	if e := t.state.Log.Evaluations; len(e) > 0 {
		s.FirstEvalLoss, s.FinalEvalLoss, s.Rewards = e[0].EvalLoss, e[len(e)-1].EvalLoss, e[len(e)-1].Rewards
	}
	if best := t.state.Best; best != nil {
		s.BestEvalLoss, s.BestStep = best.EvalLoss, best.Step
	}
	s.EarlyStopped = t.state.Stopped
	s.BatchSize, s.GradientAccum, s.BasePrecision = t.config.Training.BatchSize,
		t.config.Training.GradientAccum, t.config.Training.BasePrecision
	s.PackingTokens, s.Compute = t.config.Training.PackingTokens, t.config.Training.Compute
	s.Bits, s.Continued = t.state.Bits, t.continued
	if spent := time.Since(t.began).Seconds(); spent > 0 {
		s.TokensPerSec = float64(t.state.Tokens-t.startTokens) / spent
		s.SamplesPerSec = float64(t.state.Samples-t.startSamples) / spent
	}
	return s
}
