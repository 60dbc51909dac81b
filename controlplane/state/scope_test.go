package state_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// twoTeams returns a state in which the workspaces teal and blue have one of everything.
func twoTeams(t *testing.T) *state.Store {
	t.Helper()
	s, err := state.New()
	if err != nil {
		t.Fatal(err)
	}
	index, at := uint64(0), time.Date(2026, 12, 31, 23, 0, 0, 0, time.UTC)
	apply := func(c state.Command) state.Result {
		t.Helper()
		index++
		entry, err := state.Encode(c)
		if err != nil {
			t.Fatal(err)
		}
		r, err := s.Apply(index, entry)
		if err != nil || r.Err != nil {
			t.Fatalf("%s: %v %v", c.Kind(), err, r.Err)
		}
		return r
	}
	apply(state.UpsertNode{At: at, Node: api.Node{ID: "n", Name: "common",
		Capability: api.Capability{CPU: api.CPU{Cores: 8}, GPUs: []api.GPU{{Index: 0}, {Index: 1}, {Index: 2}, {Index: 3}}}}})
	apply(state.UpsertNode{At: at, Node: api.Node{ID: "nb", Name: "blue-only"}})
	for i, w := range []string{"teal", "blue"} {
		apply(state.PutWorkspace{Name: w, Create: true, At: at})
		apply(state.SetMember{Workspace: w, UserID: "user_" + w, Role: api.MemberEditor, At: at})
		apply(state.CreateDataset{Dataset: api.Dataset{ID: "ds_" + w, Workspace: w, SHA256: w, Key: "raw/" + w, CreatedAt: at}})
		apply(state.CreateModel{Model: api.Model{Name: w + "/base", Workspace: w, SHA256: w, Files: []api.Artifact{{Key: w}}}})
		for _, name := range []string{"job_" + w, "job_gone_" + w} {
			apply(state.CreateJob{Spec: api.JobSpec{ID: name, Workspace: w, DatasetID: "ds_" + w}, Pipeline: chain("a"), At: at})
			r := apply(state.PlaceAttempts{
				Placements: []state.Placement{{JobID: name, Stage: "a", NodeID: "n", Devices: api.Devices{GPUs: []int{2 * i}}, At: at}}})
			if len(r.Errs) > 0 && r.Errs[0] != nil {
				t.Fatal(r.Errs[0])
			}
			apply(state.ReportAttempts{Reports: []state.Report{{Fence: r.Placed[0].Fence, At: at.Add(2 * time.Hour),
				Report: api.AttemptReport{State: api.AttemptFailed, Error: &api.StageError{Message: w}}}}})
		}
		apply(state.DeleteJob{JobID: "job_gone_" + w, At: at})
	}
	apply(state.CreateModel{Model: api.Model{Name: "common", SHA256: "s"}})
	apply(state.SetNodeWorkspaces{NodeID: "nb", Workspaces: []string{"blue"}})
	return s
}

// A snapshot of a view has every row that its methods can return.
func TestAViewHasNothingOfOtherWorkspaces(t *testing.T) {
	s := twoTeams(t)
	for own, other := range map[string]string{"teal": "blue", "blue": "teal"} {
		var rows bytes.Buffer
		if err := s.In(own).WriteSnapshot(&rows); err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(rows.String()) {
			if strings.Contains(line, other) {
				t.Errorf("the view of %s has %s", own, line)
			}
		}
		for _, want := range []string{`"job_` + own, `"ds_` + own, own + "/base", `"common"`, `"n"`, "job_gone_" + own} {
			if !strings.Contains(rows.String(), want) {
				t.Errorf("the view of %s lacks %s", own, want)
			}
		}
		_, foreign := s.In(own).Job("job_" + other)
		_, gone := s.In(own).Job("job_gone_" + other)
		_, never := s.In(own).Job("job_never")
		if !errors.Is(foreign, state.ErrNotFound) || strings.ReplaceAll(foreign.Error(), "job_"+other, "job_never") != never.Error() ||
			strings.ReplaceAll(gone.Error(), "job_gone_"+other, "job_never") != never.Error() {
			t.Errorf("somebody else's job: %v, deleted %v; one that never existed: %v", foreign, gone, never)
		}
	}
	if !s.In("teal").In("blue", "teal").Sees("teal") || s.In("teal").In("blue").Sees("blue") {
		t.Error("a narrower view has more than the wider one")
	}
}

func TestCommandsCannotReachOtherWorkspaces(t *testing.T) {
	s := twoTeams(t)
	teal := s.In("teal")
	for _, c := range []state.Command{
		state.CancelJob{JobID: "job_blue"}, state.ResumeJob{JobID: "job_blue"},
		state.DeleteJob{JobID: "job_blue"}, state.DeleteJob{JobID: "job_gone_blue"},
		state.DeleteJob{JobID: "job_teal", Dependents: state.Dependents{Jobs: []string{"job_blue"}}}, state.DeleteCheckpoints{JobID: "job_blue"},
		state.DeleteDataset{ID: "ds_blue"}, state.DeleteModel{Name: "blue/base"}, state.Describe{Of: api.DeletionDataset, ID: "ds_blue"},
		state.CreateJob{Spec: api.JobSpec{ID: "x", Workspace: "blue"}},
		state.CreateJob{Spec: api.JobSpec{ID: "x"}}, state.CreateDataset{Dataset: api.Dataset{Workspace: "blue"}},
		state.CreateModel{Model: api.Model{Name: "blue/x", Workspace: "blue"}}, state.SetMember{Workspace: "blue", UserID: "me"},
		state.IfUnchanged(state.CancelJob{JobID: "job_blue"}, state.KindJob, "job_blue", 1),
	} {
		if err := teal.Permits(c); !errors.Is(err, state.ErrNotFound) {
			t.Errorf("%s %+v: %v", c.Kind(), c, err)
		}
	}
	for _, c := range []state.Command{state.CancelJob{JobID: "job_teal"},
		state.DeleteJob{JobID: "job_gone_teal"}, state.CreateDataset{Dataset: api.Dataset{Workspace: "teal"}}} {
		if err := teal.Permits(c); err != nil {
			t.Errorf("%s: %v", c.Kind(), err)
		}
	}
}

// A command that names something of a workspace for the audit log must not pass as one of the mesh.
func TestCommandsOfAWorkspaceAreRefusedOutsideIt(t *testing.T) {
	outsider := newMesh(t).store.In()
	for _, c := range goldenCommands() {
		kind, _, _ := strings.Cut(state.Object(c), "/")
		inWorkspace := slices.Contains([]string{"job", "dataset", "model", "workspace"}, kind)
		if create, ok := c.(state.CreateModel); ok && create.Model.Workspace == "" {
			inWorkspace = false // everybody's model
		}
		if err := outsider.Permits(c); errors.Is(err, state.ErrNotFound) != inWorkspace {
			t.Errorf("%s changes %q, but its method within returns %v for somebody without a workspace", c.Kind(), state.Object(c), err)
		}
	}
}

// The GPU time of an attempt is divided between the months, and stays when its job is deleted.
func TestGPUTimeSurvivesDeletedJobs(t *testing.T) {
	s := twoTeams(t)
	december, january := time.Date(2026, 12, 31, 23, 59, 59, 0, time.UTC), time.Date(2027, 1, 1, 5, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		at   time.Time
		want time.Duration
	}{{december, 2*time.Hour - time.Second}, {january, 2 * time.Hour}, {january.AddDate(0, 1, 0), 0}} {
		if got := s.In("teal").GPUTime(c.at); got != c.want {
			t.Errorf("GPU time at %v: %v, want %v", c.at, got, c.want)
		}
	}
	if err := s.Check(state.DeleteWorkspace{Name: "teal"}); err == nil || !strings.Contains(err.Error(), "it has 1 job, 1 dataset, 1 model") {
		t.Errorf("deleting a workspace that is not empty: %v", err)
	}
}
