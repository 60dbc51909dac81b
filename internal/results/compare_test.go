package results_test

import (
	"encoding/json"
	"fmt"
	"math"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/results"
)

// job returns a finished job whose tuned model has an accuracy with an interval of ±half.
func job(id, config, testFile string, accuracy, half float64) api.JobDetail {
	return api.JobDetail{
		Job: api.Job{JobSpec: api.JobSpec{ID: id, DatasetID: "ds_1", Config: json.RawMessage(config)}, State: api.JobSucceeded, Model: "mini"},
		Stages: []api.Stage{
			{State: api.StageSucceeded, Artifacts: []api.Artifact{{Name: "test.jsonl", SHA256: testFile}},
				Output: json.RawMessage(`{"preprocessing":{"train":80,"validation":10,"test":10}}`)},
			{State: api.StageSucceeded, Output: json.RawMessage(fmt.Sprintf(
				`{"evaluation":{"test_samples":10,"split":"test.jsonl","comparisons":[{"metric":"accuracy","tuned":%g,"tuned_ci95":[%g,%g]}]}}`, accuracy, accuracy-half, accuracy+half))},
		},
	}
}

func TestJobsAreComparedWithTheFirst(t *testing.T) {
	c := results.Compare([]api.JobDetail{
		job("A", `{"training":{"rank":8}}`, "x", 0.70, 0.03),
		job("B", `{"training":{"rank":16}}`, "x", 0.74, 0.04),
		job("C", `{"training":{"rank":8}}`, "x", 0.90, 0.04),
	})
	if len(c.Settings) != 1 || c.Settings[0].Name != "training.rank" || fmt.Sprint(c.Settings[0].Values) != "[8 16 8]" || len(c.Data) != 0 {
		t.Errorf("settings %+v, data %+v", c.Settings, c.Data)
	}
	if c.SameTest == nil || !*c.SameTest {
		t.Errorf("same test: %v", c.SameTest)
	}
	scores := c.Scores[0].Values
	if len(scores) != 3 || scores[0].Difference != nil || scores[0].Text != "70.0 %" {
		t.Fatalf("scores %+v", scores)
	}
	// The intervals of 3 and 4 points give one of 5 points: 4 ± 5 includes 0, and 20 ± 5 does not.
	if ci := scores[1].DifferenceCI95; math.Abs(ci[0]+0.01) > 1e-9 || math.Abs(ci[1]-0.09) > 1e-9 || *scores[1].Significant {
		t.Errorf("B - A is %v, significant %v", ci, *scores[1].Significant)
	}
	if !*scores[2].Significant || scores[2].Change != "+20.0 points" {
		t.Errorf("C - A is %+v", scores[2])
	}
}

func TestAnotherTestSetIsNoticed(t *testing.T) {
	same := func(a, b api.JobDetail) *bool { return results.Compare([]api.JobDetail{a, b}).SameTest }
	first := job("A", `{}`, "x", 0.7, 0.1)
	if got := same(first, job("B", `{"seed":7}`, "y", 0.7, 0.1)); got == nil || *got {
		t.Errorf("another seed: %v", got)
	}
	// Another base model has other tokens, and so another file with the same samples.
	other := job("B", `{}`, "y", 0.7, 0.1)
	other.Model = "large"
	if got := same(first, other); got == nil || !*got {
		t.Errorf("another model: %v", got)
	}
	other.Stages = other.Stages[:1]
	if got := same(first, other); got != nil {
		t.Errorf("only one job has scores: %v", *got)
	}
}
