package summary_test

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/summary"
)

var start = time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)

// job returns a job with custom stage names.
func job(outputs map[string]string) api.JobDetail {
	end := start.Add(100 * time.Second)
	j := api.JobDetail{Job: api.Job{JobSpec: api.JobSpec{ID: "job_01JDCK3V5W8M2N4P6Q7R8S9T0V"},
		State: api.JobSucceeded, StartedAt: &start, FinishedAt: &end}}
	for _, name := range []string{"clean", "teach", "judge"} {
		s := api.Stage{StageSpec: api.StageSpec{Name: name}, State: api.StageSucceeded, StartedAt: &start, FinishedAt: &end}
		if outputs[name] != "" {
			s.Output = json.RawMessage(outputs[name])
		}
		j.Stages = append(j.Stages, s)
	}
	return j
}

func text(t *testing.T, j api.JobDetail) string {
	t.Helper()
	var b strings.Builder
	if err := summary.Write(&b, j, nil, summary.Options{}); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestOutputsAreFoundWhateverTheStageNames(t *testing.T) {
	got := text(t, job(map[string]string{
		"clean": `{"preprocessing":{"rows":10,"train":8,"validation":1,"test":1}}`,
		"teach": `{"training":{"steps":240,"tokens_per_second":5120.4,"schedule":"cosine","steps_of_epoch":[80]}}`,
		"judge": `{"evaluation":{"test_samples":40,"verdict":{"outcome":"better","text":"It beats both."},"baseline":"always answering \"yes\"","notes":["Measured twice."],
			"comparisons":[{"metric":"accuracy","samples":40,"base":0,"tuned":1,"difference":1,"difference_ci95":[1,1],"significant":true,"baseline":{"value":0.25,"difference":0.75,"difference_ci95":[0.6,0.85],"significant":true}},
				{"metric":"loss","lower_is_better":true,"samples":40,"base":3,"tuned":0.5,"difference":-2.5,"difference_ci95":[-3,-2],"significant":true}],
			"answers":[{"input":"in","target":"yes","base":"no","tuned":"Yes "},{"input":"in","target":"yes","base":"Hello","tuned":"","base_label":"no","tuned_label":"yes"}]}}`,
	}))
	for _, want := range []string{
		"succeeded in 1m40s\nResult: It beats both.\n", "10 rows", "Training: steps 240, tokens per second 5,120\n",
		"\nResults on 40 test samples, with the 95 % intervals of the differences\n",
		"  METRIC     BASE  BASELINE    TUNED      TUNED - BASE  TUNED - BASELINE\n",
		"  accuracy  0.0 %    25.0 %  100.0 %  +100.0 to +100.0    +60.0 to +85.0\n",
		"  loss      3.000         -    0.500  -3.000 to -2.000                 -\n",
		"  Baseline: always answering \"yes\".\n  Measured twice.\n",
		"expected  yes", "base      no\n", "Yes  ✓", "Hello (most likely label: no)", "(empty) (most likely label: yes)", "judge",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the summary lacks %q:\n%s", want, got)
		}
	}
}

func TestTheTrainingIsDescribedInALine(t *testing.T) {
	for output, want := range map[string]string{
		`{"steps":624,"epochs":4,"first_eval_loss":6.257,"best_eval_loss":0.05,"final_eval_loss":0.06,"learning_rate":0.002,"trainable_parameters":325632,"base_parameters":3148224,"samples":4976}`: "" +
			"Training: 624 steps in 4 epochs, validation loss 6.257 before and 0.050 after, learning rate 0.002,\n          326 k of 3.1 M parameters trained\n",
		`{"steps":1,"epochs":0.067,"first_loss":7.6,"final_loss":7.1,"learning_rate":0.002,"trainable_parameters":325632,"base_parameters":3148224}`: "" +
			"Training: 1 step in 0.067 epochs, loss 7.600 before and 7.100 after, learning rate 0.002, 326 k of\n          3.1 M parameters trained\n",
	} {
		if got := text(t, job(map[string]string{"teach": `{"training":` + output + `}`})); !strings.Contains(got, want) {
			t.Errorf("the summary lacks %q:\n%s", want, got)
		}
	}
}

// The summary draws no conclusion of its own, so that it cannot differ from the model card.
func TestTheSummarySaysNoMoreThanTheEvaluation(t *testing.T) {
	for _, outcome := range []contract.Outcome{contract.OutcomeTooFew, contract.OutcomeCollapsed, ""} {
		verdict := ""
		if outcome != "" {
			verdict = `"verdict":{"outcome":"` + string(outcome) + `","text":"Who knows?"},`
		}
		j := job(map[string]string{"judge": `{"evaluation":{` + verdict + `"test_samples":1,"base":{"accuracy":0.5},"tuned":{"accuracy":1}}}`})
		got := text(t, j)
		if strings.Contains(got, "Who knows?") != (outcome != "") || strings.Contains(got, "better") ||
			strings.Contains(got, "beats") || !strings.Contains(got, "accuracy  50.0 %  100.0 %\n") {
			t.Errorf("%q:\n%s", outcome, got)
		}
		if got := summary.Verdict(j).Outcome; got != outcome {
			t.Errorf("the outcome is %q, want %q", got, outcome)
		}
	}
}

func TestMissingOutputsAreLeftOut(t *testing.T) {
	for name, outputs := range map[string]map[string]string{
		"no outputs": nil,
		"other":      {"judge": `{"score":1}`},
		"not JSON":   {"judge": `"evaluation"`},
		"null":       {"judge": `{"evaluation":null}`},
		"odd types":  {"judge": `{"evaluation":{"test_samples":"many"}}`, "clean": `{"preprocessing":[]}`},
	} {
		got := text(t, job(outputs))
		if strings.Contains(got, "Results") || strings.Contains(got, "Data:") ||
			strings.Contains(got, "Artifacts") || !strings.Contains(got, "Time") {
			t.Errorf("%s: got\n%s", name, got)
		}
		if outcome := summary.Verdict(job(outputs)).Outcome; outcome != "" {
			t.Errorf("%s: the outcome is %q", name, outcome)
		}
	}
}

func TestMetricsOfAnyTaskAreShown(t *testing.T) {
	got := text(t, job(map[string]string{"judge": `{"evaluation":{"test_samples":5,"base":{"chrf":0.1,"token_f1":0.2,"completion_tokens":851},"tuned":{"chrf":0.3,"token_f1":0.4,"completion_tokens":851,"only_tuned":1,"perplexity":null}}}`}))
	for _, want := range []string{"chrf", "token F1"} {
		if !strings.Contains(got, want) {
			t.Errorf("the summary lacks %q:\n%s", want, got)
		}
	}
	if strings.Contains(got, "perplexity") || strings.Contains(got, "851") {
		t.Errorf("something else than a metric is shown:\n%s", got)
	}
}

func TestArtifactsOfTheStagesAreListedByFolder(t *testing.T) {
	j := job(nil)
	for _, n := range []string{"a/one", "a/two", "b"} {
		j.Stages[1].Artifacts = append(j.Stages[1].Artifacts, api.Artifact{Name: n, Bucket: "models", Key: "x/" + n, Size: 1000})
	}
	got := text(t, j)
	for _, want := range []string{"teach      2  2.0 kB  models/x/a/\n", "teach      1  1.0 kB  models/x/b\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("the summary lacks %q:\n%s", want, got)
		}
	}
}

// `tunemesh demo` once recommended commands for a mesh that it deleted a moment later.
func TestAMeshThatEndsRecommendsNoCommands(t *testing.T) {
	j := job(nil)
	j.Stages[1].Artifacts = []api.Artifact{{Name: "adapter/a", Bucket: "models", Key: "x/adapter/a"}}
	for _, ending := range []bool{false, true} {
		var b strings.Builder
		if err := summary.Write(&b, j, nil, summary.Options{Ending: ending}); err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(b.String(), "tunemesh "); got == ending {
			t.Errorf("ending is %v, and the summary is\n%s", ending, b.String())
		}
	}
}

type full struct{}

func (full) Write([]byte) (int, error) { return 0, errors.New("disk full") }

func TestAWriteErrorIsReturned(t *testing.T) {
	if err := summary.Write(full{}, job(nil), nil, summary.Options{}); err == nil {
		t.Error("no error")
	}
}

func FuzzPrint(f *testing.F) {
	f.Add(`{"evaluation":{"test_samples":1,"base":{"accuracy":0},"tuned":{"accuracy":1},"answers":[{"input":"x"}]}}`)
	f.Add(`{"preprocessing":{"rows":1,"dropped":{"a":-1}}}`)
	f.Fuzz(func(t *testing.T, output string) {
		var b strings.Builder
		if err := summary.Write(&b, job(map[string]string{"judge": output}), nil, summary.Options{}); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(b.String(), "\x1b") {
			t.Fatalf("escape sequence in %q", b.String())
		}
	})
}
