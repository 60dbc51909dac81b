package controlplane_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
)

func TestAServerDeletesJobsBeyondTheRetention(t *testing.T) {
	t.Parallel()
	c := config(t, t.TempDir())
	c.SweepInterval = 20 * time.Millisecond
	var jobs []string
	withServer(t, c, func(mesh *client.Client) {
		d, err := mesh.UploadDataset(t.Context(), "t.csv", strings.NewReader("text,label\na,b\n"), -1)
		if err != nil {
			t.Fatal(err)
		}
		for range 3 {
			j, err := mesh.SubmitJob(t.Context(),
				api.JobSpec{DatasetID: d.ID, Pipeline: &api.Pipeline{Stages: []api.StageSpec{{Name: "own", Command: []string{"true"}}}}})
			if err == nil {
				_, err = mesh.CancelJob(t.Context(), j.ID, "")
			}
			if err != nil {
				t.Fatal(err)
			}
			jobs = append(jobs, j.ID)
			waitUntil(t, "the job has events", func() bool { return hasEvents(c.Dir, j.ID) })
		}
		if _, err := mesh.SetClusterSettings(t.Context(), api.ClusterSettings{Retention: api.Retention{Jobs: 2}}); err != nil {
			t.Fatal(err)
		}
		waitUntil(t, "the oldest job is gone", func() bool {
			_, err := mesh.Job(t.Context(), jobs[0])
			return client.IsNotFound(err) && !hasEvents(c.Dir, jobs[0])
		})
		if left, err := mesh.Jobs(t.Context()); err != nil || len(left) != 2 {
			t.Errorf("%d jobs are left, %v", len(left), err)
		}
	})

	// Events that a server wrote while it led may outlast the deletion by another leader.
	old := filepath.Join(c.Dir, "events", jobs[0])
	if err := os.Mkdir(old, 0o700); err != nil {
		t.Fatal(err)
	}
	c.Events.KeepArchived = time.Second
	withServer(t, c, func(*client.Client) {
		waitUntil(t, "the old events are gone", func() bool { return !hasEvents(c.Dir, jobs[0]) })
	})
}

func hasEvents(dir, job string) bool {
	_, err := os.Stat(filepath.Join(dir, "events", job))
	return err == nil
}
