package ollama_test

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/test/ollama"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/stage/dataset"
	"github.com/tunemesh/tunemesh/trainer/stage/export"
	"github.com/tunemesh/tunemesh/trainer/stage/preprocessing"
	"github.com/tunemesh/tunemesh/trainer/stage/stagetest"
	"github.com/tunemesh/tunemesh/trainer/stage/tunedtest"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// shown is the answer of /api/show.
type shown struct {
	Template, System, Parameters string
	Details                      struct {
		Family       string
		Quantization string `json:"quantization_level"`
	}
	Info map[string]any `json:"model_info"`
}

// answered is the answer of /api/chat and /api/generate.
type answered struct {
	Response     string
	Message      struct{ Content string }
	PromptTokens int `json:"prompt_eval_count"`
	Debug        struct {
		Rendered string `json:"rendered_template"`
	} `json:"_debug_info"`
}

var options = map[string]any{"temperature": 0, "seed": 1, "num_predict": 12}

// exported exports a tiny model that begins like SmolLM2: the first <|im_start|> of the chat template
// is its bos token, which the tokenizer does not add.
func exported(t *testing.T, config string) (contract.Input, *template.Template) {
	t.Helper()
	source, err := os.ReadFile("../../trainer/lm/template/testdata/jinja/smollm2.jinja")
	if err != nil {
		t.Fatal(err)
	}
	rows := tunedtest.Tickets(60)
	base := t.TempDir()
	tunedtest.WriteModel(t, base, append(rows, strings.Repeat(string(source)+"\n", 9)...), weights.F32)
	change(t, filepath.Join(base, "tokenizer_config.json"), map[string]any{"bos_token": "<|im_start|>", "chat_template": string(source)})
	change(t, filepath.Join(base, "config.json"), map[string]any{"bos_token_id": 1, "max_position_embeddings": 400})

	in := stagetest.Input(t, "dataset", "tickets.csv", rows, config)
	tunedtest.AddTree(t, &in, contract.ModelInputs, "", base)
	for _, s := range []struct {
		run  contract.Stage
		next string
	}{{dataset.Run, "preprocessing"}, {preprocessing.Run, "export"}} {
		r, _, err := stagetest.Run(context.Background(), t, s.run, in)
		if err != nil {
			t.Fatal(err)
		}
		in = tunedtest.Follow(t, in, r, s.next)
	}
	tunedtest.AddAdapter(t, &in, 0.3, nil)
	in.OutputDir = t.TempDir()
	if _, _, err := stagetest.Run(context.Background(), t, export.Run, in); err != nil {
		t.Fatal(err)
	}
	tmpl, err := template.ForUse(filepath.Join(in.OutputDir, export.MergedFolder), "")
	if err != nil {
		t.Fatal(err)
	}
	return in, tmpl
}

// change sets values in a JSON file.
func change(t *testing.T, path string, values map[string]any) {
	t.Helper()
	var object map[string]any
	data, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(data, &object)
	}
	maps.Copy(object, values)
	if err == nil {
		data, err = json.Marshal(object)
	}
	if err == nil {
		err = os.WriteFile(path, data, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// greedy returns the start of our engine's answer to a prompt, up to the first token that rounding
// could change: one that is hardly more likely than the next, or that is not valid text by itself.
// tokens is its length.
func greedy(t *testing.T, in contract.Input, prompt string, stop []string) (text string, tokens int) {
	t.Helper()
	files, err := tuned.Find(in)
	if err != nil {
		t.Fatal(err)
	}
	m, err := files.OpenTuned()
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	tok, _, err := tuned.Tokenizer(files.Base)
	if err != nil {
		t.Fatal(err)
	}
	s := m.NewSession()
	next := tok.Encode(prompt, false)
	var out []int32
	for range options["num_predict"].(int) {
		logits, err := s.Append(next)
		if err != nil {
			t.Fatal(err)
		}
		best, second := 0, -1
		for i, v := range logits {
			switch {
			case v > logits[best]:
				best, second = i, best
			case i != best && (second < 0 || v > logits[second]):
				second = i
			}
		}
		piece := tok.Decode([]int32{int32(best)}, false)
		if logits[best]-logits[second] < 0.1 || !utf8.ValidString(piece) ||
			strings.ContainsRune(piece, utf8.RuneError) || slices.Contains(stop, piece) {
			break
		}
		out = append(out, int32(best))
		next = out[len(out)-1:]
	}
	return tok.Decode(out, false), len(out)
}

// Ollama must accept every GGUF file with our Modelfile, write the prompts the model was trained on,
// and answer as our engine does.
func TestOllamaAcceptsOurExports(t *testing.T) {
	s := ollama.Start(t)
	in, tmpl := exported(t, `{"model":"tiny","task":"classification"}`)
	modelfile, err := os.ReadFile(filepath.Join(in.OutputDir, export.ModelfileName))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, ok := strings.Cut(string(modelfile), "\nTEMPLATE")
	if !ok || !strings.Contains(string(modelfile), "\nFROM ./job_") {
		t.Fatalf("Modelfile:\n%s", modelfile)
	}
	write := func(name, text string) string {
		path := filepath.Join(in.OutputDir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	models := map[string]string{"ours": filepath.Join(in.OutputDir, export.ModelfileName)}
	for _, kind := range []string{"F16", "Q8_0", "Q4_K_M"} {
		models[strings.ToLower(kind)] = write("Modelfile."+kind, "FROM ./job_"+kind+".gguf\nTEMPLATE"+rest)
	}
	for name, path := range models {
		t.Run(name, func(t *testing.T) {
			s.Create(t, name, path)
			var show shown
			s.Call(t, "/api/show", map[string]any{"model": name}, &show)
			if !strings.Contains(string(modelfile), show.Template) || show.Template == "" || !strings.Contains(show.Parameters, `"<|im_end|>"`) ||
				!strings.Contains(show.Parameters, "num_ctx") || show.Details.Family != "llama" {
				t.Errorf("shown: %+v", show)
			}
			exact := name == "f16" || name == "ours"
			compared := 0
			for _, conversation := range [][]template.Message{
				{{Role: "user", Content: "ticket 7 about the box and the invoice"}},
				{{Role: "user", Content: "ticket 12 about the courier"}}, {{Role: "user", Content: "code"}}, {{Role: "user", Content: "a day 9"}},
				{{Role: "system", Content: "Answer in one word."}, {Role: "user", Content: "Größe\n\n  xl?"}},
				{{Role: "user", Content: "a"}, {Role: "assistant", Content: "billing"}, {Role: "user", Content: "password of a day 3"}},
			} {
				compared += compareChat(t, s, in, name, conversation, tmpl, exact)
			}
			if exact && compared < 4 {
				t.Errorf("only %d tokens could be compared", compared)
			}
			t.Logf("%d tokens compared with our engine's", compared)
		})
	}
}

func compareChat(t *testing.T, s *ollama.Server, in contract.Input, name string,
	conversation []template.Message, tmpl *template.Template, exact bool) int {
	t.Helper()
	prompt, err := tmpl.Prompt(conversation)
	if err != nil {
		t.Fatal(err)
	}
	var rendered, chat, raw answered
	s.Call(t, "/api/chat", map[string]any{"model": name, "messages": conversation, "options": options, "_debug_render_only": true}, &rendered)
	if rendered.Debug.Rendered != prompt {
		t.Errorf("%s uses the prompt %q, but the model was trained with %q", name, rendered.Debug.Rendered, prompt)
	}
	s.Call(t, "/api/chat", map[string]any{"model": name, "messages": conversation, "options": options}, &chat)
	s.Call(t, "/api/generate", map[string]any{"model": name, "prompt": prompt, "raw": true, "options": options}, &raw)
	if chat.Message.Content != raw.Response || chat.PromptTokens != raw.PromptTokens {
		t.Errorf("%s answers %q to the conversation (%d tokens) and %q to our prompt (%d tokens)",
			name, chat.Message.Content, chat.PromptTokens, raw.Response, raw.PromptTokens)
	}
	// A quantized model may choose another word if two are almost equally likely.
	want, n := greedy(t, in, prompt, tmpl.Stop())
	if !exact {
		return 0
	}
	if !strings.HasPrefix(strings.TrimSpace(chat.Message.Content), strings.TrimSpace(want)) {
		t.Errorf("%s answers %q, our engine answers %q", name, chat.Message.Content, want)
	}
	return n
}
