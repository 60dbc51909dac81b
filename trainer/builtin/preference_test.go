package builtin

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/bundled"
	"github.com/tunemesh/tunemesh/trainer/stage/evaluation"
	"github.com/tunemesh/tunemesh/trainer/stage/stagetest"
)

// The example data goes through all stages up to the evaluation with few settings, and the tuned model
// prefers the friendly answers to questions that it has not seen.
func TestTheExamplePreferencesAreLearned(t *testing.T) {
	if testing.Short() {
		t.Skip("slow: make suite NAME=full runs it")
	}
	data, err := os.ReadFile("../../examples/better-answers.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	in := stagetest.Input(t, "dataset", "better-answers.jsonl", data,
		`{"training":{"max_steps":12},"evaluation":{"max_samples":48,"max_answers":1,"sample_answers":1},"export":{"skip_merged":true}}`)
	addFolder(t, &in, contract.ModelInputs, "", bundled.Mini())
	chain := []string{"dataset", "validation", "preprocessing", "training", "evaluation"}
	for i, stage := range chain {
		result, _, err := stagetest.Run(t.Context(), t, Stages[stage].Run, in)
		if err != nil {
			t.Fatalf("%s: %v", stage, err)
		}
		if i == len(chain)-1 {
			r := result.Output[evaluation.OutputKey].(evaluation.Report)
			if c := r.Comparisons[0]; r.Verdict.Outcome != contract.OutcomeBetter ||
				c.Metric != "reward_accuracy" || c.Tuned < 0.8 || c.Samples != 48 {
				t.Errorf("%s: %+v", r.Verdict.Text, c)
			}
			return
		}
		out := in.OutputDir
		in = stagetest.Next(t, in, result, chain[i+1])
		for name, a := range result.Artifacts {
			path := filepath.Join(out, a.Path)
			if st, err := os.Stat(path); err == nil && st.IsDir() {
				addFolder(t, &in, stage, name+"/", os.DirFS(path))
				continue
			}
			content, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			stagetest.AddFile(t, &in, stage, name, content)
		}
	}
}

func addFolder(t *testing.T, in *contract.Input, stage, prefix string, folder fs.FS) {
	t.Helper()
	err := fs.WalkDir(folder, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		file, err := fs.ReadFile(folder, path)
		stagetest.AddFile(t, in, stage, prefix+path, file)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
