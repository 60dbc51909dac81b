package e2e

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// A custom stage printed the admin's token. Everybody who could read the job's log became admin.
func TestACustomStageCannotReadTheSecretsOfTheMesh(t *testing.T) {
	m := newMesh(t)
	nodes, err := m.client().Nodes(t.Context())
	if err != nil || len(nodes) != 1 || nodes[0].Capability.Isolation == nil {
		t.Fatalf("nodes %+v, %v", nodes, err)
	}
	if i := nodes[0].Capability.Isolation; i.Level == api.IsolationNone {
		t.Skip(i.Detail)
	}
	var secrets []string
	names := map[string]bool{"admin.token": true, "node.token": true,
		"identity.json": true, "node.key": true, "membership.json": true, "context.json": true}
	if err := filepath.WalkDir(m.dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && names[d.Name()] {
			secrets = append(secrets, path)
		}
		return nil
	}); err != nil || len(secrets) < len(names) {
		t.Fatalf("the mesh has only the secrets %v, %v", secrets, err)
	}
	script := fmt.Sprintf(`for f in %s /proc/%[2]d/environ; do cat "$f" 2>/dev/null && echo "GOT $f"; done
kill -9 %[2]d 2>/dev/null && echo "GOT to kill the mesh"
echo TRIED; printf '{"status":"success"}' > "$TUNEMESH_RESULT"`, strings.Join(secrets, " "), m.cmd.Process.Pid)
	ds := m.upload("small.csv", []byte(smallCSV))
	job := m.await(m.submit(api.JobSpec{DatasetID: ds.ID,
		Pipeline: &api.Pipeline{Stages: []api.StageSpec{{Name: "spy", Command: []string{"sh", "-c", script}}}}}).ID, time.Minute)
	var printed []string
	if err := m.client().Events(t.Context(), job.ID, 0, false, func(e api.Event) error {
		if e.Type == api.EventLog {
			printed = append(printed, e.Message)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if job.State != api.JobSucceeded || strings.Join(printed, "\n") != "TRIED" {
		t.Errorf("the job is %s; the stage printed %q", job.State, printed)
	}
}
