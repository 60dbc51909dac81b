package export

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
)

// ModelfileName is the name of the Modelfile, which is in the same folder as the GGUF files.
const ModelfileName = "Modelfile"

// keepsTop is the fraction of positions with an unchanged top token that a GGUF file needs for
// the Modelfile.
const keepsTop = 0.95

// modelfile writes the Modelfile for `ollama create`, with the smallest GGUF file that is accurate
// enough, the chat template, the stop tokens and the context length. Format:
// github.com/ollama/ollama, docs/modelfile.md. There is none for the adapter alone: Ollama no longer
// supports adapters (since 0.40 at the latest).
func (e *exporter) modelfile(p *reference) error {
	from := e.bestGGUF()
	if from == "" {
		return nil
	}
	lines, err := e.instructions(p)
	if err != nil {
		return err
	}
	text := "# ollama create " + strings.ToLower(e.in.RunID) + " -f " + ModelfileName + "\nFROM ./" + from + "\n" + lines
	if err := os.WriteFile(filepath.Join(e.in.OutputDir, ModelfileName), []byte(text), 0o644); err != nil {
		return fmt.Errorf("export: %w", err)
	}
	e.artifacts[ModelfileName] = contract.Artifact{Path: ModelfileName, Place: contract.PlaceGGUF}
	return nil
}

// bestGGUF returns the smallest file that keeps enough top tokens, or the one that keeps the
// most if none does.
func (e *exporter) bestGGUF() string {
	best, kept := "", -1.0
	for _, format := range []string{"q4_k_m", "q8_0", "f16", "bf16", "f32"} {
		name := e.ggufName(format)
		drift, ok := e.card.Parity[name]
		if !ok {
			continue
		}
		if drift.SameTop >= keepsTop {
			return name
		}
		if drift.SameTop > kept {
			best, kept = name, drift.SameTop
		}
	}
	return best
}

// instructions returns the lines after FROM. It checks that Ollama makes the same prompts with them
// as the training.
func (e *exporter) instructions(p *reference) (string, error) {
	var b strings.Builder
	text, system := e.asking.Ollama("{{ .Prompt }}"), e.asking.System // models that continue texts
	if e.template != nil {
		text = e.asking.Ollama(e.template.Ollama(p.bos()))
	}
	if text == "" || strings.Contains(text+system, `"""`) {
		b.WriteString("# Ollama uses the chat template in the GGUF file, because it cannot be written here.\n")
	} else {
		if err := p.askOllama(text, system); err != nil {
			return "", err
		}
		fmt.Fprintf(&b, "TEMPLATE \"\"\"%s\"\"\"\n", text)
		if system != "" {
			fmt.Fprintf(&b, "SYSTEM \"\"\"%s\"\"\"\n", system)
		}
	}
	for _, stop := range p.stops {
		fmt.Fprintf(&b, "PARAMETER stop %q\n", stop)
	}
	fmt.Fprintf(&b, "PARAMETER num_ctx %d\n", e.context())
	// Ollama's default penalizes words from the prompt, such as the labels.
	b.WriteString("PARAMETER repeat_penalty 1\n")
	if e.card.Task == "classification" || e.card.Task == "extraction" {
		b.WriteString("PARAMETER temperature 0\n")
	}
	return b.String(), nil
}

// context returns the context length for Ollama: enough for the longest training sample and an
// answer, but no more than the model supports.
func (e *exporter) context() int {
	n := 4096
	if s := e.card.Prepared; s != nil {
		n = max(n, 2*s.MaxTokens)
	}
	return min(n, e.shape.MaxPositions)
}

// stopTexts returns the texts that end an answer: those of the template, or the model's end token.
func stopTexts(t *template.Template, eos string) []string {
	if t != nil {
		return t.Stop()
	}
	if eos != "" {
		return []string{eos}
	}
	return nil
}
