package ollama_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/controlplane/wording"
	"github.com/tunemesh/tunemesh/internal/assistant"
	"github.com/tunemesh/tunemesh/test/ollama"
	"github.com/tunemesh/tunemesh/test/pretrained"
)

// TestSmallModelsWordTheFindings measures how many findings a small model words without making anything
// up, and how long it takes. TUNEMESH_WORDING names other models of a hub, separated by spaces.
func TestSmallModelsWordTheFindings(t *testing.T) {
	models := strings.Fields(os.Getenv("TUNEMESH_WORDING"))
	if len(models) == 0 {
		models = []string{"hf:HuggingFaceTB/SmolLM2-360M-Instruct"}
	}
	text, err := os.ReadFile("../assistant/logs.txt")
	if err != nil {
		t.Fatal(err)
	}
	s := ollama.Start(t)
	for _, source := range models {
		file := filepath.Join(t.TempDir(), "Modelfile")
		if err := os.WriteFile(file, []byte("FROM "+pretrained.Folder(t, source)+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		s.Create(t, "small", file)
		w, err := wording.New(wording.Config{URL: s.URL(), Model: "small", Timeout: 2 * time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		var causes []string
		var good int
		var took time.Duration
		for _, section := range strings.Split(string(text), "\n=== ")[1:] {
			cause, log, _ := strings.Cut(section, " ")
			if slices.Contains(causes, cause) || len(causes) == 15 {
				continue
			}
			causes = append(causes, cause)
			began := time.Now()
			answer := w.Word(assistant.Diagnose(assistant.Lines(log), nil, assistant.Settings{BatchSize: 8})[:1])
			ok, err := answer.Follow(t.Context(), func(string) error { return nil })
			if err != nil {
				t.Fatal(err)
			}
			took += time.Since(began)
			said, _ := answer.Text()
			t.Logf("%s %v: %s", cause, ok, said)
			if ok {
				good++
			}
		}
		w.Close()
		t.Logf("%s worded %d of %d findings, in %.1f s each", source, good, len(causes), took.Seconds()/float64(len(causes)))
		if good*2 < len(causes) {
			t.Errorf("%s is of little use", source)
		}
	}
}
