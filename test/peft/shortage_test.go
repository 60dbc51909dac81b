package peft_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/stage/evaluation"
	"github.com/tunemesh/tunemesh/trainer/stage/stagetest"
	"github.com/tunemesh/tunemesh/trainer/stage/training"
	"github.com/tunemesh/tunemesh/trainer/stage/tunedtest"
)

// The workers of a sharded model cannot repeat a step in smaller parts. The attempt must say why it
// ended, and the next one must compute less at once and give the same losses.
func TestAShardedTrainingThatRunsOutOfMemoryGoesOnInTheNextAttempt(t *testing.T) {
	installed(t)
	_, want := run(t, job(t, llama(), config("peft", "")))
	in := job(t, llama(), config("peft", `"workers":2,"sharding":"fsdp",`))
	short, err := filepath.Abs("testdata/shortage") // makes the second worker run out of memory
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("PYTHONPATH", short)
	_, _, err = stagetest.Run(t.Context(), t, training.Run, in)
	var e *contract.Error
	if !errors.As(err, &e) || e.Code != "OUT_OF_MEMORY" || e.Class != contract.ClassResources || !e.Class.Retryable() || e.Hint == "" {
		t.Fatalf("the first attempt ended with %v, want OUT_OF_MEMORY with a hint", err)
	}
	t.Log(e, "-", e.Hint)
	gone(t, in.ScratchDir)
	clear(t, &in)
	_, log := run(t, in)
	compare(t, want, log)
	if _, err := os.Stat(filepath.Join(in.CheckpointDir, "limits.json")); err != nil {
		t.Error(err)
	}
}

// Settings of the training, such as its batch size, do not help an evaluation.
func TestAnEvaluationThatRunsOutOfMemorySaysWhatHelps(t *testing.T) {
	installed(t)
	in := tunedtest.Job(t, tunedtest.Tickets(60), `{}`, weights.F32)
	tunedtest.AddAdapter(t, &in, 0.1, nil)
	full, err := filepath.Abs("testdata/full")
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("PYTHONPATH", full)
	in.Devices.Engine = "peft"
	_, _, err = stagetest.Run(t.Context(), t, evaluation.Run, in)
	var e *contract.Error
	if !errors.As(err, &e) || e.Code != "OUT_OF_MEMORY" || !strings.Contains(e.Hint, "evaluation stage") {
		t.Fatalf("the evaluation ended with %v, want OUT_OF_MEMORY with a hint", err)
	}
	gone(t, in.ScratchDir)
}
