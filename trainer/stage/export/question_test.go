package export_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	gotemplate "text/template"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/stage/dataset"
	"github.com/tunemesh/tunemesh/trainer/stage/export"
	"github.com/tunemesh/tunemesh/trainer/stage/preprocessing"
	"github.com/tunemesh/tunemesh/trainer/stage/stagetest"
	"github.com/tunemesh/tunemesh/trainer/stage/tunedtest"
)

// beginning changes how the prompts of the model in dir begin.
type beginning struct {
	name, template string // source of the chat template
	bos            string
	adds           bool // the tokenizer adds bos to every text
}

func (b beginning) write(t *testing.T, dir string) {
	t.Helper()
	change := func(name string, values map[string]any) {
		path := filepath.Join(dir, name)
		var object map[string]any
		data, err := os.ReadFile(path)
		if err == nil {
			err = json.Unmarshal(data, &object)
		}
		for key, v := range values {
			object[key] = v
		}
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
	change("tokenizer_config.json", map[string]any{"bos_token": b.bos, "chat_template": b.template})
	if b.adds {
		tok, err := tokenizer.Load(dir)
		if err != nil {
			t.Fatal(err)
		}
		id, _ := tok.TokenID(b.bos)
		change("tokenizer.json", map[string]any{"post_processor": map[string]any{
			"type": "TemplateProcessing",
			"single": []any{map[string]any{"SpecialToken": map[string]any{"id": b.bos, "type_id": 0}},
				map[string]any{"Sequence": map[string]any{"id": "A", "type_id": 0}}},
			"pair": []any{map[string]any{"Sequence": map[string]any{"id": "A", "type_id": 0}},
				map[string]any{"Sequence": map[string]any{"id": "B", "type_id": 1}}},
			"special_tokens": map[string]any{b.bos: map[string]any{"id": b.bos, "ids": []int32{id}, "tokens": []string{b.bos}}},
		}})
	}
}

// A prompt has the same first token in training, in Ollama and in transformers, whether the
// template writes it, the tokenizer adds it, or both. SmolLM2's bos token is the first
// <|im_start|> of its template, and once was missing in Ollama.
func TestThePromptBeginsEverywhereAsInTraining(t *testing.T) {
	smollm2, err := os.ReadFile("../../lm/template/testdata/jinja/smollm2.jinja")
	if err != nil {
		t.Fatal(err)
	}
	const turns = `{% for m in messages %}<|im_start|>{{ m.role }}:{{ m.content }}<|im_end|>{% endfor %}{% if add_generation_prompt %}<|im_start|>assistant:{% endif %}`
	for _, b := range []beginning{
		{"the template writes it", string(smollm2), "<|im_start|>", false},
		{"the tokenizer adds it", turns, "<|endoftext|>", true},
		{"both", "{{ bos_token }}" + turns, "<|endoftext|>", true},
		{"there is none", turns, "<|endoftext|>", false},
	} {
		t.Run(b.name, func(t *testing.T) {
			in := stagetest.Input(t, "dataset", "tickets.csv", tunedtest.Tickets(60), `{"model":"tiny","export":{"gguf":["q8_0"]}}`)
			base := t.TempDir()
			tunedtest.WriteModel(t, base, append(tunedtest.Tickets(60), strings.Repeat(b.template+"\n", 9)...), weights.F32)
			b.write(t, base)
			tunedtest.AddTree(t, &in, contract.ModelInputs, "", base)
			for _, s := range []struct {
				run  contract.Stage
				next string
			}{{dataset.Run, "preprocessing"}, {preprocessing.Run, "export"}} {
				r, _, err := stagetest.Run(t.Context(), t, s.run, in)
				if err != nil {
					t.Fatal(err)
				}
				in = tunedtest.Follow(t, in, r, s.next)
			}
			tunedtest.AddAdapter(t, &in, 0.1, nil)
			run(t, &in)

			tok, err := tokenizer.Load(base)
			if err != nil {
				t.Fatal(err)
			}
			trained, err := template.ForModel(base)
			if err != nil {
				t.Fatal(err)
			}
			prompt, err := trained.Prompt(template.Classification("my box", tunedtest.Labels, ""))
			if err != nil {
				t.Fatal(err)
			}
			want, _ := template.Tokens(tok, []template.Segment{{Text: prompt}})

			asked, err := template.ForUse(filepath.Join(in.OutputDir, "merged"), "")
			if err != nil {
				t.Fatal(err)
			}
			question := []template.Message{{Role: "user", Content: "my box"}}
			text, err := asked.Prompt(question)
			if got := tok.Encode(text, false); err != nil || !slices.Equal(got, want) {
				t.Errorf("transformers: %v, %q, want %q", err, text, tok.Decode(want, false))
			}

			modelfile, err := os.ReadFile(filepath.Join(in.OutputDir, export.ModelfileName))
			if err != nil {
				t.Fatal(err)
			}
			_, rest, _ := strings.Cut(string(modelfile), `TEMPLATE """`)
			source, _, _ := strings.Cut(rest, `"""`)
			var ollama strings.Builder
			if err := gotemplate.Must(gotemplate.New("").Parse(source)).Execute(&ollama, map[string]any{"Messages": question}); err != nil {
				t.Fatal(err)
			}
			if got := tok.Encode(ollama.String(), true); !slices.Equal(got, want) {
				t.Errorf("Ollama: %q, want %q", tok.Decode(got, false), tok.Decode(want, false))
			}
		})
	}
}
