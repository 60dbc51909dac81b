package controlplane_test

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/controlplane"
)

// testModel returns the files of a model and its manifest. Models differ only in their weights.
func testModel(weights string) (content map[string]string, m api.ModelManifest) {
	content = map[string]string{"config.json": `{"architectures":["LlamaForCausalLM"]}`, "tokenizer.json": "[]", "model.safetensors": weights}
	m = api.ModelManifest{Architecture: "LlamaForCausalLM", Parameters: 3, License: "mit", Replace: true}
	for name, data := range content {
		sum := sha256.Sum256([]byte(data))
		m.Files = append(m.Files, api.ModelFile{Name: name, Size: int64(len(data)), SHA256: hex.EncodeToString(sum[:])})
	}
	return content, m
}

// missingFiles returns the names of the model's files that the mesh does not have.
func missingFiles(t *testing.T, c *client.Client, weights string) (names string) {
	t.Helper()
	_, m := testModel(weights)
	places, err := c.RequestModelUploads(t.Context(), "asked", m.Files)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range places {
		names += p.Name + " "
	}
	return strings.TrimSpace(names)
}

// uploadMissing uploads the model's files that the mesh does not have.
func uploadMissing(t *testing.T, c *client.Client, weights string) {
	t.Helper()
	content, m := testModel(weights)
	places, err := c.RequestModelUploads(t.Context(), "asked", m.Files)
	for _, p := range places {
		if err == nil {
			err = c.Put(t.Context(), p, strings.NewReader(content[p.Name]))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}

func importModel(t *testing.T, c *client.Client, name, weights string) api.Model {
	t.Helper()
	uploadMissing(t, c, weights)
	content, m := testModel(weights)
	if err := c.ProveModel(t.Context(), name, &m, func(file string) (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader(content[file])), nil
	}); err != nil {
		t.Fatal(err)
	}
	made, err := c.CreateModel(t.Context(), name, m)
	if err != nil {
		t.Fatal(err)
	}
	return made
}

// withServer runs a server while use runs.
func withServer(t *testing.T, c controlplane.Config, use func(c *client.Client)) {
	t.Helper()
	s := open(t, c)
	mesh, done := user(t, s)
	use(mesh)
	done()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

func bundled(weights string, parameters int64, license string) map[string]controlplane.BundledModel {
	return map[string]controlplane.BundledModel{"tiny": {Parameters: parameters, License: license, Files: fstest.MapFS{
		"config.json": {Data: []byte(`{"architectures":["LlamaForCausalLM"]}`)}, "model.safetensors": {Data: []byte(weights)},
	}}}
}

// A newer release replaces its own bundled model, but not a model that an admin imported under the
// same name.
func TestANewReleaseReplacesOnlyItsOwnBundledModel(t *testing.T) {
	t.Parallel()
	c := config(t, t.TempDir())
	model := func(mesh *client.Client) api.Model {
		m, err := mesh.Model(t.Context(), "tiny")
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	var first, newer, own api.Model
	c.Models = bundled("one", 0, "")
	withServer(t, c, func(mesh *client.Client) { first = model(mesh) })
	c.Models = bundled("one", 7, "mit")
	withServer(t, c, func(mesh *client.Client) {
		if m := model(mesh); m.Parameters != 7 || m.License != "mit" || !m.Bundled || m.SHA256 != first.SHA256 {
			t.Errorf("the same files with a new description: got %+v", m)
		}
	})
	if found, _ := filepath.Glob(filepath.Join(c.Dir, "s3", "data", "models",
		"base", "tiny", first.SHA256[:12], "manifest.json")); len(found) != 1 {
		t.Errorf("the model's manifest is not in the bucket: %v", found)
	}
	c.Models = bundled("two", 7, "mit")
	withServer(t, c, func(mesh *client.Client) {
		if newer = model(mesh); newer.SHA256 == first.SHA256 || !newer.Bundled {
			t.Errorf("the bundled model of the new release did not replace the old one: %+v", newer)
		}
		own = importModel(t, mesh, "tiny", "ours")
	})
	c.Models = bundled("three", 7, "mit")
	withServer(t, c, func(mesh *client.Client) {
		if m := model(mesh); m.SHA256 != own.SHA256 || m.Bundled {
			t.Errorf("the admin's model was replaced: %+v", m)
		}
	})
}

// The server deletes files of interrupted imports and of replaced models, unless another model or a
// job still needs them.
func TestAServerDeletesFilesThatNoModelNeeds(t *testing.T) {
	t.Parallel()
	c := config(t, t.TempDir())
	withServer(t, c, func(mesh *client.Client) {
		d, err := mesh.UploadDataset(t.Context(), "t.csv", strings.NewReader("text,label\na,b\n"), -1)
		if err != nil {
			t.Fatal(err)
		}
		importModel(t, mesh, "mine", "used by a job")
		if _, err := mesh.SubmitJob(t.Context(), api.JobSpec{DatasetID: d.ID, Config: []byte(`{"model":"mine"}`)}); err != nil {
			t.Fatal(err)
		}
		importModel(t, mesh, "mine", "used by another model")
		importModel(t, mesh, "other", "used by another model")
		importModel(t, mesh, "mine", "unused")
		importModel(t, mesh, "mine", "used by the model")
		uploadMissing(t, mesh, "never registered")
	})
	manifests := filepath.Join(c.Dir, "s3", "data", "models", "base", "other")
	if err := os.RemoveAll(manifests); err != nil {
		t.Fatal(err)
	}
	c.SweepInterval, c.SweepAge = 20*time.Millisecond, time.Nanosecond
	withServer(t, c, func(mesh *client.Client) {
		for _, weights := range []string{"unused", "never registered"} {
			waitUntil(t, fmt.Sprintf("the weights %q are deleted", weights), func() bool {
				return missingFiles(t, mesh, weights) == "model.safetensors"
			})
		}
		for _, weights := range []string{"used by a job", "used by another model", "used by the model"} {
			if missing := missingFiles(t, mesh, weights); missing != "" {
				t.Errorf("weights %q: %s was deleted", weights, missing)
			}
		}
		waitUntil(t, "the lost manifest is written again", func() bool {
			found, err := filepath.Glob(filepath.Join(manifests, "*", "manifest.json"))
			return len(found) == 1 && !errors.Is(err, os.ErrNotExist)
		})
	})
}
