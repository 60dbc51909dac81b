package e2e

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
)

// The operator of a node can name a program that checks every exported GGUF file. If it refuses
// them, the export fails.
func TestTheNodesCheckCommandCanRejectAnExport(t *testing.T) {
	t.Setenv(contract.EnvExportJudge, "false")
	m := newMesh(t)
	pipeline := api.DefaultPipeline()
	for i := range pipeline.Stages {
		pipeline.Stages[i].MaxAttempts = 1
	}
	job := m.submit(api.JobSpec{
		DatasetID: m.upload("rows.csv", append([]byte("text,label\n"), labeled(80, "row %d,%s\n")...)).ID, Pipeline: &pipeline,
		Config: json.RawMessage(`{"training":{"max_steps":2},"evaluation":{"max_samples":4},"export":{"gguf":["q8_0"]}}`),
	})
	done := m.await(job.ID, 3*time.Minute)
	export := stage(t, done, "export")
	if done.State != api.JobFailed || export.Error == nil || export.Error.Code != "EXPORT_DIFFERS" ||
		!strings.Contains(export.Error.Message, "false failed to check "+job.ID+"_Q8_0.gguf") {
		t.Errorf("job is %s: %s\n%s", done.State, done.Reason, pretty(done.Stages))
	}
}
