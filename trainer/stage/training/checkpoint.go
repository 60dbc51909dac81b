package training

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/internal/failpoint"
	"github.com/tunemesh/tunemesh/internal/filehash"
	"github.com/tunemesh/tunemesh/trainer/engine"
	"github.com/tunemesh/tunemesh/trainer/lm/preference"
	"github.com/tunemesh/tunemesh/trainer/stage/training/history"
	"github.com/tunemesh/tunemesh/trainer/stage/training/watch"
)

const (
	stateName     = "state.json"
	optimizerName = engine.OptimizerFile
	checksumsName = "checksums.json" // written last: sizes and hashes of the other files

	stateVersion = 2
	keepSteps    = 2 // number of step_N folders to keep
)

// Fingerprint identifies the training run that a checkpoint belongs to. A checkpoint with
// another fingerprint cannot be continued.
type Fingerprint struct {
	Config string `json:"config_sha256"`
	Data   string `json:"data_sha256"`
	Model  string `json:"model_sha256"`
	// settings is the document that Config is the hash of, to show what differs.
	settings string
}

// State is the content of a checkpoint besides the weights and the optimizer's moments. The
// order of the data and the dropout masks are functions of the seed and the step, so that no
// state of a random generator has to be saved.
type State struct {
	Version     int         `json:"version"`
	Fingerprint Fingerprint `json:"fingerprint"`
	// Settings is the document that Fingerprint.Config is the hash of.
	Settings  json.RawMessage `json:"settings,omitempty"`
	Seed      uint64          `json:"seed"`
	Step      int             `json:"step"`  // optimizer steps done
	Epoch     float64         `json:"epoch"` // passes over the data done
	Micro     uint64          `json:"micro"` // micro-batches done, which determine the dropout masks
	Tokens    int64           `json:"tokens"`
	Samples   int64           `json:"samples"`
	OptimStep int64           `json:"optimizer_step"`
	// Sums since the last line of the log.
	WindowLoss    float64          `json:"window_loss"`
	WindowTargets int64            `json:"window_targets"`
	WindowRewards preference.Tally `json:"window_rewards,omitzero"`
	FirstLoss     float64          `json:"first_loss"`
	Log           history.Log      `json:"log"`

	// Chosen holds the settings that the config leaves open. They stay the same when
	// another node continues the training run.
	Chosen ChosenSettings `json:"chosen"`
	// Bits describes how the steps so far were computed. It has more than one entry if
	// the engine, the precision or the processor changed on the way.
	Bits []string `json:"bits,omitempty"`
	// Best is the evaluation with the lowest loss and the checkpoint with its weights.
	Best *Best `json:"best,omitempty"`
	// For early stopping: Reference is the loss to beat, Worse the number of evaluations
	// in a row that did not, and Stopped is set when this ended the training.
	Reference *float64 `json:"reference,omitempty"`
	Worse     int      `json:"worse,omitempty"`
	Stopped   bool     `json:"stopped,omitempty"`
	// Unevaluated is set if the stage was stopped before it could finish the evaluation that is
	// due at this step.
	Unevaluated bool `json:"unevaluated,omitempty"`
	// Watch holds the history that the next steps are compared with.
	Watch watch.Watch `json:"watch"`
}

// ChosenSettings are the settings that trainer/plan chose.
type ChosenSettings struct {
	BatchSize     int     `json:"batch_size"`
	GradientAccum int     `json:"gradient_accumulation"`
	PackingTokens int     `json:"packing_tokens,omitempty"`
	BasePrecision string  `json:"base_precision"`
	LearningRate  float64 `json:"learning_rate"`
	Compute       string  `json:"compute,omitempty"` // f32 if missing in the checkpoint
}

// Best is the evaluation with the lowest loss.
type Best struct {
	Step       int     `json:"step"`
	EvalLoss   float64 `json:"eval_loss"`
	Checkpoint string  `json:"checkpoint"`
}

// Store is the folder with a job's checkpoints: step_N and epoch_N.
type Store struct {
	Dir string
}

type fileSum struct {
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
}

// Save writes a checkpoint atomically. fill writes its files into a temporary folder. Save
// adds the checksums, syncs the files and renames the folder. After a crash there is either
// the complete checkpoint or a temporary folder that Newest ignores.
func (s Store) Save(name string, fill func(dir string) error) error {
	if err := os.MkdirAll(s.Dir, 0o755); err != nil {
		return fmt.Errorf("training: checkpoint: %w", err)
	}
	tmp, err := os.MkdirTemp(s.Dir, ".tmp-"+name+"-")
	if err != nil {
		return fmt.Errorf("training: checkpoint: %w", err)
	}
	defer os.RemoveAll(tmp)
	if err := fill(tmp); err != nil {
		return fmt.Errorf("training: checkpoint %s: %w", name, err)
	}
	if err := seal(tmp); err != nil {
		return fmt.Errorf("training: checkpoint %s: %w", name, err)
	}
	final := filepath.Join(s.Dir, name)
	// An existing folder of this name is from an earlier attempt and is not used.
	if err := os.RemoveAll(final); err != nil {
		return fmt.Errorf("training: checkpoint %s: %w", name, err)
	}
	if err := failpoint.At(failpoint.BeforeCheckpointNamed); err != nil {
		return fmt.Errorf("training: checkpoint %s: %w", name, err)
	}
	if err := atomicfile.Rename(tmp, final); err != nil {
		return fmt.Errorf("training: checkpoint %s: %w", name, err)
	}
	return nil
}

// seal writes the checksums of all files in dir and syncs the files.
func seal(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	sums := map[string]fileSum{}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if sums[e.Name()], err = sumFile(path); err != nil {
			return err
		}
		if err := syncFile(path); err != nil {
			return err
		}
		if err := failpoint.At(failpoint.DuringCheckpointSeal); err != nil {
			return err
		}
	}
	data, err := json.MarshalIndent(sums, "", " ")
	if err != nil {
		return err
	}
	return atomicfile.WriteFile(filepath.Join(dir, checksumsName), data, 0o644)
}

// Verify checks the files of a checkpoint against their checksums.
func (s Store) Verify(name string) error {
	dir := filepath.Join(s.Dir, name)
	data, err := os.ReadFile(filepath.Join(dir, checksumsName))
	if err != nil {
		return fmt.Errorf("its checksums are missing: %w", err)
	}
	var sums map[string]fileSum
	if err := json.Unmarshal(data, &sums); err != nil {
		return fmt.Errorf("its checksums are damaged: %w", err)
	}
	for _, needed := range []string{stateName, optimizerName} {
		if _, ok := sums[needed]; !ok {
			return fmt.Errorf("%s is missing", needed)
		}
	}
	for file, want := range sums {
		if !filepath.IsLocal(file) {
			return fmt.Errorf("its checksums contain the invalid path %q", file)
		}
		got, err := sumFile(filepath.Join(dir, file))
		if err != nil {
			return err
		}
		if got != want {
			return fmt.Errorf("%s is damaged: its size or checksum is wrong", file)
		}
	}
	return nil
}

// Newest returns the name and the state of the checkpoint with the most steps among the
// valid ones with fingerprint fp, or "" if there is none. It calls skipped with the reason
// for each checkpoint that cannot be used.
func (s Store) Newest(fp Fingerprint, skipped func(name, reason string)) (name string, newest State, err error) {
	names, err := s.list()
	for _, n := range names {
		if state, err := s.check(n, fp); err != nil {
			skipped(n, err.Error())
		} else if name == "" || state.Step > newest.Step {
			name, newest = n, state
		}
	}
	return name, newest, err
}

func (s Store) check(name string, fp Fingerprint) (State, error) {
	if err := s.Verify(name); err != nil {
		return State{}, err
	}
	data, err := os.ReadFile(filepath.Join(s.Dir, name, stateName))
	if err != nil {
		return State{}, err
	}
	var state State
	if err := json.Unmarshal(data, &state); err != nil {
		return State{}, fmt.Errorf("its state is damaged: %w", err)
	}
	switch {
	case state.Version != stateVersion:
		return State{}, fmt.Errorf("its state has version %d, but this build needs version %d", state.Version, stateVersion)
	case state.Fingerprint.Config != fp.Config:
		return State{}, errors.New("it belongs to another config" + changes(state.Settings, []byte(fp.settings)))
	case state.Fingerprint.Data != fp.Data:
		return State{}, errors.New("it belongs to other data")
	case state.Fingerprint.Model != fp.Model:
		return State{}, errors.New("it belongs to another base model")
	}
	return state, nil
}

// list returns the names of the checkpoints, epochs first.
func (s Store) list() ([]string, error) {
	entries, err := os.ReadDir(s.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("training: checkpoints: %w", err)
	}
	var names []string
	for _, e := range entries {
		_, step := number(e.Name(), "step_")
		if _, epoch := number(e.Name(), "epoch_"); (step || epoch) && e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// Prune deletes the leftovers of crashed saves and all step_N folders except the newest two
// and keep. It keeps epochs: the agent deletes them once they are in the object store.
func (s Store) Prune(keep string) error {
	entries, err := os.ReadDir(s.Dir)
	if err != nil {
		return fmt.Errorf("training: prune checkpoints: %w", err)
	}
	var steps []int
	for _, e := range entries {
		if n, ok := number(e.Name(), "step_"); ok {
			steps = append(steps, n)
		} else if strings.HasPrefix(e.Name(), ".tmp-") {
			if err := os.RemoveAll(filepath.Join(s.Dir, e.Name())); err != nil {
				return fmt.Errorf("training: prune checkpoints: %w", err)
			}
		}
	}
	slices.Sort(steps)
	for _, n := range steps[:max(0, len(steps)-keepSteps)] {
		name := "step_" + strconv.Itoa(n)
		if name == keep {
			continue
		}
		if err := os.RemoveAll(filepath.Join(s.Dir, name)); err != nil {
			return fmt.Errorf("training: prune checkpoints: %w", err)
		}
	}
	return nil
}

func number(name, prefix string) (int, bool) {
	digits, ok := strings.CutPrefix(name, prefix)
	if !ok {
		return 0, false
	}
	n, err := strconv.Atoi(digits)
	return n, err == nil && n >= 0
}

// sumFile cannot be interrupted, because a stage that is told to stop still saves a checkpoint.
func sumFile(path string) (s fileSum, err error) {
	s.SHA256, s.Size, err = filehash.Of(context.Background(), path)
	return s, err
}

func syncFile(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
