package controlplane_test

import (
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/controlplane"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/artifacts/s3test"
)

// startStore starts an object store in a folder. In the same folder, it gets the same address and
// keys.
func startStore(t *testing.T, dir string) *artifacts.Embedded {
	t.Helper()
	e, err := artifacts.StartEmbedded(t.Context(),
		artifacts.EmbeddedConfig{Dir: dir, Command: s3test.Command(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// waitUntil waits until the condition holds.
func waitUntil(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(60 * time.Second); !holds(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// waitReason returns why the job's first stage waits.
func waitReason(t *testing.T, c *client.Client, job string) string {
	t.Helper()
	d, err := c.Job(t.Context(), job)
	if err != nil {
		t.Fatal(err)
	}
	return d.Stages[0].WaitReason
}

func TestAServerStartsWithoutItsObjectStoreAndRecoversWhenItAnswers(t *testing.T) {
	if testing.Short() {
		t.Skip("slow: make suite NAME=full runs it")
	}
	t.Parallel()
	dir, storeDir := t.TempDir(), t.TempDir()
	store := startStore(t, storeDir)
	c := config(t, dir)
	c.S3 = store.Config()
	first := open(t, c)
	mesh, done := user(t, first)
	d, err := mesh.UploadDataset(t.Context(), "t.csv", strings.NewReader("text,label\na,b\n"), -1)
	if err != nil {
		t.Fatal(err)
	}
	job, err := mesh.SubmitJob(t.Context(),
		api.JobSpec{DatasetID: d.ID, Pipeline: &api.Pipeline{Stages: []api.StageSpec{{Name: "own", Command: []string{"true"}}}}})
	if err != nil {
		t.Fatal(err)
	}
	waitUntil(t, "the job waits for a node", func() bool { return strings.Contains(waitReason(t, mesh, job.ID), "node") })
	done()
	if err := errors.Join(first.Close(), store.Close()); err != nil {
		t.Fatal(err)
	}

	// The second bundled model is new, so it must be stored once the object store responds.
	c.Models["second"] = controlplane.BundledModel{
		Files: fstest.MapFS{"config.json": {Data: []byte(`{"architectures":["Qwen3ForCausalLM"]}`)}}}
	second := open(t, c)
	defer second.Close()
	mesh, done = user(t, second)
	defer done()
	var problem *api.Problem
	if err := mesh.Ready(t.Context()); !errors.As(err, &problem) ||
		problem.Status != http.StatusServiceUnavailable || !strings.Contains(problem.Detail, "object store") {
		t.Errorf("readiness without the object store: got %v, want 503 that names the object store", err)
	}
	if _, err := mesh.CreateToken(t.Context(), api.TokenRequest{Name: "one", Role: api.RoleUser}); err != nil {
		t.Errorf("cannot create a token without the object store: %v", err)
	}
	waitUntil(t, "the job waits for the store", func() bool { return strings.Contains(waitReason(t, mesh, job.ID), "object store") })

	store = startStore(t, storeDir)
	defer store.Close()
	waitUntil(t, "the server is ready", func() bool { return mesh.Ready(t.Context()) == nil })
	if _, err := mesh.Model(t.Context(), "second"); err != nil {
		t.Errorf("the second base model was not stored: %v", err)
	}
	waitUntil(t, "the job waits for a node again", func() bool { return !strings.Contains(waitReason(t, mesh, job.ID), "object store") })

	// The store stops while the server runs.
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	waitUntil(t, "the job waits for the store", func() bool { return strings.Contains(waitReason(t, mesh, job.ID), "object store") })
	store = startStore(t, storeDir)
	defer store.Close()
	waitUntil(t, "the job waits for a node again", func() bool { return !strings.Contains(waitReason(t, mesh, job.ID), "object store") })
}

func ready(t *testing.T, s *controlplane.Server) error {
	c, done := user(t, s)
	defer done()
	return c.Ready(t.Context())
}

func TestAServerDoesNotStartWithWrongObjectStoreKeys(t *testing.T) {
	t.Parallel()
	store := startStore(t, t.TempDir())
	defer store.Close()
	for name, change := range map[string]func(*artifacts.Config){
		"secret": func(c *artifacts.Config) { c.SecretKey += "x" },
		"key":    func(c *artifacts.Config) { c.AccessKey += "x" },
	} {
		c := config(t, t.TempDir())
		c.S3 = store.Config()
		change(&c.S3)
		s, err := controlplane.Open(t.Context(), c)
		if err == nil {
			t.Errorf("wrong %s: the server started: %v", name, ready(t, s))
			_ = s.Close()
			continue
		}
		if !strings.Contains(err.Error(), "refuses") || !strings.Contains(err.Error(), "keys") {
			t.Errorf("wrong %s: got %v, want an error about the keys", name, err)
		}
	}
}
