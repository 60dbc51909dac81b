// Package trltest has losses and rewards that TRL recorded for preference training, and runs the same
// training for comparison.
package trltest

import (
	"bytes"
	"embed"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/model/modeltest"
	"github.com/tunemesh/tunemesh/trainer/lm/preference"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/stage/stagetest"
	"github.com/tunemesh/tunemesh/trainer/stage/training/history"
)

// The numbers, and the random model that they were recorded with. test/gpu uses both too.
//
//go:embed record.json model
var recorded embed.FS

// Record is what record.py writes.
type Record struct {
	Rate float64 `json:"rate"`
	Beta float64 `json:"beta"`
	DPO  Run     `json:"dpo"`
	ORPO Run     `json:"orpo"`
	KTO  Run     `json:"kto"`
}

// Run is a training run of TRL, in which each step has all rows.
type Run struct {
	Rows []struct {
		Answer   answer  `json:"answer"`
		Rejected *answer `json:"rejected"`
		Bad      bool    `json:"bad"`
	} `json:"rows"`
	Steps []struct {
		Loss float64 `json:"loss"`
		preference.Rewards
	} `json:"steps"`
}

type answer struct {
	Tokens []int32 `json:"tokens"`
	From   int     `json:"from"` // where the prompt ends
}

func (a answer) loss() [][2]int { return [][2]int{{a.From, len(a.Tokens)}} }

// samples returns the rows as preprocessing would write them.
func (r Run) samples() []byte {
	var out []byte
	for i, row := range r.Rows {
		s := sample.Sample{Row: int64(i + 1), Tokens: row.Answer.Tokens, Loss: row.Answer.loss(), PromptTokens: row.Answer.From}
		switch {
		case row.Rejected != nil:
			s.Rejected = &sample.Answer{Tokens: row.Rejected.Tokens, Loss: row.Rejected.loss()}
		case row.Bad:
			s.Judged = sample.Bad
		default:
			s.Judged = sample.Good
		}
		out = sample.Append(out, &s)
	}
	return out
}

// Compare trains with some objectives, or with all, and compares every step with TRL's. settings are
// more fields of the training's config, such as the engine, and end with a comma. All weights are trained,
// so that every gradient counts.
func Compare(t *testing.T, run contract.Stage, settings string, objectives ...string) {
	t.Helper()
	var have Record
	if err := json.Unmarshal(read(t, "record.json"), &have); err != nil {
		t.Fatal(err)
	}
	for objective, want := range map[string]Run{preference.DPO: have.DPO, preference.ORPO: have.ORPO, preference.KTO: have.KTO} {
		if len(objectives) > 0 && !slices.Contains(objectives, objective) {
			continue
		}
		t.Run(objective, func(t *testing.T) {
			in := stagetest.Input(t, "training", "data.csv", []byte("not read"), fmt.Sprintf(
				`{"model":"tiny","export":{"skip_merged":true},"training":{%s"method":"full","base_precision":"f32","objective":%q,"beta":%g,"learning_rate":%g,"schedule":"constant","warmup_ratio":0,"batch_size":%d,"epochs":%d,"logging_steps":1}}`,
				settings, objective, have.Beta, have.Rate, len(want.Rows), len(want.Steps)))
			for _, name := range []string{"config.json", weights.SingleName} {
				stagetest.AddFile(t, &in, contract.ModelInputs, name, read(t, "model/"+name))
			}
			stagetest.AddFile(t, &in, "preprocessing", sample.TrainFile, want.samples())
			stagetest.AddFile(t, &in, "preprocessing", sample.ValidationFile, want.samples())
			if _, _, err := stagetest.Run(t.Context(), t, run, in); err != nil {
				t.Fatal(err)
			}
			log, err := history.Read(filepath.Join(in.OutputDir, history.FileName))
			if err != nil || len(log.Steps) != len(want.Steps) || len(want.Steps) < 5 {
				t.Fatalf("%d steps, want %d: %v", len(log.Steps), len(want.Steps), err)
			}
			for i, w := range want.Steps {
				got := log.Steps[i]
				pairs := [][2]float64{{got.Loss, w.Loss}, {got.Rewards.Chosen, w.Chosen},
					{got.Rewards.Rejected, w.Rejected}, {got.Rewards.Margin, w.Margin}}
				if objective != preference.KTO && i > 0 { // TRL has no accuracy for KTO, and before the first step all rewards are 0
					pairs = append(pairs, [2]float64{got.Rewards.Accuracy, w.Accuracy})
				}
				for _, p := range pairs {
					if math.Abs(p[0]-p[1]) > 2e-5 {
						t.Errorf("step %d: loss %.6f and %+v, TRL has %.6f and %+v", i+1, got.Loss, *got.Rewards, w.Loss, w.Rewards)
						break
					}
				}
			}
		})
	}
}

func read(t *testing.T, name string) []byte {
	t.Helper()
	data, err := recorded.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// Make records the model and TRL's numbers again, with a Python interpreter that has TRL. folder has
// record.py.
func Make(t *testing.T, python, folder string) {
	t.Helper()
	writeModel(t, filepath.Join(folder, "model"))
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), python, filepath.Join(folder, "record.py"), filepath.Join(folder, "model"), t.TempDir())
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, stderr.String())
	}
	if err := os.WriteFile(filepath.Join(folder, "record.json"), append(out, '\n'), 0o644); err != nil {
		t.Fatal(err)
	}
}

// writeModel writes a small model with random weights.
func writeModel(t *testing.T, folder string) {
	t.Helper()
	shape := model.Config{
		Architectures: []string{"LlamaForCausalLM"}, ModelType: "llama", HiddenAct: "silu",
		HiddenSize: 32, IntermediateSize: 48, NumLayers: 2, NumHeads: 4, NumKVHeads: 2, HeadDim: 8,
		VocabSize: 40, MaxPositions: 32, RMSNormEps: 1e-5, RopeTheta: 10000, TieWordEmbeddings: true,
	}
	m, err := modeltest.Random(shape, 5)
	if err != nil {
		t.Fatal(err)
	}
	var infos []weights.TensorInfo
	for _, spec := range shape.Tensors() {
		infos = append(infos, weights.TensorInfo{Name: spec.Name, DType: weights.BF16, Shape: spec.Shape})
	}
	if err := os.MkdirAll(folder, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := weights.WriteFloats(filepath.Join(folder, weights.SingleName), infos, func(name string) ([]float32, error) {
		_, values, err := m.MergedTensor(name)
		return values, err
	}); err != nil {
		t.Fatal(err)
	}
	config, err := json.Marshal(shape)
	if err == nil {
		err = os.WriteFile(filepath.Join(folder, "config.json"), config, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}
