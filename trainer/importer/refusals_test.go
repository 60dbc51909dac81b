package importer_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tunemesh/tunemesh/trainer/importer"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
)

const lfsPointer = "version https://git-lfs.github.com/spec/v1\noid sha256:4d7a214614ab2935c943f9e0ff69d22eadbb8f32b1258daaa5e2ca24d17e2393\nsize 12345\n"

// broken is a folder with a fault, and the problem and hint that the error must contain.
type broken struct {
	problem, hint string
	damage        func(s *source)
	// early means that Check finds the fault too, without the weights.
	early bool
}

func brokenFolders() map[string]broken {
	rewrite := func(name, old, with string) func(*source) {
		return func(s *source) {
			raw, err := os.ReadFile(filepath.Join(s.dir, name))
			if err != nil || !bytes.Contains(raw, []byte(old)) {
				s.t.Fatalf("%s has no %s, %v", name, old, err)
			}
			s.write(name, bytes.ReplaceAll(raw, []byte(old), []byte(with)))
		}
	}
	only := func(keep ...string) func(*source) {
		return func(s *source) {
			entries, err := os.ReadDir(s.dir)
			if err != nil {
				s.t.Fatal(err)
			}
			for _, e := range entries {
				_ = os.Remove(filepath.Join(s.dir, e.Name()))
			}
			for _, k := range keep {
				s.write(k, []byte("{}"))
			}
		}
	}
	return map[string]broken{
		"another architecture": {"unsupported architectures [Phi3ForCausalLM] in config.json",
			"choose a model with one of LlamaForCausalLM, MistralForCausalLM",
			rewrite("config.json", "LlamaForCausalLM", "Phi3ForCausalLM"), true},
		"unsupported setting": {"config.json uses attention_bias, which is not supported for LlamaForCausalLM", "choose another model",
			rewrite("config.json", `"bos_token_id"`, `"attention_bias":true,"bos_token_id"`), true},
		"quantized": {"quantization_config", "choose the original model with unquantized weights, or a GGUF file of it",
			rewrite("config.json", `"bos_token_id"`, `"quantization_config":{"quant_method":"gptq"},"bos_token_id"`), true},
		"quantized by MLX": {"config.json uses quantization, which", "choose the original model with unquantized weights",
			rewrite("config.json", `"bos_token_id"`, `"quantization":{"bits":4},"bos_token_id"`), true},
		"string instead of number": {"config.json: line 1: hidden_size is a string, want an integer", "correct the file or fetch it again",
			rewrite("config.json", `"hidden_size":64`, `"hidden_size":"64"`), true},
		"invalid JSON": {"config.json: line 1: invalid JSON",
			"correct the file or fetch it again", func(s *source) { s.write("config.json", []byte("<html>")) }, true},
		"config is a pointer": {"config.json: this is a Git LFS pointer",
			"git lfs pull", func(s *source) { s.write("config.json", []byte(lfsPointer)) }, true},
		"tokenizer is a pointer": {"tokenizer.json: this is a Git LFS pointer", "git lfs pull", func(s *source) {
			s.write("tokenizer.json", []byte(lfsPointer))
		}, true},
		"WordPiece": {`tokenizer.json: tokenizer: model "WordPiece" is not supported`,
			"choose another model", rewrite("tokenizer.json", `"type":"BPE"`, `"type":"WordPiece"`), true},
		"invalid tokenizer JSON": {"tokenizer.json: tokenizer: line 1: invalid JSON",
			"correct the file or fetch it again", func(s *source) { s.write("tokenizer.json", []byte("{]")) }, true},
		"no tokenizer": {"neither tokenizer.json nor tokenizer.model", "fetch or copy the tokenizer too", func(s *source) {
			_ = os.Remove(filepath.Join(s.dir, "tokenizer.json"))
		}, true},
		"tokenizer of another model": {"the model's embedding has only 20 rows", "fetch or copy both from the same place", func(s *source) {
			s.config["vocab_size"] = 20
			s.writeJSON("config.json", s.config)
		}, true},
		"adapter of a hub model": {"is a PEFT adapter, not a whole model", "tunemesh model pull hf:org/base", func(s *source) {
			only("adapter_model.safetensors")(s)
			s.write("adapter_config.json", []byte(`{"base_model_name_or_path":"org/base"}`))
		}, true},
		"adapter of a local model": {"is a PEFT adapter, not a whole model", "import its base model ./base and tune that", func(s *source) {
			only("adapter_model.safetensors")(s)
			s.write("adapter_config.json", []byte(`{"base_model_name_or_path":"./base"}`))
		}, true},
		"only a GGUF file": {"no config.json, but m.gguf", "give that file instead of the folder", only("m.gguf", "README.md"), true},
		"no model": {"no config.json, so it is not a Hugging Face model",
			"give the folder that contains this file", only("README.md"), true},
		"parent folder": {"no config.json, but its subfolder snapshots/abc has one", "give that folder", func(s *source) {
			only()(s)
			if err := os.MkdirAll(filepath.Join(s.dir, "snapshots", "abc"), 0o755); err != nil {
				s.t.Fatal(err)
			}
			s.write("snapshots/abc/config.json", []byte("{}"))
		}, true},
		"a shard is missing": {"weights: model-00002-of-00002.safetensors is missing, but model.safetensors.index.json lists it", "fetch or copy that file too", func(s *source) {
			shards(s)
			_ = os.Remove(filepath.Join(s.dir, "model-00002-of-00002.safetensors"))
		}, false},
		"no index": {"2 files with weights (model-00001-of-00002.safetensors, ...), but not their index model.safetensors.index.json", "fetch or copy it too", func(s *source) {
			shards(s)
			_ = os.Remove(filepath.Join(s.dir, weights.IndexName))
		}, false},
		"wrong file name": {"the folder has weights.safetensors, but neither model.safetensors", "rename it to the first", func(s *source) {
			if err := os.Rename(filepath.Join(s.dir, weights.SingleName), filepath.Join(s.dir, "weights.safetensors")); err != nil {
				s.t.Fatal(err)
			}
		}, false},
		"no weights": {"neither model.safetensors nor model.safetensors.index.json",
			"fetch or copy the weights too", func(s *source) { _ = os.Remove(filepath.Join(s.dir, weights.SingleName)) }, false},
		"weights are a pointer": {"weights: model.safetensors: this is a Git LFS pointer, not the file itself",
			"git lfs pull", func(s *source) { s.write(weights.SingleName, []byte(lfsPointer)) }, false},
		"weights are cut off": {"weights: model.safetensors: tensor", "the file is damaged or incomplete: fetch or copy it again",
			func(s *source) { _ = os.Truncate(filepath.Join(s.dir, weights.SingleName), 9000) }, false},
		"missing tensor in the index": {"tensor model.norm.weight is missing", "fetch the model again, or choose another one", func(s *source) {
			shards(s)
			rewrite(weights.IndexName, "model.norm.weight", "lm_head.weight")(s)
		}, true},
		"unexpected tensor in the index": {"unexpected tensor model.layers.0.self_attn.q_proj.bias for LlamaForCausalLM",
			"choose another one", func(s *source) {
				shards(s)
				rewrite(weights.IndexName, `{"weight_map":{`, `{"weight_map":{"model.layers.0.self_attn.q_proj.bias":"model-00001-of-00002.safetensors",`)(s)
			}, true},
	}
}

func shards(s *source) {
	_ = os.Remove(filepath.Join(s.dir, weights.SingleName))
	s.saveShards(s.tensors(weights.BF16))
}

// Every refusal names the problem, the file and what to do, without the paths of temporary
// folders. Check finds every fault that does not need the weights.
func TestRefusalsNameTheProblemTheFileAndAHint(t *testing.T) {
	for label, c := range brokenFolders() {
		s := newSource(t, "smollm", nil)
		s.save(s.tensors(weights.BF16))
		c.damage(s)
		out := filepath.Join(t.TempDir(), "out")
		_, imported := importer.Import(context.Background(), s.dir, out, importer.Options{Name: "hf:org/name"})
		errs := map[string]error{"Import": imported}
		if c.early {
			errs["Check"] = importer.Check(s.dir, 0)
		} else if err := importer.Check(s.dir, 0); err != nil {
			t.Errorf("%s: Check: %v", label, err)
		}
		for call, err := range errs {
			if err == nil {
				t.Errorf("%s: %s accepts the folder", label, call)
				continue
			}
			text := err.Error()
			for _, want := range []string{c.problem, c.hint} {
				if !strings.Contains(text, want) {
					t.Errorf("%s: %s: %v, want %q", label, call, err, want)
				}
			}
			if strings.Contains(text, s.dir) || strings.Contains(text, out) ||
				strings.Contains(text, "Go ") || strings.Contains(text, "peft for this") {
				t.Errorf("%s: %s: %v", label, call, err)
			}
			if call == "Import" && !strings.HasPrefix(text, "import hf:org/name: ") {
				t.Errorf("%s: %v", label, err)
			}
		}
	}
}

// All supported formats need at least two bytes per parameter.
func TestQuantizedWeightsAreRecognizedByTheirSize(t *testing.T) {
	s := newSource(t, "smollm", nil)
	s.save(s.tensors(weights.BF16))
	var bytes int64
	for _, w := range s.tensors(weights.BF16) {
		bytes += int64(len(w.Data))
	}
	if err := importer.Check(s.dir, bytes); err != nil {
		t.Errorf("%v", err)
	}
	var unsupported *importer.UnsupportedError
	if err := importer.Check(s.dir, bytes-1); !errors.As(err, &unsupported) || !strings.Contains(err.Error(), "choose the original model") {
		t.Errorf("%v", err)
	}
}

func TestAFileThatIsNotAModelIsRefused(t *testing.T) {
	for text, want := range map[string]string{
		lfsPointer: "this is a Git LFS pointer, not the file itself: fetch the file with git lfs pull",
		"{}":       "give the folder that contains config.json, or a .gguf file",
		"GGUF":     "import my.gguf: ",
	} {
		path := filepath.Join(t.TempDir(), "x.gguf")
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		_, err := importer.Import(context.Background(), path, filepath.Join(t.TempDir(), "out"), importer.Options{Name: "my.gguf"})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), path) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// Check works on the beginning of a GGUF file of any length.
func TestTheBeginningOfAGGUFFileIsChecked(t *testing.T) {
	check := func(data []byte) error {
		path := filepath.Join(t.TempDir(), "x.gguf")
		if err := os.WriteFile(path, data, 0o644); err != nil {
			t.Fatal(err)
		}
		return importer.Check(path, 0)
	}
	good := tinyGGUF(t, byteLevel())
	for n := 24; n <= len(good); n += 8 {
		if err := check(good[:n]); err != nil {
			t.Errorf("the first %d of %d bytes: %v", n, len(good), err)
		}
	}
	for old, c := range map[string][2]string{
		"llama":  {"phi-3", `unsupported general.architecture "phi-3": want llama, qwen2, qwen3, gemma3; choose another model`},
		"smollm": {"tekken", `unsupported tokenizer.ggml.pre "tekken"`},
	} {
		bad := bytes.ReplaceAll(good, []byte(old), []byte(c[0]))
		at := bytes.Index(bad, []byte(c[0])) + len(c[0])
		err := check(bad[:at])
		var unsupported *importer.UnsupportedError
		if err == nil || !strings.Contains(err.Error(), c[1]) || strings.Contains(err.Error(), os.TempDir()) || !errors.As(err, &unsupported) {
			t.Errorf("%v, want %q", err, c[1])
		}
	}
	if err := check([]byte("<html>")); err == nil || !strings.Contains(err.Error(), "not a GGUF file") {
		t.Errorf("%v", err)
	}
}

// The error for a file that cannot be read has the cause and the file name.
func TestAReadErrorNamesItsCause(t *testing.T) {
	s := newSource(t, "smollm", nil)
	s.save(s.tensors(weights.BF16))
	if err := os.Remove(filepath.Join(s.dir, "config.json")); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(s.dir, "config.json"), 0o755); err != nil {
		t.Fatal(err)
	}
	_, err := importer.Import(context.Background(), s.dir, filepath.Join(t.TempDir(), "out"), importer.Options{})
	if !errors.Is(err, syscall.EISDIR) || !strings.Contains(err.Error(), "read config.json: ") {
		t.Errorf("%v", err)
	}
}
