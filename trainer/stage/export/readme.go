package export

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/trainer/lm/template"

	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// readme returns the card as a README for Hugging Face: YAML front matter, then text. Format:
// https://huggingface.co/docs/hub/model-cards
func (c Card) readme(tuning, templateName string) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line("---")
	license, licenseName, licenseLink := c.Base.hubLicense()
	line("license: %s", license)
	if licenseName != "" {
		line("license_name: %s", yaml(licenseName))
	}
	if licenseLink != "" {
		line("license_link: %s", yaml(licenseLink))
	}
	if id := c.Base.hubID(); id != "" {
		line("base_model: %s", yaml(id))
		line("base_model_relation: finetune")
	}
	line("library_name: transformers")
	line("pipeline_tag: text-generation")
	line("tags: [tunemesh, %s, %s]", yaml(c.Task), yaml(tuning))
	if m := c.Metrics; m != nil {
		line("model-index:")
		line("  - name: %s", yaml(c.RunID))
		line("    results:")
		line("      - task: {type: text-generation, name: %s}", yaml(c.Task))
		line("        dataset: {type: private, name: %s}", yaml(c.dataName()))
		line("        metrics:")
		for _, k := range m.Comparisons {
			line("          - {type: %s, name: %s, value: %.6g}",
				cmp.Or(hubMetrics[k.Metric], k.Metric), yaml(contract.MetricOf(k.Metric).Title), k.Tuned)
		}
	}
	line("---")
	line("")
	line("# %s", plain(c.RunID))
	line("")
	line("A fine-tuned version of %s for %s, trained with %s on %s.",
		plain(cmp.Or(c.Base.Name, "a base model")), plain(c.Task), tuning, plain(c.dataName()))
	if m := c.Metrics; m != nil {
		line("\n## Evaluation\n")
		if m.Verdict.Text != "" {
			line("%s", plain(m.Verdict.Text))
			line("")
		}
		line("Results on %s:", human.Plural(m.TestSamples, m.Sample()))
		line("")
		for i, row := range m.Table() {
			line("| %s |", strings.Join(row, " | "))
			if i == 0 {
				line("|%s", strings.Repeat("---|", len(row)))
			}
		}
		line("")
		if m.Baseline != "" {
			line("Baseline: %s.", plain(m.Baseline))
		}
		for _, note := range m.Notes {
			line("%s", plain(note))
		}
		line("The differences are 95 %% intervals from a paired bootstrap over the samples. If an interval contains 0, the difference may be due to chance.")
		if g := m.Tuned.Generation; g != nil {
			line("ROUGE is computed as in rouge_score, without stemming (tokenizer: %s). BLEU signature: `%s`.", g.RougeTokenizer, g.BLEUSignature)
		}
	}
	c.forms(line)
	line("\n## Training\n")
	c.training(tuning, line)
	if p := c.Prepared; p != nil {
		line("- samples: %d training, %d validation, %d test", p.Train, p.Validation, p.Test)
		if p.Instruction != "" {
			line("- instruction: %s", plain(p.Instruction))
		}
	}
	if templateName != "" {
		line("- chat template: %s", templateName)
	}
	if d := c.Data; d != nil {
		line("- dataset: %s, %d rows, SHA-256 `%s`", plain(c.dataName()), d.Rows, d.SHA256)
	}
	if p := c.Prepared; p != nil {
		line("- data cleaning: removed %s, redacted %s",
			counts(p.Dropped, "row", "rows"), counts(p.Redacted, "item of personal data", "items of personal data"))
	}
	line("")
	line("The license of the base model (%s) also applies to this model, and so do any rights to the training data.", plain(cmp.Or(c.Base.License, "unknown")))
	return b.String()
}

func (c Card) dataName() string {
	if c.Data == nil {
		return "private data"
	}
	return cmp.Or(c.Data.Name, c.Data.File)
}

// forms lists the exported files and how closely each matches the tuned model.
func (c Card) forms(line func(format string, args ...any)) {
	if len(c.Parity) == 0 {
		return
	}
	line("\n## Files\n")
	line("Each file was loaded after the export, and its predictions were compared with those of the tuned model at %d positions:", c.positions())
	line("")
	line("| file | largest logit difference | mean KL divergence (nats) | same top token | note |")
	line("|---|---|---|---|---|")
	for _, name := range slices.Sorted(maps.Keys(c.Parity)) {
		p := c.Parity[name]
		note := otherBlocks(p)
		if p.Judge != nil {
			note = strings.TrimPrefix(note+fmt.Sprintf("; checked with %s: mean KL divergence %.2g", p.Judge.Program, p.Judge.MeanKL), "; ")
		}
		line("| `%s` | %.3g | %.2g | %.1f %% | %s |", name, p.MaxDelta, p.MeanKL, 100*p.SameTop, note)
	}
	line("")
	line("`model_card.json` lists the SHA-256 of every file.")
	c.use(line)
}

// use describes how to ask the exported model.
func (c Card) use(line func(format string, args ...any)) {
	line("\n## Use\n")
	switch p := c.Prepared; {
	case p == nil || p.Template == "":
		line("The model continues texts. It needs no chat template.")
	case p.Instruction != "":
		line("Write only your text. The chat template in these files adds the instruction of the training:")
		line("")
		line("> %s", plain(p.Instruction))
		if p.Task == "qa" {
			line("")
			line("To ask about a text, write `Context: ` and the text, an empty line, and `Question: ` with the question.")
		}
	default:
		line("Use the chat template in these files, as most programs do by themselves.")
	}
	line("")
	gguf := false
	for _, name := range slices.Sorted(maps.Keys(c.Parity)) {
		switch {
		case name == MergedFolder:
			line("- `%s`: transformers, vLLM and other programs for Hugging Face folders", name)
		case strings.HasSuffix(name, adapterSuffix):
			line("- `%s`: `llama-server -m BASE.gguf --lora %s --chat-template-file %s`, with the base model and the template from the folder `%s`", name, name, template.FileName, tuned.AdapterFolder)
		default:
			gguf = true
		}
	}
	if gguf {
		line("- the other GGUF files: `ollama create NAME -f Modelfile` and `ollama run NAME`, or `llama-server -m FILE.gguf`")
	}
}

func (c Card) positions() int {
	n := 0
	for _, p := range c.Parity {
		n = max(n, p.Positions)
	}
	return n
}

// counts formats a total with its parts: "3 rows (2 duplicate, 1 missing)".
func counts(by map[string]int64, one, many string) string {
	sum := int64(0)
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(by)) {
		if n := by[name]; n > 0 {
			sum += n
			parts = append(parts, fmt.Sprintf("%d %s", n, strings.ReplaceAll(plain(name), "_", " ")))
		}
	}
	if sum == 0 {
		return "no " + many
	}
	return fmt.Sprintf("%s (%s)", human.Many(sum, one, many), strings.Join(parts, ", "))
}

// hubMetrics maps metrics to their types on Hugging Face, where these differ.
var hubMetrics = map[string]string{"macro_f1": "f1", "token_f1": "f1",
	"rouge_1": "rouge", "rouge_2": "rouge", "rouge_l": "rouge", "rouge_lsum": "rouge"}

// yaml quotes a text for YAML, where JSON strings are valid double-quoted strings.
func yaml(s string) string { return string(quote(s)) }

// plain puts a user's text on a single line.
func plain(s string) string { return strings.Join(strings.Fields(s), " ") }
