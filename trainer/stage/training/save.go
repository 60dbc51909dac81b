package training

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/stage/progress"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

const (
	// maxSavingShare limits the part of the time in which checkpoints are written within an epoch. That
	// of an adapter for a large model has 500 MB and would be due every few seconds.
	maxSavingShare = 0.05
	// maxUnsaved is how much work a crash may cost if steps are slow.
	maxUnsaved = 5 * time.Minute
)

// checkpointDue reports whether to save a checkpoint after a step within an epoch. last is the time
// since the last one, and saving is how long that took. If the user has set the number of steps
// between checkpoints, only that counts.
func checkpointDue(step, every int, set bool, last, saving time.Duration) bool {
	if set {
		return step%every == 0
	}
	return (step%every == 0 || last >= maxUnsaved) && float64(saving) <= maxSavingShare*float64(last)
}

func (t *trainer) checkpointDue() bool {
	c, set := t.config.Training, t.config.Given("training.checkpoint_steps")
	return (set || t.save == nil) && checkpointDue(t.state.Step, c.CheckpointSteps, set, time.Since(t.saved), t.saving)
}

// save is a checkpoint that is being written while the training goes on.
type save struct {
	copied chan struct{} // closed when the engine has let go of the state
	done   chan struct{}
	// Valid once done is closed.
	err   error
	ended time.Time
	took  time.Duration
}

// checkpoint saves everything needed to continue the training. It returns when the engine can go on;
// the rest happens in the background, for one checkpoint at a time. settle returns its error.
func (t *trainer) checkpoint(name string, announce bool) error {
	defer progress.During(t.emit, "saving checkpoint "+name)()
	if err := t.settle(); err != nil {
		return err
	}
	state, err := json.Marshal(t.state)
	if err != nil {
		return fmt.Errorf("training: checkpoint %s: %w", name, err)
	}
	keep, step := "", int64(t.state.Step)
	if t.state.Best != nil {
		keep = t.state.Best.Checkpoint
	}
	s, began := &save{copied: make(chan struct{}), done: make(chan struct{})}, time.Now()
	go func() {
		defer close(s.done)
		s.err = t.store.Save(name, func(dir string) error {
			written, err := t.engine.SaveState(dir)
			if err != nil {
				return err
			}
			close(s.copied)
			return errors.Join(written(), t.saveReference(dir), os.WriteFile(filepath.Join(dir, stateName), state, 0o644))
		})
		if s.err == nil && announce {
			t.emit.Emit(contract.Event{Level: contract.LevelInfo,
				Message: "checkpoint " + name, Step: &step, Checkpoint: name, KeepCheckpoint: keep})
		}
		if s.err == nil {
			s.err = t.store.Prune(keep)
		}
		s.ended, s.took = time.Now(), time.Since(began)
	}()
	t.save = s
	select {
	case <-s.copied:
		return nil
	case <-s.done:
		return t.settle()
	}
}

// settle waits until no checkpoint is being written, and returns the error of the last one once.
func (t *trainer) settle() error {
	s := t.save
	if s == nil {
		return nil
	}
	<-s.done
	t.save, t.saved, t.saving = nil, s.ended, s.took
	return s.err
}

// settled is settle, but returns at once if a checkpoint is still being written.
func (t *trainer) settled() error {
	if t.save == nil {
		return nil
	}
	select {
	case <-t.save.done:
		return t.settle()
	default:
		return nil
	}
}

// settleAnyway waits for the last checkpoint where another error already ends the attempt.
func (t *trainer) settleAnyway() {
	if err := t.settle(); err != nil {
		t.warnUnsaved(err)
	}
}

func (t *trainer) warnUnsaved(err error) {
	t.emit.Warn("CHECKPOINT_FAILED", fmt.Sprintf("cannot save the last checkpoint, so the next attempt continues from an earlier one: %v", err),
		map[string]any{"step": t.state.Step})
}

// export writes the artifact: an adapter, or a complete model folder with config and
// tokenizer.
func (t *trainer) export(dir string) error {
	if err := t.engine.Export(dir); err != nil {
		return fmt.Errorf("training: %w", err)
	}
	if t.config.Training.Method != "full" {
		return nil
	}
	// The rest of the folder comes from the base model.
	entries, err := os.ReadDir(t.modelDir)
	if err != nil {
		return fmt.Errorf("training: %w", err)
	}
	for _, e := range entries {
		if filepath.Ext(e.Name()) != ".json" || e.Name() == weights.IndexName {
			continue
		}
		if err := tuned.CopyFile(t.modelDir, dir, e.Name()); err != nil {
			return fmt.Errorf("training: %w", err)
		}
	}
	return nil
}

// findCheckpoint finds the newest checkpoint of this training run.
func (t *trainer) findCheckpoint() (err error) {
	t.found, t.foundState, err = t.store.Newest(t.fingerprint, func(name, reason string) {
		t.emit.Warn("CHECKPOINT_SKIPPED", fmt.Sprintf("checkpoint %s is skipped: %s", name, reason), nil)
	})
	return err
}

// resume continues from the checkpoint, if there is one.
func (t *trainer) resume() error {
	bits := t.engine.Describe().Bits
	if t.found == "" {
		t.state.Bits = []string{bits}
		return nil
	}
	name, state, chosen := t.found, t.foundState, t.state.Chosen
	if err := t.engine.LoadState(filepath.Join(t.store.Dir, name), state.OptimStep); err != nil {
		return fmt.Errorf("training: checkpoint %s: %w", name, err)
	}
	t.state, t.resumedAt = state, state.Step
	t.state.Chosen = chosen
	t.emit.Info(fmt.Sprintf("continuing from checkpoint %s at step %d of %d", name, state.Step, t.total),
		map[string]any{"checkpoint": name, "step": state.Step})
	t.compareBits(bits)
	return nil
}

// compareBits warns if the rest of the training is computed differently from the steps so
// far. The result is just as good, but not bit for bit that of an uninterrupted training run.
func (t *trainer) compareBits(now string) {
	known := t.state.Bits
	if len(known) > 0 && known[len(known)-1] == now {
		return
	}
	t.state.Bits = append(slices.Clone(known), now)
	if len(known) == 0 {
		return // the checkpoint is older than this information
	}
	before := known[len(known)-1]
	t.emit.Warn("BITS_CHANGE", fmt.Sprintf("the steps up to %d were computed by %s, the rest is computed by %s: the result is equivalent up to rounding, but not bit for bit that of an uninterrupted run", t.state.Step, before, now),
		map[string]any{"step": t.state.Step, "before": before, "now": now})
}
