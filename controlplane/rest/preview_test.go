package rest_test

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/controlplane/rest"
)

// A preview counts the tokens of the model that the job will train. It once took the bundled model for
// all, and said that texts are too long which fit into the chosen one.
func TestAPreviewReadsTheTokenizerOfTheModel(t *testing.T) {
	var read string
	m := newMesh(t, func(c *rest.Config) {
		c.Reader = reader.Unprotected(func(_ context.Context, r reader.PreviewRequest) (*contract.Preview, error) {
			config, err := os.ReadFile(filepath.Join(r.ModelDir, "config.json"))
			read = string(config)
			return &contract.Preview{}, err
		})
	})
	c, files := m.client(api.RoleUser), weights("x")
	announced := list(files)
	send(t, c, "small", announced, files)
	if _, err := register(t.Context(), c, "small", api.ModelManifest{Architecture: "LlamaForCausalLM", Files: announced}, files); err != nil {
		t.Fatal(err)
	}
	d, err := c.UploadDataset(t.Context(), "a.csv", strings.NewReader("text,label\na,b\n"), 15)
	if err != nil {
		t.Fatal(err)
	}
	for model, want := range map[string]int{"small": http.StatusOK, "none": http.StatusUnprocessableEntity} {
		config := map[string]any{"config": map[string]string{"model": model}}
		if status := m.ask(t, "POST", "/api/v1/datasets/"+d.ID+"/preview", m.tokens[api.RoleUser], config, nil); status != want {
			t.Errorf("%s: status %d", model, status)
		}
	}
	if read != files["config.json"] {
		t.Errorf("the preview read %q", read)
	}
}
