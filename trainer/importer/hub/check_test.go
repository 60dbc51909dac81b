package hub_test

import (
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/trainer/importer/hub"
)

// fetchChecked downloads source with Hooks.Check.
func (s *server) fetchChecked(dir, source string, check func(path string, weights int64) error) (hub.Fetched, error) {
	s.t.Helper()
	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	c := client(s.t, hub.Config{Endpoint: s.URL, Client: &http.Client{Transport: transport}})
	src, err := hub.Parse(source)
	if err != nil {
		s.t.Fatal(err)
	}
	return c.Fetch(context.Background(), src, dir, hub.Hooks{Check: check})
}

var errRefused = errors.New("no such architecture")

// Check is called before the weights are downloaded. If it refuses the model, the download is
// deleted.
func TestAModelIsCheckedBeforeItsWeightsAreDownloaded(t *testing.T) {
	for _, sharded := range []bool{false, true} {
		s, dir := newServer(t), t.TempDir()
		if sharded {
			s.files["model-1.safetensors"] = s.files["model.safetensors"]
			delete(s.files, "model.safetensors")
			s.files["model.safetensors.index.json"] = []byte(`{"weight_map":{"x":"model-1.safetensors"}}`)
		}
		downloaded := func() (names []string) {
			entries, err := os.ReadDir(filepath.Join(dir, "org--model", head))
			if err != nil {
				t.Error(err)
			}
			for _, e := range entries {
				names = append(names, e.Name())
			}
			return names
		}
		_, err := s.fetchChecked(dir, "hf:org/model", func(path string, weights int64) error {
			names := downloaded()
			if path != filepath.Join(dir, "org--model", head) || !slices.Contains(names, "config.json") ||
				!slices.Contains(names, "tokenizer.json") || slices.Contains(names, "model.safetensors.index.json") != sharded || weights != 300_000 {
				t.Errorf("checked %s with %q, %d bytes missing", path, names, weights)
			}
			return errRefused
		})
		if !errors.Is(err, errRefused) || !strings.Contains(err.Error(), "fetch hf:org/model@main: no such architecture") {
			t.Errorf("%v", err)
		}
		for _, r := range s.requests {
			if strings.HasPrefix(r, "GET ") && strings.HasSuffix(r, ".safetensors") {
				t.Errorf("downloaded the weights of a refused model: %s", r)
			}
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
			t.Errorf("left behind: %v, %v", left, err)
		}
		if _, err := s.fetchChecked(dir, "hf:org/model", func(string, int64) error { return nil }); err != nil {
			t.Error(err)
		}
	}
}

// Check gets the first MiB of a GGUF file.
func TestAGGUFFileIsCheckedAfterItsFirstMiB(t *testing.T) {
	const mib = 1 << 20
	for _, ranges := range []bool{true, false} {
		s, dir := newServer(t), t.TempDir()
		big := make([]byte, 3*mib)
		copy(big, "GGUF and more")
		s.files["m.gguf"] = big
		s.intercept = func(w http.ResponseWriter, r *http.Request, _ int) bool {
			if ranges || !strings.HasSuffix(r.URL.Path, "/m.gguf") {
				return false
			}
			_, _ = w.Write(big)
			return true
		}
		_, err := s.fetchChecked(dir, "hf:org/model/m.gguf", func(path string, weights int64) error {
			data, err := os.ReadFile(path)
			if err != nil || len(data) != mib || !strings.HasPrefix(string(data), "GGUF") || ranges && weights != 2*mib {
				t.Errorf("checked %d bytes, %d missing, %v", len(data), weights, err)
			}
			return errRefused
		})
		if !errors.Is(err, errRefused) {
			t.Errorf("%v", err)
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
			t.Errorf("left behind: %v, %v", left, err)
		}
		got, err := s.fetchChecked(dir, "hf:org/model/m.gguf", func(string, int64) error { return nil })
		if err != nil {
			t.Fatal(err)
		}
		if data, err := os.ReadFile(got.Path); err != nil || len(data) != len(big) {
			t.Errorf("%d bytes, %v", len(data), err)
		}
		if ranges && !slices.Contains(s.requests, "GET /org/model/resolve/"+head+"/m.gguf bytes=0-1048575") {
			t.Errorf("%q", s.requests)
		}
	}
}

func TestNoEmptyFolderIsLeftBehind(t *testing.T) {
	s, dir := newServer(t), t.TempDir()
	delete(s.files, "config.json")
	if _, _, err := s.fetch(dir, "hf:org/model", ""); err == nil {
		t.Error("downloaded a model without config.json")
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
