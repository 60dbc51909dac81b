package rest_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

const tunedInBlue = "job_01JD00000000000000000TVNED"

// anyEngine returns built-in stages that run on the nodes of these tests, which have no engine.
func anyEngine(kinds ...string) (p api.Pipeline) {
	for _, kind := range kinds {
		p.Stages = append(p.Stages, api.StageSpec{Name: kind, Kind: kind, MaxAttempts: 1})
	}
	return p
}

// tuneInBlue adds a job of the workspace blue that has trained an adapter.
func (m *mesh) tuneInBlue(t *testing.T) {
	t.Helper()
	at := time.Now().UTC()
	p := anyEngine("training")
	m.apply(t, state.CreateJob{Spec: api.JobSpec{ID: tunedInBlue, Workspace: "blue"}, Pipeline: p, Model: modelName, At: at})
	place := state.Placement{JobID: tunedInBlue, Stage: "training", NodeID: blue["node"][0], At: at}
	fence := m.apply(t, state.PlaceAttempts{Placements: []state.Placement{place}}).Placed[0].Fence
	adapter := api.Artifact{Name: "adapter/adapter_config.json", Bucket: api.BucketModels, Key: "adapters/" + secretText}
	report := api.AttemptReport{State: api.AttemptSucceeded, Artifacts: []api.Artifact{adapter}}
	m.apply(t, state.ReportAttempts{Reports: []state.Report{{Fence: fence, At: at, Report: report}}})
}

func TestAJobCannotNameWhatAnotherWorkspaceHas(t *testing.T) {
	m := newMesh(t)
	m.fill(t)
	m.tuneInBlue(t)
	d := upload(t, m.client(api.RoleUser), "t.csv", "text,label\na,b\n")
	jobs := [2]string{tunedInBlue, blue["job"][1]}
	const serve = `"pipeline":{"stages":[{"name":"inference"}]}`
	for spec, ids := range map[string][2]string{
		`"config":{"inference":{"job":"ID"}},` + serve:                                                jobs,
		`"config":{"inference":{"job":"ID"},"Inference":{"job":""}},` + serve:                         jobs,
		`"pipeline":{"stages":[{"name":"x","kind":"inference","config":{"INFERENCE":{"Job":"ID"}}}]}`: jobs,
		`"config":{"training":{"init_adapter":"ID"}}`:                                                 jobs,
		`"config":{"training":{"init_adapter":"ID"},"Training":{"init_adapter":""}}`:                  jobs,
		`"config":{"model":"ID"}`: {"blue/" + secretText, "none/" + secretText},
	} {
		// An admin sees both workspaces, but a job belongs to one.
		for _, role := range []api.Role{api.RoleUser, api.RoleAdmin} {
			for _, path := range []string{"/api/v1/jobs", "/api/v1/plans"} {
				var answers [2]string
				for i, id := range ids {
					body := `{"dataset_id":"` + d.ID + `",` + strings.ReplaceAll(spec, "ID", id) + "}"
					status, text := m.read(t, "POST", path, m.tokens[role], body)
					answers[i] = fmt.Sprint(status, " ", strings.ReplaceAll(text, id, "ID"))
				}
				if answers[0] != answers[1] || !strings.HasPrefix(answers[0], "422") {
					t.Errorf("%s %s as %s\n  of another workspace: %.200s\n  that never existed:   %.200s",
						path, spec, role, answers[0], answers[1])
				}
			}
		}
	}
	own := `{"dataset_id":"` + blue["dataset"][0] + `","config":{"inference":{"job":"` + tunedInBlue + `"}},` + serve + "}"
	if status, text := m.read(t, "POST", "/api/v1/jobs", m.in(t, "blue", api.RoleUser), own); status != http.StatusCreated {
		t.Errorf("a job of the same workspace: %d %s", status, text)
	}
}

// Such jobs may be in the log already, whatever a submission checks.
func TestAnAssignmentHasNothingOfAnotherWorkspace(t *testing.T) {
	m := newMesh(t)
	m.fill(t)
	m.tuneInBlue(t)
	agent := m.client(api.RoleNode)
	join(t, agent)
	p := anyEngine("training", "inference")
	config := json.RawMessage(`{"inference":{"job":"` + tunedInBlue + `"},"training":{"init_adapter":"` + tunedInBlue + `"}}`)
	const id = "job_01JD00000000000000000TH1EF"
	spec := api.JobSpec{ID: id, Workspace: "teal", Config: config}
	m.apply(t, state.CreateJob{Spec: spec, Pipeline: p, Model: modelName, At: time.Now().UTC()})
	seen := map[string]bool{}
	for index := uint64(0); len(seen) < 2; {
		set, err := agent.Assignments(t.Context(), nodeName, index, 20*time.Second)
		if err != nil || index > 0 && set.Index == index {
			t.Fatalf("only these stages were placed: %v, %v", seen, err)
		}
		index = set.Index
		for _, a := range set.Attempts {
			if a.JobID == id {
				seen[a.Stage.Name] = true
				if inputs := fmt.Sprint(a.Inputs); strings.Contains(inputs, secretText) {
					t.Errorf("stage %s gets a file of another workspace: %.300s", a.Stage.Name, inputs)
				}
			}
			if err := agent.ReportAttempt(t.Context(), a.Fence, api.AttemptReport{State: api.AttemptSucceeded}); err != nil {
				t.Fatal(err)
			}
		}
	}
}
