package export_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/stage/dataset"
	"github.com/tunemesh/tunemesh/trainer/stage/evaluation"
	"github.com/tunemesh/tunemesh/trainer/stage/export"
	"github.com/tunemesh/tunemesh/trainer/stage/preprocessing"
	"github.com/tunemesh/tunemesh/trainer/stage/stagetest"
	"github.com/tunemesh/tunemesh/trainer/stage/training"
	"github.com/tunemesh/tunemesh/trainer/stage/tunedtest"
	"github.com/tunemesh/tunemesh/trainer/stage/validation"
)

// Every task runs through all six stages, from an uploaded file to the exported model. Together
// the tasks cover all built-in templates. The training must lower the loss on the test set.
func TestEveryTaskRunsThroughAllStages(t *testing.T) {
	for _, c := range []struct{ task, template, row, metric string }{
		{"classification", "chatml", `{"text":"lamp %d is %s and does not turn on","label":"%s"}`, "tuned_macro_f1"},
		{"chat", "llama", `{"messages":[{"role":"user","content":"How is lamp %d, the %s one?"},{"role":"assistant","content":"It is %s."}]}`, "tuned_rouge_l"},
		{"summarization", "alpaca", `{"article":"A long text on lamp %d, how it came to be %s, and what became of it.","summary":"The lamp is %s."}`, "tuned_rouge_l"},
		{"qa", "zephyr", `{"context":"Lamp %d is %s.","question":"What is the lamp like, please?","answer":"It is %s."}`, "tuned_exact_match"},
		{"extraction", "chatml", `{"text":"Please send lamp %d, which is %s, to the house.","output":{"color":"%s"}}`, "tuned_exact_match"},
		{"completion", "auto", `{"prompt":"Once there was lamp %d, and it was %s,","completion":"so that they called it the %s one."}`, "tuned_rouge_l"},
		{"completion", "auto", `{"text":"Once there was lamp %d, and it was %s, so that they called it the %s one."}`, "tuned_loss"},
	} {
		t.Run(c.task+" "+c.metric, func(t *testing.T) {
			var rows strings.Builder
			for i := range 60 {
				color := []string{"red", "blue"}[i%2]
				fmt.Fprintf(&rows, c.row+"\n", i, color, color)
			}
			in := stagetest.Input(t, "dataset", "rows.jsonl", []byte(rows.String()), fmt.Sprintf(`{"task":%q,"template":%q,"model":"tiny",
				"training":{"epochs":2,"learning_rate":0.02},"evaluation":{"max_samples":4,"max_new_tokens":8},"export":{"gguf":["q8_0"]}}`,
				c.task, c.template))
			model := t.TempDir()
			tunedtest.WriteModel(t, model, []byte(rows.String()), weights.F32)
			tunedtest.AddTree(t, &in, contract.ModelInputs, "", model)

			var evaluated contract.Result
			for _, s := range []struct {
				name string
				run  contract.Stage
				next string
			}{
				{"dataset", dataset.Run, "validation"}, {"validation", validation.Run, "preprocessing"},
				{"preprocessing", preprocessing.Run, "training"},
				{"training", training.Run, "evaluation"}, {"evaluation", evaluation.Run, "export"},
			} {
				r, _, err := stagetest.Run(context.Background(), t, s.run, in)
				if err != nil {
					t.Fatalf("%s: %v", s.name, err)
				}
				if s.name == "evaluation" {
					evaluated = r
				}
				in = tunedtest.Follow(t, in, r, s.next)
			}
			if _, ok := evaluated.Metrics[c.metric]; !ok || evaluated.Metrics["tuned_loss"] >= evaluated.Metrics["base_loss"] {
				t.Errorf("metrics %v, want %s and a lower loss", evaluated.Metrics, c.metric)
			}
			r, s, _ := run(t, &in)
			for _, name := range []string{"merged", "job_Q8_0.gguf", "job_adapter.gguf", "README.md", "model_card.json", "training_curve.png"} {
				if _, ok := r.Artifacts[name]; !ok {
					t.Errorf("no %s among %v", name, r.Artifacts)
				}
			}
			for _, name := range []string{"merged", "job_Q8_0.gguf"} {
				if p := s.Parity[name]; p.Positions == 0 || p.SameTop < 0.9 {
					t.Errorf("parity of %s: %+v", name, p)
				}
			}
			raw, err := os.ReadFile(filepath.Join(in.OutputDir, export.CardFile))
			if err != nil {
				t.Fatal(err)
			}
			var card struct{ Settings json.RawMessage }
			if err := json.Unmarshal(raw, &card); err != nil ||
				!bytes.Contains(card.Settings, []byte(`"engine": "native"`)) || bytes.Contains(card.Settings, []byte(`"auto"`)) {
				t.Errorf("the card does not have the chosen settings: %s, %v", card.Settings, err)
			}
			readme, err := os.ReadFile(filepath.Join(in.OutputDir, export.ReadmeFile))
			if err != nil || !strings.Contains(string(readme), "- 2 epochs, ") ||
				!strings.Contains(string(readme), "- engine native, frozen weights in f32, computation in f32\n") {
				t.Errorf("the README does not describe the training: %v\n%s", err, readme)
			}
			modelfile, err := os.ReadFile(filepath.Join(in.OutputDir, "Modelfile"))
			if err != nil || !strings.Contains(string(modelfile), "FROM ./job_Q8_0.gguf\nTEMPLATE ") {
				t.Errorf("Modelfile: %v\n%s", err, modelfile)
			}
		})
	}
}
