// Package pretrained downloads real base models from a Hugging Face hub for tests.
package pretrained

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/tunemesh/tunemesh/trainer/importer/hub"
)

// SmolLM2 is a small chat model under the Apache license, as `tunemesh model pull` takes it.
const SmolLM2 = "hf:HuggingFaceTB/SmolLM2-135M-Instruct"

var (
	mu      sync.Mutex
	folders = map[string]string{}
)

// Folder returns the folder with a model as it is on the hub. It is downloaded once, into .cache of
// the repository. The test is skipped if the hub cannot be reached, or does not have the model.
func Folder(t testing.TB, source string) string {
	t.Helper()
	mu.Lock()
	defer mu.Unlock()
	if dir := folders[source]; dir != "" {
		return dir
	}
	root, err := Repository()
	if err != nil {
		t.Fatal(err)
	}
	from, err := hub.Parse(source)
	if err != nil {
		t.Fatal(err)
	}
	client, err := hub.New(hub.Config{Endpoint: os.Getenv("HF_ENDPOINT"), Token: os.Getenv("HF_TOKEN"), UserAgent: "tunemesh-test", Tries: 3})
	if err != nil {
		t.Fatal(err)
	}
	got, err := client.Fetch(t.Context(), from, filepath.Join(root, ".cache", "hub"), hub.Hooks{})
	var away *hub.UnavailableError
	if errors.As(err, &away) {
		t.Skipf("the hub cannot be reached, so %s cannot be downloaded: %v", source, err)
	}
	if err != nil {
		t.Fatal(err)
	}
	folders[source] = got.Path
	return got.Path
}

// Repository returns the root of the repository, above the working folder.
func Repository() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
		up := filepath.Dir(dir)
		if up == dir {
			return "", errors.New("no go.mod above the working folder")
		}
		dir = up
	}
}
