package assistant

import (
	"bytes"
	"context"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/examples/tickets"
	"github.com/tunemesh/tunemesh/trainer/bundled"
	"github.com/tunemesh/tunemesh/trainer/stage/dataset"
	"github.com/tunemesh/tunemesh/trainer/stage/preprocessing"
	"github.com/tunemesh/tunemesh/trainer/stage/stagetest"
	"github.com/tunemesh/tunemesh/trainer/stage/training"
	"github.com/tunemesh/tunemesh/trainer/stage/validation"
)

// recipe is a training run whose curve shows a certain reading, because its data or its settings were
// made so.
type recipe struct {
	reading string // what the curve shows
	cause   string // what was done to the training
	task    string // classification or completion
	rows    int
	wrong   float64 // share of the labels that are random
	garbage int     // rows of random letters
	seed    uint64
	config  string // of the stage training
}

// recipes lists the training runs. The same causes appear with other data and other settings.
func recipes() []recipe {
	var all []recipe
	add := func(reading, cause, task string, rows int, wrong float64, garbage int, config string) {
		all = append(all, recipe{reading, cause, task, rows, wrong, garbage, uint64(1000 + 17*len(all)), config})
	}
	for _, c := range []struct {
		task   string
		rows   int
		config string
	}{
		{"classification", 320, `"epochs":3,"learning_rate":0.0006`}, {"classification", 450, `"epochs":2,"learning_rate":0.0008`},
		{"completion", 400, `"epochs":5,"rank":8,"learning_rate":0.0006`},
		{"classification", 630, `"epochs":2,"schedule":"linear","learning_rate":0.0008`}, {"classification", 360,
			`"epochs":3,"rank":4,"learning_rate":0.0007`}, {"classification", 270, `"epochs":3,"evaluations_per_epoch":2,"learning_rate":0.0006`},
		{"completion", 400, `"epochs":3`}, {"completion", 540, `"epochs":3,"rank":8`}, {"completion", 320, `"epochs":4,"learning_rate":0.001`},
		{"classification", 400, `"epochs":2,"evaluations_per_epoch":3,"learning_rate":0.001`},
	} {
		add("converged", "enough clean data and the automatic settings", c.task, c.rows, 0, 0, c.config)
	}
	for _, c := range []struct {
		task   string
		rows   int
		config string
	}{
		{"completion", 40, `"epochs":40,"learning_rate":0.002`}, {"completion", 60, `"epochs":30,"learning_rate":0.002`},
		{"completion", 80, `"epochs":30,"learning_rate":0.0015,"rank":32`},
		{"completion", 50, `"epochs":50,"schedule":"constant","learning_rate":0.001`},
		{"completion", 100, `"epochs":30,"rank":32,"learning_rate":0.002`}, {"completion", 70, `"epochs":40,"rank":8,"learning_rate":0.002`},
		{"classification", 60, `"epochs":40`}, {"classification", 80, `"epochs":30,"rank":32`},
		{"completion", 120, `"epochs":25,"rank":64,"learning_rate":0.002`}, {"classification", 50, `"epochs":50,"schedule":"constant"`},
	} {
		add("overfitting", "few rows and many epochs", c.task, c.rows, 0, 0, c.config)
	}
	for _, c := range []struct {
		task   string
		rows   int
		config string
	}{
		{"classification", 220, `"epochs":2,"learning_rate":0.0001,"schedule":"constant"`},
		{"classification", 320, `"epochs":1,"learning_rate":0.0003,"schedule":"constant"`},
		{"completion", 270, `"epochs":2,"learning_rate":0.00005,"schedule":"constant"`},
		{"classification", 180, `"epochs":3,"learning_rate":0.00008,"rank":2,"schedule":"constant"`}, {"completion", 220,
			`"epochs":3,"learning_rate":0.00003,"schedule":"constant"`}, {"classification", 400, `"epochs":1,"learning_rate":0.0002`},
		{"classification", 140, `"epochs":2,"learning_rate":0.0003`}, {"completion", 360, `"epochs":1,"learning_rate":0.0001`},
		{"classification", 270, `"epochs":2,"learning_rate":0.00015,"evaluations_per_epoch":2`},
		{"classification", 160, `"epochs":3,"learning_rate":0.0002,"schedule":"constant"`},
	} {
		add("underfitting", "too few steps at a low learning rate", c.task, c.rows, 0, 0, c.config)
	}
	for _, c := range []struct {
		task   string
		rows   int
		config string
	}{
		{"classification", 220, `"epochs":3,"learning_rate":0.03`},
		{"classification", 320, `"epochs":2,"learning_rate":0.1`}, {"completion", 220, `"epochs":3,"learning_rate":0.02`},
		{"completion", 270, `"epochs":2,"learning_rate":0.05,"schedule":"constant"`},
		{"classification", 180, `"epochs":3,"learning_rate":0.3,"max_grad_norm":0`},
		{"classification", 270, `"epochs":3,"learning_rate":0.015,"schedule":"constant","warmup_ratio":0`},
		{"completion", 180, `"epochs":3,"learning_rate":0.1,"warmup_ratio":0.3`},
		{"classification", 220, `"epochs":4,"learning_rate":0.05,"warmup_ratio":0.2`}, {"completion", 220,
			`"epochs":2,"learning_rate":0.5,"max_grad_norm":0`}, {"completion", 320, `"epochs":2,"learning_rate":0.03,"rank":32`},
	} {
		add("learning_rate_too_high", "a learning rate 10 to 250 times the automatic one", c.task, c.rows, 0, 0, c.config)
	}
	for _, c := range []struct {
		rows   int
		wrong  float64
		config string
	}{
		{320, 0.4, `"epochs":4`}, {400, 0.3, `"epochs":4`}, {270, 0.5, `"epochs":5`},
		{450, 0.35, `"epochs":3,"rank":8`}, {360, 0.45, `"epochs":6,"evaluations_per_epoch":2`},
		{320, 0.3, `"epochs":5,"schedule":"linear"`}, {400, 0.5, `"epochs":3`}, {270, 0.4, `"epochs":6,"learning_rate":0.001`},
		{500, 0.3, `"epochs":4,"learning_rate":0.0015`}, {220, 0.5, `"epochs":6`},
	} {
		add("noisy_labels", "a part of the labels is random", "classification", c.rows, c.wrong, 0, c.config)
	}
	for _, c := range []struct {
		rows, garbage int
		config        string
	}{
		{170, 3, `"logging_steps":1,"epochs":1`}, {162, 4, `"logging_steps":1,"epochs":1`}, {175, 3, `"logging_steps":1,"epochs":1`},
		{166, 4, `"logging_steps":1,"epochs":1`}, {184, 3, `"logging_steps":1,"epochs":1,"rank":8`},
		{157, 3, `"logging_steps":1,"epochs":1,"learning_rate":0.001`}, {170, 4, `"logging_steps":1,"epochs":1,"schedule":"linear"`},
		{180, 5, `"logging_steps":1,"epochs":1`}, {164, 3, `"logging_steps":1,"epochs":1,"learning_rate":0.0015`},
		{175, 4, `"logging_steps":1,"epochs":1,"learning_rate":0.001`},
	} {
		add("spike", "a few rows of random letters among texts", "completion", c.rows, 0, c.garbage, c.config)
	}
	for _, c := range []struct {
		task   string
		rows   int
		wrong  float64
		config string
	}{
		{"classification", 127, 0, `"epochs":3,"max_steps":20,"learning_rate":1e-7`},
		{"completion", 122, 0, `"epochs":3,"max_steps":20,"learning_rate":1e-7`},
		{"classification", 122, 0, `"epochs":4,"max_steps":22,"learning_rate":1e-8,"schedule":"constant"`},
		{"completion", 127, 0, `"epochs":2,"max_steps":18,"learning_rate":5e-8,"schedule":"constant"`}, {"classification", 133, 0,
			`"epochs":3,"max_steps":20,"learning_rate":3e-7,"rank":2`}, {"completion", 133, 0, `"epochs":2,"max_steps":18,"learning_rate":2e-7`},
		{"classification", 117, 0, `"epochs":5,"max_steps":24,"learning_rate":1e-7`},
		{"completion", 117, 0, `"epochs":4,"max_steps":22,"learning_rate":1e-8`},
		{"classification", 140, 0, `"epochs":2,"max_steps":18,"learning_rate":1e-7,"rank":64`},
		{"completion", 125, 0, `"epochs":3,"max_steps":20,"learning_rate":1e-7,"rank":4`},
	} {
		add("plateau", "a learning rate far too low to learn anything", c.task, c.rows, c.wrong, 0, c.config)
	}
	return all
}

// data returns the file of a recipe.
func (r recipe) data() []byte {
	rng := rand.New(rand.NewPCG(r.seed, 1))
	g := tickets.NewGenerator(r.seed)
	var b bytes.Buffer
	if r.task == "completion" {
		at := map[int]bool{}
		for len(at) < r.garbage {
			at[rng.IntN(r.rows)] = true
		}
		for i := range r.rows {
			words := strings.Fields(g.Next().Body)
			text := strings.Join(words[:min(len(words), 16)], " ") // short texts train faster
			if at[i] {
				letters := make([]byte, 160)
				for k := range letters {
					letters[k] = byte('!' + rng.IntN(90))
				}
				text = string(letters)
			}
			line, _ := json.Marshal(map[string]string{"text": text})
			b.Write(append(line, '\n'))
		}
		return b.Bytes()
	}
	w := csv.NewWriter(&b)
	_ = w.Write([]string{"text", "label"})
	labels := tickets.Categories()
	for range r.rows {
		t := g.Next()
		if rng.Float64() < r.wrong {
			t.Category = labels[rng.IntN(len(labels))]
		}
		_ = w.Write([]string{t.Subject, t.Category})
	}
	w.Flush()
	return b.Bytes()
}

// TestRecordCurves trains every recipe that has no curve yet and writes what the training logged.
// This takes about half an hour: TUNEMESH_RECORD=. go test ./test/assistant -run RecordCurves -timeout 2h
func TestRecordCurves(t *testing.T) {
	only := os.Getenv("TUNEMESH_RECORD")
	if only == "" {
		t.Skip("TUNEMESH_RECORD is not set")
	}
	wanted := regexp.MustCompile(only)
	count := map[string]int{}
	for _, r := range recipes() {
		count[r.reading]++
		name := fmt.Sprintf("%s-%02d", r.reading, count[r.reading])
		path := filepath.Join("curves", name+".json")
		if _, err := os.Stat(path); err == nil || !wanted.MatchString(name) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			began := time.Now()
			data, err := json.Marshal(r.record(t))
			if err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, append(data, '\n'), 0o644); err != nil {
				t.Fatal(err)
			}
			fmt.Println(name, time.Since(began).Round(time.Second))
		})
	}
}

// record runs the stages up to the training.
func (r recipe) record(t *testing.T) curveFile {
	steps := `"logging_steps":2,`
	if r.garbage > 0 {
		steps = ""
	}
	config := fmt.Sprintf(`{"task":%q,"seed":%d,"preprocessing":{"keep_duplicates":true,"max_length":256,"max_too_long_fraction":0.9,"pii":"keep"},"training":{"engine":"native",%s}}`, r.task, r.seed, steps+r.config)
	name := map[string]string{"classification": "tickets.csv", "completion": "texts.jsonl"}[r.task]
	in := stagetest.Input(t, "dataset", name, r.data(), config)
	err := fs.WalkDir(bundled.Mini(), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		file, err := fs.ReadFile(bundled.Mini(), path)
		stagetest.AddFile(t, &in, contract.ModelInputs, path, file)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []struct {
		name string
		run  contract.Stage
	}{{"validation", dataset.Run}, {"preprocessing", validation.Run}, {"training", preprocessing.Run}} {
		result, _, err := stagetest.Run(context.Background(), t, s.run, in)
		if err != nil {
			t.Fatal(err)
		}
		out := in.OutputDir
		stage := in.Stage
		in = stagetest.Next(t, in, result, s.name)
		for name, a := range result.Artifacts {
			if file, err := os.ReadFile(filepath.Join(out, a.Path)); err == nil {
				stagetest.AddFile(t, &in, stage, name, file)
			}
		}
	}
	_, log, err := stagetest.Run(context.Background(), t, training.Run, in)
	f := curveFile{Reading: r.reading, Cause: r.cause, Task: r.task, Config: json.RawMessage(config)}
	for _, e := range log.Events {
		if e.Loss != nil || e.EvalLoss != nil || e.Level == contract.LevelWarn {
			f.Events = append(f.Events, event{Level: e.Level, Step: e.Step, Epoch: e.Epoch, Loss: e.Loss, EvalLoss: e.EvalLoss,
				LearningRate: e.LearningRate, GradNorm: e.GradNorm, ErrorCode: e.ErrorCode, Message: e.Message})
		}
	}
	if err != nil {
		f.Error = contract.AsError(err)
	}
	return f
}

// TestRecordConflicts adds to the recorded curves how many rows the validation found with the same text as
// another row but another label: TUNEMESH_RECORD=. go test ./test/assistant -run RecordConflicts
func TestRecordConflicts(t *testing.T) {
	if os.Getenv("TUNEMESH_RECORD") == "" {
		t.Skip("TUNEMESH_RECORD is not set")
	}
	count := map[string]int{}
	for _, r := range recipes() {
		count[r.reading]++
		path := filepath.Join("curves", fmt.Sprintf("%s-%02d.json", r.reading, count[r.reading]))
		data, err := os.ReadFile(path)
		if err != nil || r.task != "classification" {
			continue
		}
		var f curveFile
		if err := json.Unmarshal(data, &f); err != nil {
			t.Fatal(err)
		}
		in := stagetest.Input(t, "dataset", "tickets.csv", r.data(), `{"task":"classification"}`)
		result, _, err := stagetest.Run(context.Background(), t, dataset.Run, in)
		if err != nil {
			t.Fatal(err)
		}
		_, log, err := stagetest.Run(context.Background(), t, validation.Run, stagetest.Next(t, in, result, "validation"))
		if err != nil {
			t.Fatal(err)
		}
		f.Conflicts = nil
		if e, ok := log.Warning(validation.CodeConflicts); ok {
			f.Conflicts = &conflicts{Message: e.Message, Rows: r.rows}
			fmt.Sscan(fmt.Sprint(e.Fields["count"]), &f.Conflicts.Count)
		}
		if data, err = json.Marshal(f); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, append(data, '\n'), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// conflicts is what the validation found about contradicting labels.
type conflicts struct {
	Message string `json:"message"`
	Count   int    `json:"count"`
	Rows    int    `json:"rows"` // of the whole file
	// Duplicates is how many rows repeat an earlier one with the same label.
	Duplicates int `json:"duplicates,omitempty"`
}

// curveFile is a recorded training.
type curveFile struct {
	Reading string          `json:"reading"`
	Cause   string          `json:"cause"`
	Task    string          `json:"task"`
	Config  json.RawMessage `json:"config"`
	Events  []event         `json:"events"`
	// Conflicts is missing if there are none.
	Conflicts *conflicts      `json:"conflicts,omitempty"`
	Error     *contract.Error `json:"error,omitempty"`
}

// event is the part of an event that tells about the curve.
type event struct {
	Level        string   `json:"level"`
	Step         *int64   `json:"step,omitempty"`
	Epoch        *float64 `json:"epoch,omitempty"`
	Loss         *float64 `json:"loss,omitempty"`
	EvalLoss     *float64 `json:"eval_loss,omitempty"`
	LearningRate *float64 `json:"learning_rate,omitempty"`
	GradNorm     *float64 `json:"grad_norm,omitempty"`
	ErrorCode    string   `json:"error_code,omitempty"`
	Message      string   `json:"message,omitempty"`
}
