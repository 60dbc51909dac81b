package peft_test

import (
	"context"
	"encoding/json"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/stage/evaluation"
	"github.com/tunemesh/tunemesh/trainer/stage/stagetest"
	"github.com/tunemesh/tunemesh/trainer/stage/training"
	"github.com/tunemesh/tunemesh/trainer/stage/tunedtest"
)

// evaluated evaluates a job's models with an engine.
func evaluated(t *testing.T, in contract.Input, name string) (evaluation.Report, stagetest.Log) {
	t.Helper()
	in.OutputDir, in.Devices.Engine = t.TempDir(), name
	_, log, err := stagetest.Run(context.Background(), t, evaluation.Run, in)
	if err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(filepath.Join(in.OutputDir, evaluation.MetricsFile))
	if err != nil {
		t.Fatal(err)
	}
	var r evaluation.Report
	if err := json.Unmarshal(data, &r); err != nil {
		t.Fatal(err)
	}
	return r, log
}

// In F32, both engines must measure the same losses, predict the same labels and write the same answers,
// for the base model as well as for the tuned one.
func TestBothEnginesEvaluateAlike(t *testing.T) {
	installed(t)
	preferences, err := os.ReadFile("../../examples/better-answers.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		data   []byte
		config string
	}{
		"labels":      {tunedtest.Tickets(240), `{"training":{"epochs":1,"learning_rate":0.01},"evaluation":{"sample_answers":12}}`},
		"answers":     {tunedtest.Tickets(240), `{"task":"qa","text_column":"text","label_column":"label","training":{"method":"full","epochs":1},"evaluation":{"sample_answers":12}}`},
		"preferences": {preferences, `{"training":{"objective":"dpo","max_steps":6,"learning_rate":0.01},"evaluation":{"sample_answers":4}}`},
	} {
		t.Run(name, func(t *testing.T) {
			in := tunedtest.Job(t, c.data, c.config, weights.F32)
			trained, _, err := stagetest.Run(context.Background(), t, training.Run, in)
			if err != nil {
				t.Fatal(err)
			}
			in = tunedtest.Follow(t, in, trained, "evaluation")
			native, _ := evaluated(t, in, "native")
			peft, _ := evaluated(t, in, "peft")
			for model, s := range map[string][2]evaluation.Scores{"base": {native.Base, peft.Base}, "tuned": {native.Tuned, peft.Tuned}} {
				a, b := s[0], s[1]
				t.Logf("%s: loss %.6f and %.6f", model, a.Loss, b.Loss)
				if math.Abs(a.Loss-b.Loss) > tolerance || a.Tokens != b.Tokens {
					t.Errorf("%s: loss %.6f over %d tokens with native, %.6f over %d with peft", model, a.Loss, a.Tokens, b.Loss, b.Tokens)
				}
				if !reflect.DeepEqual(a.Classification, b.Classification) || !reflect.DeepEqual(a.Generation, b.Generation) {
					t.Errorf("%s: native %+v %+v, peft %+v %+v", model, a.Classification, a.Generation, b.Classification, b.Generation)
				}
			}
			if len(native.Answers) < 4 || !reflect.DeepEqual(native.Answers, peft.Answers) {
				t.Errorf("native answers %+v\npeft answers %+v", native.Answers, peft.Answers)
			}
			if native.Tuned.Loss == native.Base.Loss {
				t.Error("the training has changed nothing")
			}
		})
	}
}

// The adapter has learned to correct the rounding of its base, so it must be evaluated with it.
func TestAQuantizedBaseIsEvaluatedAsItWasTrained(t *testing.T) {
	installed(t)
	in := tunedtest.Job(t, tunedtest.Tickets(120), `{"training":{"engine":"peft","base_precision":"int4","epochs":1,"learning_rate":0.01}}`, weights.F32)
	trained, _, err := stagetest.Run(context.Background(), t, training.Run, in)
	if err != nil {
		t.Fatal(err)
	}
	in = tunedtest.Follow(t, in, trained, "evaluation")
	r, log := evaluated(t, in, "peft")
	var used string
	for _, e := range log.Events {
		if text, ok := e.Fields["weights"].(string); ok {
			used = text
		}
	}
	if !strings.Contains(used, "4 bits") || !(r.Tuned.Loss < r.Base.Loss) {
		t.Errorf("weights %q, loss %.4f -> %.4f", used, r.Base.Loss, r.Tuned.Loss)
	}
}
