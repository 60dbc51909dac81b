package rest_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
)

// With the policy, every job redacts personal data and says why, also in stages with settings of their
// own. A job that asks for something else is refused.
func TestAClusterCanRedactPersonalDataInEveryJob(t *testing.T) {
	m := planned(t, 8<<30)
	user, admin := m.client(api.RoleUser), m.client(api.RoleAdmin)
	d, err := user.UploadDataset(t.Context(), "t.csv", strings.NewReader("text,label\na,b\n"), 15)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := admin.SetClusterSettings(t.Context(), api.ClusterSettings{RedactPII: true}); err != nil {
		t.Fatal(err)
	}
	if s, err := user.ClusterSettings(t.Context()); err != nil || !s.RedactPII {
		t.Errorf("a user reads %+v, %v", s, err)
	}
	pipeline := api.DefaultPipeline()
	for i := range pipeline.Stages {
		if pipeline.Stages[i].Name == "preprocessing" {
			pipeline.Stages[i].Config = json.RawMessage(`{"Preprocessing":{}}`)
		}
	}
	spec := api.JobSpec{DatasetID: d.ID, Config: json.RawMessage(`{"model":"billion"}`), Pipeline: &pipeline}
	p, err := user.PlanJob(t.Context(), api.PlanRequest{JobSpec: spec})
	if err != nil || len(p.Policies) != 1 || p.Policies[0].Reason != contract.RedactionPolicy {
		t.Errorf("%+v, %v", p.Policies, err)
	}
	job, err := user.SubmitJob(t.Context(), spec)
	if err != nil {
		t.Fatal(err)
	}
	if c, err := contract.ParseConfig(job.Config, true); err != nil ||
		c.Preprocessing.PII != "redact" || c.Preprocessing.PIIReason != contract.RedactionPolicy {
		t.Errorf("%s, %v", job.Config, err)
	}
	for _, s := range job.Stages {
		if s.Name == "preprocessing" && !strings.Contains(string(s.Config), `"pii":"redact"`) {
			t.Errorf("its own config is %s", s.Config)
		}
	}
	spec.Config = json.RawMessage(`{"model":"billion","preprocessing":{"pii":"keep"}}`)
	if _, err := user.SubmitJob(t.Context(), spec); err == nil ||
		!strings.Contains(err.Error(), "config.preprocessing.pii: is keep, but "+contract.RedactionPolicy) {
		t.Errorf("a job that keeps personal data: %v", err)
	}
}
