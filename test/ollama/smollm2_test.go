package ollama_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/test/ollama"
	"github.com/tunemesh/tunemesh/test/pretrained"
	"github.com/tunemesh/tunemesh/trainer/importer"
	"github.com/tunemesh/tunemesh/trainer/inference"
	"github.com/tunemesh/tunemesh/trainer/inference/inferencepb"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
	"github.com/tunemesh/tunemesh/trainer/stage/dataset"
	"github.com/tunemesh/tunemesh/trainer/stage/export"
	"github.com/tunemesh/tunemesh/trainer/stage/preprocessing"
	"github.com/tunemesh/tunemesh/trainer/stage/stagetest"
	"github.com/tunemesh/tunemesh/trainer/stage/training"
	"github.com/tunemesh/tunemesh/trainer/stage/tunedtest"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// easy are tickets that a few steps of training suffice for. With others, the rounding of an export
// could decide between two labels.
var easy = []struct{ text, label string }{
	{"My parcel number %d has not arrived", "delivery"},
	{"I forgot the password of account %d", "login"},
	{"The invoice %d has the wrong amount", "billing"},
}

func easyTickets(n int) []byte {
	var b strings.Builder
	b.WriteString("text,label\n")
	for i := range n {
		fmt.Fprintf(&b, easy[i%len(easy)].text+",%s\n", 100+i, easy[i%len(easy)].label)
	}
	return []byte(b.String())
}

// tunedSmolLM2 trains SmolLM2 to classify tickets and exports it. It returns the input of the export
// and the folder with its output.
func tunedSmolLM2(t *testing.T) (contract.Input, string) {
	t.Helper()
	base := filepath.Join(t.TempDir(), "model")
	if _, err := importer.Import(t.Context(), pretrained.Folder(t, pretrained.SmolLM2), base, importer.Options{}); err != nil {
		t.Fatal(err)
	}
	in := stagetest.Input(t, "dataset", "tickets.csv", easyTickets(240),
		`{"model":"smollm2","task":"classification","training":{"max_steps":25}}`)
	tunedtest.AddTree(t, &in, contract.ModelInputs, "", base)
	for _, s := range []struct {
		run  contract.Stage
		next string
	}{{dataset.Run, "preprocessing"}, {preprocessing.Run, "training"}, {training.Run, "export"}, {export.Run, ""}} {
		in.OutputDir, in.CheckpointDir = t.TempDir(), t.TempDir()
		r, _, err := stagetest.Run(context.Background(), t, s.run, in)
		if err != nil {
			t.Fatalf("%s: %v", in.Stage, err)
		}
		if s.next != "" {
			in = tunedtest.Follow(t, in, r, s.next)
		}
	}
	return in, in.OutputDir
}

// answers returns what `tunemesh chat` and `tunemesh inference` answer to each question.
func answers(t *testing.T, f tuned.Files, questions []string) (out []string) {
	t.Helper()
	precision, err := inference.ChoosePrecision(f, "stored", 1, 8<<30)
	if err != nil {
		t.Fatal(err)
	}
	l, err := inference.Load("smollm2", f, "", precision)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	s := inference.NewServer(l, inference.Limits{})
	defer s.Stop()
	for _, q := range questions {
		var answer strings.Builder
		request := &inferencepb.GenerateRequest{MaxTokens: 12, Messages: []*inferencepb.Message{{Role: "user", Content: q}}}
		if _, err := s.Answer(t.Context(), request, func(piece string) { answer.WriteString(piece) }); err != nil {
			t.Fatal(err)
		}
		out = append(out, answer.String())
	}
	return out
}

// A question gets the same answer everywhere: with the adapter, from the merged model, and from
// Ollama with every GGUF file. Ollama once left out the first <|im_start|> of SmolLM2's prompts.
func TestSmolLM2AnswersAlikeEverywhere(t *testing.T) {
	s := ollama.Start(t)
	in, dir := tunedSmolLM2(t)
	files, err := tuned.Find(in)
	if err != nil {
		t.Fatal(err)
	}
	var questions, want []string
	for _, e := range easy {
		questions, want = append(questions, fmt.Sprintf(e.text, 7)), append(want, e.label)
	}
	if got := answers(t, files, questions); !slices.Equal(got, want) {
		t.Fatalf("with the adapter, the answers are %q, want %q", got, want)
	}
	if got := answers(t, tuned.Files{Base: filepath.Join(dir, export.MergedFolder)}, questions); !slices.Equal(got, want) {
		t.Errorf("the merged model answers %q, want %q", got, want)
	}
	tmpl, err := template.ForUse(filepath.Join(dir, export.MergedFolder), "")
	if err != nil {
		t.Fatal(err)
	}
	modelfile, err := os.ReadFile(filepath.Join(dir, export.ModelfileName))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(modelfile), "\nTEMPLATE")
	for _, kind := range []string{"F16", "Q8_0", "Q4_K_M"} {
		path := filepath.Join(dir, "Modelfile."+kind)
		if err := os.WriteFile(path, []byte("FROM ./job_"+kind+".gguf\nTEMPLATE"+rest), 0o600); err != nil {
			t.Fatal(err)
		}
		name := "smollm2-" + strings.ToLower(kind)
		s.Create(t, name, path)
		for i, q := range questions {
			conversation := []template.Message{{Role: "user", Content: q}}
			prompt, err := tmpl.Prompt(conversation)
			if err != nil {
				t.Fatal(err)
			}
			var rendered, chat, raw answered
			s.Call(t, "/api/chat",
				map[string]any{"model": name, "messages": conversation, "options": options, "_debug_render_only": true}, &rendered)
			s.Call(t, "/api/chat", map[string]any{"model": name, "messages": conversation, "options": options}, &chat)
			s.Call(t, "/api/generate", map[string]any{"model": name, "prompt": prompt, "raw": true, "options": options}, &raw)
			if rendered.Debug.Rendered != prompt || chat.PromptTokens != raw.PromptTokens {
				t.Errorf("%s: the prompt is %q (%d tokens), want %q (%d tokens)",
					kind, rendered.Debug.Rendered, chat.PromptTokens, prompt, raw.PromptTokens)
			}
			if chat.Message.Content != want[i] {
				t.Errorf("%s answers %q to %q, want %q", kind, chat.Message.Content, q, want[i])
			}
		}
	}
}
