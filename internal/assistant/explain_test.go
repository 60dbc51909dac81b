package assistant_test

import (
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/assistant"
)

// Other programs evaluate only after each epoch, when most has been learned.
func TestALossThatStaysFlatInTheSecondEpochHasConverged(t *testing.T) {
	r := assistant.Run{Finished: true, EvalLoss: []api.MetricPoint{{Step: 50, Epoch: 1, Value: 1.15}, {Step: 100, Epoch: 2, Value: 1.14}}}
	for i, loss := range []float64{2.3, 2.05, 1.84, 1.65, 1.48, 1.33, 1.22,
		1.15, 1.11, 1.1, 1.11, 1.1, 1.09, 1.1, 1.09, 1.1, 1.09, 1.1, 1.09, 1.09} {
		r.Loss = append(r.Loss, api.MetricPoint{Step: int64(5 * (i + 1)), Epoch: float64(i+1) / 10, Value: loss})
	}
	list := assistant.Explain(r, nil)
	if list[0].Rule != "converged" || string(list[0].ConfigPatch) != `{"training":{"epochs":1}}` {
		t.Errorf("%+v", list)
	}
}

// The evaluation before the first step is no curve, whatever else the job has warned about.
func TestOneMeasurementIsTooEarly(t *testing.T) {
	list := assistant.Explain(assistant.Run{EvalLoss: []api.MetricPoint{{Value: 6.2}},
		Notes: []assistant.Note{{Code: "PII_FOUND", Message: "14 rows contain personal data"}}}, nil)
	if len(list) != 1 || list[0].Rule != "too_early" ||
		list[0].Message != "the training run has only 1 measurement so far, too few to judge it" {
		t.Errorf("%+v", list)
	}
}

// A loss that has become flat is no praise for a model that gives one answer to everything.
func TestABadResultComesBeforeTheCurve(t *testing.T) {
	r := assistant.Run{Finished: true, EvalLoss: []api.MetricPoint{{Value: 6},
		{Step: 50, Epoch: 1, Value: 1.14}, {Step: 100, Epoch: 2, Value: 1.14}, {Step: 150, Epoch: 3, Value: 1.14}},
		Notes: []assistant.Note{{Code: contract.CodeModelCollapsed, Event: 77}},
		Result: contract.Verdict{Outcome: contract.OutcomeCollapsed,
			Cause: "Set training.learning_rate to 0.001.", Settings: map[string]any{"training.learning_rate": 0.001}}}
	for i, loss := range []float64{6, 2, 1.2, 1.1, 1.1, 1.1, 1.1, 1.1, 1.1, 1.1, 1.1, 1.1, 1.1, 1.1, 1.1} {
		r.Loss = append(r.Loss, api.MetricPoint{Step: int64(10 * (i + 1)), Epoch: float64(i+1) / 5, Value: loss})
	}
	list := assistant.Explain(r, nil)
	if len(list) != 2 || list[0].Rule != "collapsed" || list[0].Fix != r.Result.Cause ||
		string(list[0].ConfigPatch) != `{"training":{"learning_rate":0.001}}` || list[0].Evidence.Events[0] != 77 {
		t.Errorf("%+v", list)
	}
	if list[1].Rule != "converged" || list[1].ConfigPatch != nil {
		t.Errorf("the curve's reading proposes fewer epochs: %+v", list[1])
	}
}

// The training recovered from a bad batch, so the user should first hear that it went well.
func TestASpikeInAGoodRunComesLast(t *testing.T) {
	r := assistant.Run{Finished: true,
		EvalLoss: []api.MetricPoint{{Value: 2.3}, {Step: 50, Epoch: 1, Value: 1.15}, {Step: 100, Epoch: 2, Value: 1.14}}}
	for i, loss := range []float64{2.3, 2.05, 1.84, 1.65, 1.48, 1.33, 1.22,
		1.15, 1.11, 1.1, 1.11, 1.1, 5.2, 1.1, 1.09, 1.1, 1.09, 1.1, 1.09, 1.09} {
		r.Loss = append(r.Loss, api.MetricPoint{Step: int64(5 * (i + 1)), Epoch: float64(i+1) / 10, Value: loss})
	}
	list := assistant.Explain(r, nil)
	if len(list) != 2 || list[0].Rule != "converged" || list[1].Rule != "spike" {
		t.Errorf("%+v", list)
	}
}
