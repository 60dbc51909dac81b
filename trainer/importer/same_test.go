package importer_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/importer"
	"github.com/tunemesh/tunemesh/trainer/lm/adapter"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/lm/weights/gguf"
	"github.com/tunemesh/tunemesh/trainer/stage/stagetest"
	"github.com/tunemesh/tunemesh/trainer/stage/training"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// The same weights can come in different files: with the tensors in any order, in one file or
// several, as safetensors or GGUF. The import always writes the same file, so a training run on it
// gives the same bits.
func TestTheSameWeightsGiveTheSameFileFromEverySource(t *testing.T) {
	if testing.Short() {
		t.Skip("slow: make suite NAME=full runs it")
	}
	all := families()
	all["LlamaForCausalLM"] = nil
	for name, change := range all {
		for _, dtype := range []string{weights.F32, weights.BF16} {
			t.Run(name+"/"+dtype, func(t *testing.T) {
				ordered := newSource(t, "smollm", change)
				tensors := ordered.tensors(dtype)
				for i, w := range tensors { // vectors in GGUF files are always F32
					if len(w.Shape) < 2 {
						tensors[i] = ordered.coarse(w.Name, w.Shape...)
					}
				}
				ordered.save(tensors)
				shuffled := newSource(t, "smollm", change)
				mixed := slices.Clone(tensors)
				rand.New(rand.NewPCG(3, 3)).Shuffle(len(mixed), func(i, j int) { mixed[i], mixed[j] = mixed[j], mixed[i] })
				shuffled.saveShards(mixed)
				file := filepath.Join(t.TempDir(), "x.gguf")
				if err := gguf.Export(context.Background(), ordered.dir, file, gguf.Options{Type: dtype}); err != nil {
					t.Fatal(err)
				}
				digests, adapters := map[string][32]byte{}, map[string][]byte{}
				for source, from := range map[string]string{"one file": ordered.dir, "shards in another order": shuffled.dir, "GGUF": file} {
					_, out := run(t, from, importer.Options{})
					raw, err := os.ReadFile(filepath.Join(out, weights.SingleName))
					if err != nil {
						t.Fatal(err)
					}
					digests[source], adapters[source] = sha256.Sum256(raw), trained(t, out)
				}
				for source := range digests {
					if digests[source] != digests["one file"] {
						t.Errorf("%s: the digest of the weights differs", source)
					}
					if !bytes.Equal(adapters[source], adapters["one file"]) {
						t.Errorf("%s: the trained adapter differs", source)
					}
				}
			})
		}
	}
}

// trained trains an adapter for three steps on the model in dir and returns its file.
func trained(t *testing.T, dir string) []byte {
	t.Helper()
	in := stagetest.Input(t, "training", "data.csv", []byte("not read"),
		`{"model":"m","export":{"skip_merged":true},"training":{"epochs":1,"batch_size":4,"rank":4,"learning_rate":0.01,"dropout":0.1,"engine":"native"}}`)
	for _, name := range []string{"config.json", weights.SingleName} {
		raw, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		stagetest.AddFile(t, &in, contract.ModelInputs, name, raw)
	}
	for name, n := range map[string]int{sample.TrainFile: 12, sample.ValidationFile: 4} {
		var data []byte
		rng := rand.New(rand.NewPCG(1, uint64(n)))
		for i := range n {
			s := sample.Sample{Row: int64(i + 2), PromptTokens: 6, Loss: [][2]int{{6, 12}}}
			for range 12 {
				s.Tokens = append(s.Tokens, int32(rng.IntN(200)))
			}
			data = sample.Append(data, &s)
		}
		stagetest.AddFile(t, &in, "preprocessing", name, data)
	}
	result, _, err := stagetest.Run(t.Context(), t, training.Run, in)
	if err != nil {
		t.Fatal(err)
	}
	if s := result.Output[training.OutputKey].(training.Summary); s.Steps != 3 || s.FinalLoss == 0 {
		t.Errorf("%+v", s)
	}
	raw, err := os.ReadFile(filepath.Join(in.OutputDir, tuned.AdapterFolder, adapter.WeightsName))
	if err != nil {
		t.Fatal(err)
	}
	return raw
}
