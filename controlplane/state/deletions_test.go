package state_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// catalog has the dataset ds and the models mini and twin, which share one file.
func catalog(t *testing.T) *mesh {
	m := newMesh(t)
	m.node("n1", 4)
	m.must(state.CreateDataset{Dataset: api.Dataset{ID: "ds", SHA256: "x", Size: 5, Key: "raw/ds.csv"}})
	for _, name := range []string{"mini", "twin"} {
		m.must(state.CreateModel{Model: api.Model{Name: name, SHA256: name, Files: []api.Artifact{
			{Name: "config.json", Bucket: "models", Key: "blobs/shared", Size: 1},
			{Name: "model.safetensors", Bucket: "models", Key: "blobs/" + name, Size: 100}}}})
	}
	return m
}

func (m *mesh) jobOn(id string, continues ...string) {
	m.must(state.CreateJob{Spec: api.JobSpec{ID: id, DatasetID: "ds"}, Pipeline: chain("a"), Model: "mini", Continues: continues})
}

func keysOf(d state.Deletion) string {
	var keys []string
	for _, f := range d.Remove {
		keys = append(keys, f.Key)
	}
	return strings.Join(keys, " ")
}

func (m *mesh) deletion(kind api.DeletionKind, id string) state.Deletion {
	m.t.Helper()
	d, err := m.store.Deletion(kind, id)
	if err != nil {
		m.t.Fatal(err)
	}
	return d
}

func TestADeletedJobLeavesOnlyTheRecordOfItsDeletion(t *testing.T) {
	m := catalog(t)
	m.jobOn("j")
	m.place("j", "a", "n1")
	m.refused(state.ErrConflict, "running", state.DeleteJob{JobID: "j"})
	m.must(state.CancelJob{JobID: "j"})
	m.must(state.DeleteJob{JobID: "j", By: "anna", At: time.Unix(0, 0)})
	m.must(state.DeleteJob{JobID: "j", By: "bert"}) // a repeated request
	if _, err := m.store.Job("j"); !errors.Is(err, state.ErrNotFound) || !strings.Contains(err.Error(), "was deleted on 1970-01-01") {
		t.Errorf("the job: %v", err)
	}
	if n := len(m.store.Attempts("j")) + len(m.store.Transitions("j", 0)) + len(m.store.DeadLetters("j")); n > 0 {
		t.Errorf("%d rows are left", n)
	}
	if d := m.deletion(api.DeletionJob, "j"); !d.Pending || d.DeletedBy != "anna" {
		t.Errorf("deletion %+v", d)
	}
	// The files of the old job would be taken for those of the new one.
	m.refused(state.ErrConflict, "was deleted", state.CreateJob{Spec: api.JobSpec{ID: "j"}, Pipeline: chain("a")})
}

func TestWhatJobsUseIsOnlyDeletedOnRequest(t *testing.T) {
	for kind, remove := range map[api.DeletionKind]func(state.Dependents) state.Command{
		api.DeletionDataset: func(d state.Dependents) state.Command { return state.DeleteDataset{ID: "ds", Dependents: d} },
		api.DeletionModel:   func(d state.Dependents) state.Command { return state.DeleteModel{Name: "mini", Dependents: d} },
		api.DeletionJob:     func(d state.Dependents) state.Command { return state.DeleteJob{JobID: "first", Dependents: d} },
	} {
		id := map[api.DeletionKind]string{api.DeletionDataset: "ds", api.DeletionModel: "mini", api.DeletionJob: "first"}[kind]
		begin := func() *mesh {
			m := catalog(t)
			m.jobOn("first")
			m.must(state.CancelJob{JobID: "first"})
			m.jobOn("second", "first")
			return m
		}
		m := begin()
		m.refused(state.ErrConflict, "second", remove(state.Dependents{Force: true}))
		m.must(state.CancelJob{JobID: "second"})
		m.refused(state.ErrConflict, "second (cancelled)", remove(state.Dependents{}))
		if got := m.store.Dependents(kind, id); len(got) == 0 || got[len(got)-1].ID != "second" {
			t.Errorf("%s: dependents %+v", kind, got)
		}
		m.must(remove(state.Dependents{Force: true}))
		m.refused(state.ErrConflict, id+" was deleted", state.ResumeJob{JobID: "second"})

		m = begin()
		m.must(state.CancelJob{JobID: "second"})
		m.must(remove(state.Dependents{Jobs: []string{"first", "second"}}))
		if jobs, _ := m.store.Jobs(state.JobFilter{}, 0); len(jobs) > 0 {
			t.Errorf("%s: the jobs %+v are left", kind, jobs)
		}
	}
}

func TestFilesThatAnotherModelNeedsStay(t *testing.T) {
	m := catalog(t)
	m.must(state.DeleteModel{Name: "mini"})
	if got := keysOf(m.deletion(api.DeletionModel, "mini")); got != "blobs/mini" {
		t.Errorf("removes %q", got)
	}
	m.must(state.DeleteModel{Name: "twin"})
	if got := keysOf(m.deletion(api.DeletionModel, "twin")); got != "blobs/shared blobs/twin" {
		t.Errorf("removes %q", got)
	}
	// While they are being removed, nobody may rely on them.
	other := api.Model{Name: "other", SHA256: "other", Files: []api.Artifact{{Name: "config.json", Key: "blobs/shared"}}}
	m.refused(state.ErrConflict, "try again", state.CreateModel{Model: other})
	m.must(state.FinishDeletion{Deletion: m.deletion(api.DeletionModel, "twin").Ref()})
	m.must(state.CreateModel{Model: other})
}

func TestFilesOfAReplacedModelGoWithTheLastJobThatNeedsThem(t *testing.T) {
	m := catalog(t)
	for _, id := range []string{"i", "j"} {
		m.jobOn(id)
		m.must(state.CancelJob{JobID: id})
	}
	m.must(state.CreateModel{Replace: true,
		Model: api.Model{Name: "mini", SHA256: "new", Files: []api.Artifact{{Name: "config.json", Key: "blobs/new"}}}})
	m.must(state.DeleteDataset{ID: "ds", Dependents: state.Dependents{Jobs: []string{"i", "j"}}})
	if got := keysOf(m.deletion(api.DeletionJob, "i")) + keysOf(m.deletion(api.DeletionJob, "j")); got != "blobs/mini" {
		t.Errorf("removes %q", got)
	}
}

func TestADatasetThatIsUploadedAgain(t *testing.T) {
	m := catalog(t)
	again := state.CreateDataset{Dataset: api.Dataset{ID: "ds", SHA256: "x", Size: 5, Key: "raw/ds.csv"}, Seen: m.index}
	m.must(state.DeleteDataset{ID: "ds"})
	m.refused(state.ErrConflict, "upload it again", again)
	again.Seen = m.index
	m.refused(state.ErrConflict, "upload it again", again) // the file may vanish at any moment
	m.must(state.FinishDeletion{Deletion: m.deletion(api.DeletionDataset, "ds").Ref()})
	m.refused(state.ErrConflict, "upload it again", again)
	again.Seen = m.index
	m.must(again)
	m.must(state.DeleteDataset{ID: "ds"})
	if d := m.deletion(api.DeletionDataset, "ds"); !d.Pending || d.Files != 0 {
		t.Errorf("the second deletion is %+v", d)
	}
}

func TestCheckpointsAreDeletedUnlessAStageContinuesFromThem(t *testing.T) {
	m := catalog(t)
	m.jobOn("j")
	fence := m.place("j", "a", "n1")
	for i := 1; i <= 3; i++ {
		m.must(state.RecordCheckpoint{Fence: fence,
			Saved: api.CheckpointReport{Name: fmt.Sprintf("epoch_%d", i), Files: []api.Artifact{{Key: fmt.Sprint(i), Size: 10}}}})
	}
	m.refused(state.ErrConflict, "running", state.DeleteCheckpoints{JobID: "j"})
	m.must(state.CancelJob{JobID: "j"})
	m.refused(state.ErrConflict, "epoch_3", state.DeleteCheckpoints{JobID: "j"})
	m.must(state.DeleteCheckpoints{JobID: "j", Names: []string{"epoch_1"}})
	m.must(state.DeleteCheckpoints{JobID: "j", Names: []string{"epoch_2"}}) // before the first is finished
	d := m.deletion(api.DeletionCheckpoints, "j")
	if got := keysOf(d); got != "1 2" {
		t.Errorf("removes %q", got)
	}
	m.must(state.DeleteCheckpoints{JobID: "j", Force: true})
	m.must(state.FinishDeletion{Deletion: d.Ref(), Files: 2}) // a leader that does not know of the third
	if d := m.deletion(api.DeletionCheckpoints, "j"); !d.Pending || keysOf(d) != "1 2 3" {
		t.Errorf("deletion %+v", d)
	}
	if s, _ := m.store.Stage("j", "a"); len(s.Checkpoints) > 0 {
		t.Errorf("the stage still has %+v", s.Checkpoints)
	}
}

func TestTheSpaceOfAllDeletedJobsIsCounted(t *testing.T) {
	m := catalog(t)
	m.jobOn("j")
	m.must(state.CancelJob{JobID: "j"})
	m.must(state.DeleteDataset{ID: "ds", Dependents: state.Dependents{Jobs: []string{"j"}}})
	short, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if d, err := m.store.AwaitDeletion(short, api.DeletionDataset, "ds"); err != nil || !d.Pending {
		t.Fatalf("%+v, %v", d, err)
	}
	m.must(state.FinishDeletion{Deletion: m.deletion(api.DeletionDataset, "ds").Ref()})
	m.must(state.FinishDeletion{Deletion: m.deletion(api.DeletionJob, "j").Ref(), Files: 20, Bytes: 500})
	d, err := m.store.AwaitDeletion(t.Context(), api.DeletionDataset, "ds")
	if err != nil || d.Pending || d.Files != 21 || d.Bytes != 505 || len(d.Jobs) != 1 {
		t.Errorf("%+v, %v", d, err)
	}
}
