package pretrain

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
)

// writeModel writes the model's folder in Hugging Face layout, except for the
// tokenizer, which is already there.
func writeModel(c Config, m *model.Model, r Report) error {
	var infos []weights.TensorInfo
	for _, t := range c.Shape.Tensors() {
		infos = append(infos, weights.TensorInfo{Name: t.Name, DType: weights.BF16, Shape: t.Shape})
	}
	err := weights.WriteFloats(filepath.Join(c.Dir, weights.SingleName), infos, func(name string) ([]float32, error) {
		_, values, err := m.MergedTensor(name)
		return values, err
	})
	if err != nil {
		return err
	}
	chatml, err := template.ByName("chatml", "<|im_end|>")
	if err != nil {
		return err
	}
	for name, document := range map[string]any{
		"config.json": c.Shape,
		"tokenizer_config.json": map[string]any{
			"tokenizer_class": "PreTrainedTokenizerFast", "model_max_length": c.Shape.MaxPositions,
			"bos_token": "<|endoftext|>", "eos_token": "<|im_end|>", "pad_token": "<|endoftext|>",
			"add_bos_token": false, "clean_up_tokenization_spaces": false, "chat_template": chatml.Jinja(),
		},
		"special_tokens_map.json": map[string]any{"bos_token": "<|endoftext|>", "eos_token": "<|im_end|>", "pad_token": "<|endoftext|>"},
		"generation_config.json":  map[string]any{"bos_token_id": c.Shape.BOSTokenID, "eos_token_id": c.Shape.EOSTokenIDs, "do_sample": false},
	} {
		if err := writeJSON(filepath.Join(c.Dir, name), document); err != nil {
			return err
		}
	}
	if err := os.WriteFile(filepath.Join(c.Dir, "README.md"), []byte(card(c, r)), 0o644); err != nil {
		return fmt.Errorf("pretrain: %w", err)
	}
	return nil
}

// card returns the model card in the format of the Hugging Face hub.
func card(c Config, r Report) string {
	return fmt.Sprintf(`---
license: apache-2.0
language: [en]
library_name: transformers
pipeline_tag: text-generation
---

# %s

A small language model with the Llama architecture: %.1f million parameters, %d layers, hidden size %d, a context of %d tokens and a byte-level BPE vocabulary of %d tokens. Tunemesh's own trainer trained it from scratch on a CPU. It exists to demonstrate and test a complete fine-tuning run in two minutes on a laptop.

**Use it only for narrow tasks.** After fine-tuning it can, for example, sort short texts into classes. Untuned, it writes fragments that look like English. For anything else, choose a larger model. It was pretrained on rows of 128 tokens and gets worse on longer texts.

## Training data

It was trained on %.1f million tokens, in several passes over:

- the text of the documentation comments in %s's standard library (BSD-3-Clause, the Go Authors);
- lines of synthetic support tickets without labels, from the generator in examples/tickets;
- generated ChatML chats about these texts: repeat the text, continue it, find a word.

The training data contains neither labels nor questions from the demo.

## Evaluation

Loss on the held-out test set: %.3f nats per token (perplexity %.1f). Loss of the last training batch: %.3f.

## How to reproduce it

`+"`make base-model`"+
		` runs the recipe in tools/pretrain: AdamW, peak learning rate %g, %d steps of %d x %d tokens, seed %d. The same Go release on the same kind of processor gives the same bytes.
`, c.Name, float64(r.Parameters)/1e6, c.Shape.NumLayers, c.Shape.HiddenSize, c.Shape.MaxPositions, c.Shape.VocabSize,
		float64(r.Tokens)/1e6, runtime.Version(), r.HeldOutLoss, r.HeldOutPerplexity, r.Loss,
		c.PeakRate, c.Steps, c.RowsPerStep, c.RowTokens, c.Seed)
}
