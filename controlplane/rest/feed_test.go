package rest_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
)

// watcher follows all changes.
type watcher struct {
	t       *testing.T
	changes chan api.Change
	cursor  string
}

func (m *mesh) watch(t *testing.T, q client.ChangeQuery) (f *watcher, stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	f = &watcher{t: t, changes: make(chan api.Change, 1000)}
	var done sync.WaitGroup
	done.Go(func() {
		err := m.client(api.RoleViewer).Changes(ctx, q, func(c api.Change) error { f.changes <- c; return nil })
		if !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	})
	stop = sync.OnceFunc(func() { cancel(); done.Wait() })
	t.Cleanup(stop)
	return f, stop
}

// until reads changes up to the first that ok accepts.
func (f *watcher) until(what string, ok func(api.Change) bool) api.Change {
	f.t.Helper()
	late := time.After(15 * time.Second)
	for {
		select {
		case c := <-f.changes:
			if c.Type == api.ChangeSynced {
				f.cursor = c.Cursor
			}
			if ok(c) {
				return c
			}
		case <-late:
			f.t.Fatalf("no change: %s", what)
		}
	}
}

func synced(c api.Change) bool { return c.Type == api.ChangeSynced }

func TestTheFeedHasTheStateAndThenEachChange(t *testing.T) {
	m := newMesh(t)
	user, agent := m.client(api.RoleUser), m.client(api.RoleNode)
	f, stop := m.watch(t, client.ChangeQuery{Topics: api.Topics})
	f.until("the bundled model", func(c api.Change) bool { return c.Model != nil && c.ID == modelName })
	f.until("the end of the initial state", synced)
	join(t, agent)
	f.until("the node is alive", func(c api.Change) bool {
		return c.Node != nil && c.ID == nodeName && c.Node.Status == api.NodeAlive
	})
	d := upload(t, user, "t.csv", "text,label\na,b\n")
	f.until("the dataset", func(c api.Change) bool { return c.Dataset != nil && c.ID == d.ID })
	job, err := user.SubmitJob(t.Context(), api.JobSpec{Name: "mine", DatasetID: d.ID, Pipeline: twoStages()})
	if err != nil {
		t.Fatal(err)
	}
	c := f.until("the stage runs", func(c api.Change) bool { return c.Job != nil && c.Job.Stages[0].State == api.StageRunning })
	if c.Job.ID != job.ID || c.Job.Name != "mine" || c.Job.DatasetName != "t.csv" || c.Job.Stages[0].NodeName != "test" {
		t.Errorf("the job is %+v", c.Job)
	}
	a := wantWork(t, agent, 0, 1).Attempts[0]
	if err := agent.ReportAttempt(t.Context(), a.Fence, api.AttemptReport{State: api.AttemptRunning}); err != nil {
		t.Fatal(err)
	}
	f.until("the start of the attempt", func(c api.Change) bool { return c.Job != nil && c.Job.Stages[0].StartedAt != nil })
	loss := 1.5
	if _, err := agent.AppendEvents(t.Context(), a.Fence,
		api.EventBatch{FirstSeq: 1, Events: []api.Event{{Type: api.EventMetric, Level: api.LevelInfo,
			Loss: &loss, Progress: &api.Progress{Done: 3, Total: 10, Unit: "steps"}}}}); err != nil {
		t.Fatal(err)
	}
	if c := f.until("the loss", func(c api.Change) bool { return c.Type == api.ChangeEvents }); c.ID != job.ID || *c.Events[0].Loss != loss {
		t.Errorf("events %+v", c)
	}
	f.until("a cursor", synced)
	stop()

	// What happened in between arrives after a reconnect; what did not change does not.
	if _, err := user.CancelJob(t.Context(), job.ID, "enough"); err != nil {
		t.Fatal(err)
	}
	other := upload(t, user, "u.csv", "text,label\nc,d\n")
	f2, _ := m.watch(t, client.ChangeQuery{After: f.cursor})
	seen := map[string]api.Change{}
	f2.until("the end of what was missed", func(c api.Change) bool { seen[c.ID] = c; return synced(c) })
	if c, ok := seen[d.ID]; ok {
		t.Errorf("an unchanged dataset came again: %+v", c)
	}
	if seen[job.ID].Job == nil || seen[job.ID].Job.State != api.JobCancelled || seen[other.ID].Dataset == nil {
		t.Errorf("after the reconnect: %+v", seen)
	}
	if _, err := user.DeleteJob(t.Context(), job.ID, api.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	f2.until("the deletion", func(c api.Change) bool { return c.Type == api.ChangeDeleted && c.ID == job.ID })
	f3, _ := m.watch(t, client.ChangeQuery{After: f2.cursor})
	f3.until("the deletion again", func(c api.Change) bool { return c.Type == api.ChangeDeleted && c.ID == job.ID })
}
