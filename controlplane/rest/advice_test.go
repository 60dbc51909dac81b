package rest_test

import (
	"testing"

	"github.com/tunemesh/tunemesh/api"
)

// The rules are tested in controlplane/advice. This checks that each route reaches them.
func TestTheAssistantAdvises(t *testing.T) {
	c := planned(t, 8<<30).client(api.RoleUser)
	config, err := c.SuggestConfig(t.Context(), api.ConfigRequest{Data: &api.PlanData{Samples: 160, Tokens: 8000}})
	if err != nil || config.Model != "billion" || config.Epochs != 8 || config.Text == "" {
		t.Errorf("%+v, %v", config, err)
	}
	task, err := c.DetectTask(t.Context(), api.TaskRequest{Text: "question,answer\nWhy is it dark?,The lamp is off.\n"})
	if err != nil || task.TaskType != "qa" {
		t.Errorf("%+v, %v", task, err)
	}
	curve, err := c.ExplainMetrics(t.Context(), api.MetricsRequest{Loss: []api.MetricPoint{{Step: 1, Value: 2}}})
	if err != nil || curve.Findings[0].Rule != "too_early" {
		t.Errorf("%+v, %v", curve, err)
	}
	cause, err := c.DiagnoseErrors(t.Context(), api.ErrorsRequest{Log: "CUDA out of memory"})
	if err != nil || cause.Findings[0].Rule != "gpu_out_of_memory" {
		t.Errorf("%+v, %v", cause, err)
	}
}
