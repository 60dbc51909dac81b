package contract_test

import (
	"reflect"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
)

// The command line and the model card both print this table.
func TestTheTableHasAColumnForEachResult(t *testing.T) {
	e := contract.Evaluation{Baseline: "always the same", Comparisons: []contract.Comparison{
		{Metric: "accuracy", Base: 0.12, Tuned: 0.9134, Lead: contract.Lead{DiffCI95: contract.Interval{-0.00001, 0.85}},
			Baseline: &contract.BaselineComparison{Value: 1, Lead: contract.Lead{DiffCI95: contract.Interval{-0.2, 0}}}},
		{Metric: "my_metric", Base: 123.456, Tuned: 2, Lead: contract.Lead{DiffCI95: contract.Interval{-130.52, 0.0001}}},
	}}
	want := [][]string{
		{"metric", "base", "baseline", "tuned", "tuned - base", "tuned - baseline"},
		{"accuracy", "12.0 %", "100.0 %", "91.3 %", "0.0 to +85.0", "-20.0 to 0.0"},
		{"my metric", "123.5", "-", "2.000", "-130.5 to 0.000", "-"},
	}
	if got := e.Table(); !reflect.DeepEqual(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	e.Baseline = ""
	if got := e.Table()[1]; !reflect.DeepEqual(got, []string{"accuracy", "12.0 %", "91.3 %", "0.0 to +85.0"}) {
		t.Errorf("without a baseline: %q", got)
	}
}
