package peft_test

import (
	"encoding/json"
	"path/filepath"
	"testing"

	"github.com/tunemesh/tunemesh/api"
)

// Preference jobs must go through the whole pipeline of `tunemesh dev`, up to the export, with one
// worker and with two.
func TestWholePreferenceJobs(t *testing.T) {
	installed(t)
	binary, err := filepath.Abs("../../bin/tunemesh")
	if err != nil {
		t.Fatal(err)
	}
	dev := startDev(t, binary)
	for _, c := range []struct{ objective, workers, sharding string }{
		{"orpo", "1", "none"}, {"kto", "1", "none"},
		{"dpo", "2", "fsdp"}, {"orpo", "2", "none"}, {"kto", "2", "fsdp"},
	} {
		t.Run(c.objective+" with "+c.workers+" workers, sharding "+c.sharding, func(t *testing.T) {
			var job api.JobDetail
			if err := json.Unmarshal(dev.run(t, "job", "submit", "--dataset", "../../examples/better-answers.jsonl", "--json",
				"--set", "training.engine=peft", "--set", "training.objective="+c.objective,
				"--set", "training.workers="+c.workers, "--set", "training.sharding="+c.sharding,
				"--set", "training.max_steps=6", "--set", "training.max_eval_samples=4", "--set", "evaluation.max_samples=2"), &job); err != nil {
				t.Fatal(err)
			}
			dev.run(t, "job", "watch", job.ID)
			if err := json.Unmarshal(dev.run(t, "job", "show", job.ID, "--json"), &job); err != nil {
				t.Fatal(err)
			}
			if job.State != api.JobSucceeded {
				t.Fatalf("the job ended as %s", job.State)
			}
			for _, s := range job.Stages {
				if s.Tries != 0 || s.State != api.StageSucceeded {
					t.Errorf("the stage %s ended as %s after %d failures", s.Name, s.State, s.Tries)
				}
			}
		})
	}
}
