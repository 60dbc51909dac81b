package rest_test

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/controlplane/rest"
)

func TestARenamedJobIsStillTheSameToARetry(t *testing.T) {
	m := newMesh(t)
	user := m.client(api.RoleUser)
	d := upload(t, user, "t.csv", "text,label\na,b\n")
	spec := api.JobSpec{ID: "job_01JDCK3V5W8M2N4P6Q7R8S9T0V", Name: "first", DatasetID: d.ID,
		Labels: map[string]string{"team": "a", "old": "1"}, Pipeline: twoStages()}
	if _, err := user.SubmitJob(t.Context(), spec); err != nil {
		t.Fatal(err)
	}
	name, notes, team := "better name", "the good one", "b"
	job, err := user.EditJob(t.Context(), spec.ID, api.Edit{Name: &name, Notes: &notes, Labels: map[string]*string{"team": &team, "old": nil}})
	if err != nil || job.Name != name || job.Notes != notes || len(job.Labels) != 1 || job.Labels["team"] != team {
		t.Fatalf("%v: %+v", err, job.Job)
	}
	if again, err := user.SubmitJob(t.Context(), spec); err != nil || again.Name != name {
		t.Errorf("the repeated submission: %v, name %q", err, again.Name)
	}
	if _, err := m.client(api.RoleViewer).EditJob(t.Context(), spec.ID, api.Edit{Name: &name}); err == nil {
		t.Error("a viewer may rename jobs")
	}
	renamed := "u.csv"
	if d, err := user.EditDataset(t.Context(), d.ID, api.Edit{Name: &renamed}); err != nil || d.Name != renamed {
		t.Errorf("%v: dataset %q", err, d.Name)
	}
	wrong := "u.json"
	if _, err := user.EditDataset(t.Context(), d.ID, api.Edit{Name: &wrong}); err == nil {
		t.Error("a dataset got another format")
	}
}

func TestADryRunDeletesNothingAndNamesDependents(t *testing.T) {
	m := newMesh(t)
	user, agent := m.client(api.RoleUser), m.client(api.RoleNode)
	d := upload(t, user, "t.csv", "text,label\na,b\n")
	join(t, agent)
	job := m.ran(t, user, agent, d.ID, api.AttemptSucceeded)
	plan, err := user.DeleteDataset(t.Context(), d.ID, api.DeleteOptions{DryRun: true})
	if err != nil || !plan.DryRun || plan.Bytes != d.Size || len(plan.Dependents) != 1 || plan.Dependents[0].JobID != job.ID {
		t.Errorf("%v: %+v", err, plan)
	}
	plan, err = user.DeleteJob(t.Context(), job.ID, api.DeleteOptions{DryRun: true})
	if err != nil || plan.Bytes < 8700 || len(plan.Dependents) != 0 { // with a checkpoint, a lost file and the adapter
		t.Errorf("%v: %+v", err, plan)
	}
	done, err := user.DeleteJob(t.Context(), job.ID, api.DeleteOptions{})
	if err != nil || done.Files < plan.Files {
		t.Errorf("%v: deleted %d files, announced %d", err, done.Files, plan.Files)
	}
}

func TestAChecksRowsComeInPages(t *testing.T) {
	reads := 0
	m := newMesh(t, func(c *rest.Config) {
		c.Reader = reader.Unprotected(func(_ context.Context, r reader.PreviewRequest) (*contract.Preview, error) {
			reads++
			p := &contract.Preview{Rows: 250, Findings: map[string]int64{"missing": 250}}
			for i := range int64(250) {
				p.FoundRows = append(p.FoundRows, contract.PreviewRow{Row: i + 2, LeftOut: true,
					Findings: []contract.PreviewFinding{{Code: "missing", LeftOut: true, Message: "has no text"}}})
			}
			return p, nil
		})
	})
	user := m.client(api.RoleUser)
	d := upload(t, user, "t.csv", "text,label\na,b\n")
	var rows []int64
	r := api.DatasetCheckRequest{Config: json.RawMessage(`{"seed":1}`)}
	for {
		c, err := user.CheckDataset(t.Context(), d.ID, r)
		if err != nil {
			t.Fatal(err)
		}
		for _, row := range c.Items {
			rows = append(rows, row.Row)
		}
		if r.Cursor = c.Next; r.Cursor == "" {
			break
		}
	}
	if len(rows) != 250 || !slices.IsSorted(rows) || reads != 1 {
		t.Errorf("%d rows, the file was read %d times", len(rows), reads)
	}
	if _, err := user.CheckDataset(t.Context(), d.ID, api.DatasetCheckRequest{Config: json.RawMessage(`{"sed":1}`)}); err == nil ||
		!strings.Contains(err.Error(), "sed") {
		t.Errorf("a misspelt setting: %v", err)
	}
}

func TestUsageOfTheMesh(t *testing.T) {
	m := newMesh(t)
	user, agent := m.client(api.RoleUser), m.client(api.RoleNode)
	d := upload(t, user, "t.csv", "text,label\na,b\n")
	join(t, agent)
	failed := m.ran(t, user, agent, d.ID, api.AttemptFailed)
	groups, err := user.Failures(t.Context())
	if err != nil || len(groups) != 1 || groups[0].Count != 1 || groups[0].Code != "X" ||
		groups[0].Items[0].JobID != failed.ID || groups[0].Items[0].NodeName != "test" {
		t.Errorf("%v: failures %+v", err, groups)
	}
	attempts, err := user.NodeAttempts(t.Context(), nodeName, 1)
	if err != nil || len(attempts) != 1 || attempts[0].State != api.AttemptFailed || attempts[0].JobID != failed.ID {
		t.Errorf("%v: attempts %+v", err, attempts)
	}
	if load, err := user.NodeLoad(t.Context(), nodeName, 60); err != nil || len(load) == 0 {
		t.Errorf("%v: load %+v", err, load)
	}
	use, err := user.Storage(t.Context())
	i := slices.IndexFunc(use, func(u api.StorageUse) bool { return u.Kind == "checkpoints" })
	if err != nil || i < 0 || use[i].Bytes != 5000 {
		t.Errorf("%v: storage %+v", err, use)
	}
}
