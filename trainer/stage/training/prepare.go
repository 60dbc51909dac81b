package training

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/engine"
	"github.com/tunemesh/tunemesh/trainer/lm/adapter"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/optim"
	"github.com/tunemesh/tunemesh/trainer/stage/formats"
	"github.com/tunemesh/tunemesh/trainer/stage/progress"
)

// trainer holds the state of the stage.
type trainer struct {
	config   contract.Config
	emit     *contract.Emitter
	report   *progress.Reporter // of the steps
	modelDir string
	shape    model.Config
	engine   engine.Engine
	rate     optim.Schedule

	train, validation []sample.Sample
	order             Order
	total             int // steps
	fingerprint       Fingerprint
	store             Store
	state             State

	began                     time.Time
	save                      *save         // the checkpoint that is being written, or nil
	saved                     time.Time     // when the last checkpoint was complete
	saving                    time.Duration // how long it took
	startTokens, startSamples int64
	resumedAt                 int

	memory     func() int64 // free for this process, bytes
	recompute  bool
	maxTokens  int    // of a micro-batch
	pads       bool   // the engine pads samples to the length of the longest
	found      string // checkpoint to continue from
	foundState State
	skipped    int // consecutive steps with overflowing gradients

	continued *Continued       // adapter to continue from, or nil
	initial   []adapter.Tensor // its values

	reference reference // for preference training
}

func (t *trainer) close() {
	t.settleAnyway()
	if t.engine != nil {
		_ = t.engine.Close() // the result is already saved
	}
}

// ready reads and checks all inputs before the engine is opened, which takes long.
func (t *trainer) ready(in contract.Input) error {
	for _, next := range []func(contract.Input) error{t.inspectModel, t.loadData,
		t.chooseObjective, t.loadInitAdapter, t.identify, t.chooseSettings, t.plan} {
		if err := next(in); err != nil {
			return err
		}
	}
	return nil
}

func (t *trainer) inspectModel(in contract.Input) error {
	var err error
	if t.modelDir, err = in.Dir(contract.ModelInputs, ""); err != nil {
		return err
	}
	data, err := os.ReadFile(filepath.Join(t.modelDir, "config.json"))
	if err != nil {
		return fmt.Errorf("training: base model: %w", err)
	}
	if t.shape, err = model.ParseConfig(data); err != nil {
		return &contract.Error{Class: contract.ClassUnsupported, Code: "MODEL_UNSUPPORTED", Message: err.Error(), Field: "model",
			Hint: "choose a base model with a supported architecture; the evaluation and the export need it too, whatever the engine"}
	}
	// Fail now rather than at the export.
	if types := t.config.Export.GGUF; !t.config.Export.SkipMerged {
		if err := formats.Check(t.modelDir, types); err != nil {
			return err
		}
	}
	return nil
}

func (t *trainer) loadData(in contract.Input) error {
	read := func(name string) ([]sample.Sample, error) {
		f, err := in.FindName(name)
		if err != nil {
			return nil, err
		}
		return sample.ReadFile(f.Path, 0)
	}
	var err error
	if t.train, err = read(sample.TrainFile); err != nil {
		return err
	}
	if t.validation, err = read(sample.ValidationFile); err != nil {
		return err
	}
	t.capValidation()
	if len(t.train) == 0 {
		return &contract.Error{Class: contract.ClassBadInput, Code: "NO_TRAINING_DATA",
			Message: "the training set is empty", Hint: "the log of the preprocessing stage shows why rows were dropped"}
	}
	shape := t.shape
	for _, split := range [][]sample.Sample{t.train, t.validation} {
		for i := range split {
			s := &split[i]
			if s.Longest() > shape.MaxPositions {
				return &contract.Error{Class: contract.ClassConfig, Code: "SAMPLE_TOO_LONG", Row: s.Row, Field: "preprocessing.max_length",
					Message: fmt.Sprintf("the sample has %d tokens, but the model's context has %d", s.Longest(), shape.MaxPositions)}
			}
			tokens := s.Tokens
			if s.Rejected != nil {
				tokens = slices.Concat(tokens, s.Rejected.Tokens)
			}
			if i := slices.IndexFunc(tokens, func(id int32) bool { return id < 0 || int(id) >= shape.VocabSize }); i >= 0 {
				return &contract.Error{Class: contract.ClassConfig, Code: "FOREIGN_TOKENS", Row: s.Row,
					Message: fmt.Sprintf("token %d is not in the model's vocabulary of %d tokens: the data were tokenized for another model", tokens[i], shape.VocabSize),
					Hint:    "use the same base model for preprocessing and training"}
			}
		}
	}
	return nil
}

// plan sets the order of the data and the learning rate schedule.
func (t *trainer) plan(contract.Input) error {
	c := t.config.Training
	t.order = Order{PerStep: c.BatchSize * c.GradientAccum, Seed: t.config.Seed, Lengths: t.lengths(t.train)}
	t.total = c.Epochs * t.order.StepsPerEpoch()
	if c.MaxSteps > 0 {
		t.total = min(t.total, c.MaxSteps)
	}
	t.rate = optim.Schedule{Kind: c.Schedule, Peak: c.LearningRate, Warmup: int(c.WarmupRatio * float64(t.total)), Total: t.total}
	if err := t.rate.Validate(); err != nil {
		return &contract.Error{Class: contract.ClassConfig, Code: "INVALID_CONFIG", Message: err.Error(), Field: "training.schedule"}
	}
	return nil
}

// identify computes the fingerprint that a checkpoint must have. It ignores settings that do
// not affect the weights, such as how often to log or save.
func (t *trainer) identify(in contract.Input) error {
	settings := t.config.Training
	settings.CheckpointSteps, settings.LoggingSteps, settings.EvaluationsPerEpoch = 0, 0, 0
	settings.Compute = contract.Computes[0]                          // a change causes a warning (see compareBits)
	settings.Engine, settings.Workers, settings.Sharding = "", 0, "" // any engine can continue
	settings.Patience, settings.MinDelta, settings.LoadBest, settings.OnDivergence = 0, 0, false, ""
	if !t.prefers() { // as in checkpoints from before there were other objectives
		settings.Objective, settings.Beta = "", 0
	}
	if t.continued != nil {
		settings.InitAdapter = t.continued.SHA256 // its content counts, not its name
	}
	// Do not change the field names: existing checkpoints have the hash of this document.
	config, err := json.Marshal(struct {
		Seed     uint64
		Training contract.TrainingConfig
	}{t.config.Seed, settings})
	if err != nil {
		return fmt.Errorf("training: %w", err)
	}
	var data, base strings.Builder
	for _, f := range in.Inputs {
		switch {
		case f.Stage == contract.ModelInputs && (f.Name == "config.json" || strings.HasSuffix(f.Name, ".safetensors")):
			fmt.Fprintln(&base, f.Name, f.SHA256)
		case f.Name == sample.TrainFile || f.Name == sample.ValidationFile:
			fmt.Fprintln(&data, f.Name, f.SHA256)
		}
	}
	t.fingerprint = Fingerprint{Config: hash(string(config)), Data: hash(data.String()), Model: hash(base.String()), settings: string(config)}
	t.state = State{Version: stateVersion, Fingerprint: t.fingerprint, Settings: config, Seed: t.config.Seed}
	return nil
}

func hash(s string) string {
	sum := sha256.Sum256([]byte(s))
	return hex.EncodeToString(sum[:])
}
