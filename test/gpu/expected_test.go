package gpu_test

import (
	"encoding/json"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/engine"
	"github.com/tunemesh/tunemesh/trainer/engine/native"
	"github.com/tunemesh/tunemesh/trainer/lm/adapter"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

const (
	folder = "expected"
	steps  = 20
	rate   = 0.005
)

// expected is what proof.py reads.
type expected struct {
	Rate float64 `json:"rate"`
	// Steps has the micro-batches of each step, and Losses the mean loss that the engine native
	// computes for it.
	Steps  [][][]sequence `json:"steps"`
	Losses []float64      `json:"losses"`
	// Memory has the planned bytes on a GPU, by the names in proof.py.
	Memory map[string]int64 `json:"memory"`
}

type sequence struct {
	Tokens []int32  `json:"tokens"`
	Loss   [][2]int `json:"loss"`
}

func llama(hidden, inner, layers, heads, kv, vocab int, tied bool) model.Config {
	return model.Config{
		Architectures: []string{"LlamaForCausalLM"}, ModelType: "llama", HiddenAct: "silu",
		HiddenSize: hidden, IntermediateSize: inner, NumLayers: layers, NumHeads: heads, NumKVHeads: kv, HeadDim: hidden / heads,
		VocabSize: vocab, MaxPositions: 4096, RMSNormEps: 1e-5, RopeTheta: 10000, TieWordEmbeddings: tied,
	}
}

// The recorded values must be those that today's engine native computes and today's plan estimates.
// TUNEMESH_UPDATE=1 records them again.
func TestTheRecordedValuesAreCurrent(t *testing.T) {
	shape := llama(64, 96, 2, 4, 2, 64, true)
	update := os.Getenv("TUNEMESH_UPDATE") != ""
	if update {
		record(t, shape)
	}
	data, err := os.ReadFile(filepath.Join(folder, "expected.json"))
	if err != nil {
		t.Fatal(err)
	}
	var have expected
	if err := json.Unmarshal(data, &have); err != nil {
		t.Fatal(err)
	}
	s := spec(shape)
	s.ScratchDir = t.TempDir()
	e, err := native.Open(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	var losses []float64
	for i, micros := range have.Steps {
		step := engine.Step{FirstMicro: uint64(i * len(micros)), Rate: have.Rate, MaxNorm: 1}
		for _, micro := range micros {
			var batch []model.Sequence
			for _, q := range micro {
				w := make([]float32, len(q.Tokens))
				for _, r := range q.Loss {
					for j := r[0]; j < r[1]; j++ {
						w[j] = 1
					}
				}
				batch = append(batch, model.Sequence{Tokens: q.Tokens, Weights: w})
			}
			step.Micro = append(step.Micro, batch)
		}
		u, err := e.Step(step)
		if err != nil {
			t.Fatal(err)
		}
		losses = append(losses, u.LossSum/float64(u.Targets))
	}
	if update {
		have.Losses, have.Memory = losses, planned(t)
		write(t, have)
	}
	for i, want := range losses {
		if math.Abs(want-have.Losses[i]) > 1e-4 {
			t.Fatalf("step %d has the loss %g, recorded is %g: record the values again", i+1, want, have.Losses[i])
		}
	}
	for name, want := range planned(t) {
		if have.Memory[name] != want {
			t.Errorf("%s is planned with %d bytes, recorded are %d: record the values again", name, want, have.Memory[name])
		}
	}
}

func spec(shape model.Config) engine.Spec {
	c := contract.Config{}.WithDefaults().Training
	c.Method, c.Rank, c.Alpha, c.TargetModules, c.BasePrecision = "lora", 16, 32, []string{"all-linear"}, "f32"
	return engine.Spec{ModelName: "tiny", ModelDir: filepath.Join(folder, "model"), Shape: shape, Training: c, Seed: 1, MaxTokens: 256}
}

// record writes the tiny model, the adapter's initial values and the sequences.
func record(t *testing.T, shape model.Config) {
	s := spec(shape)
	rng := rand.New(rand.NewPCG(1, 2))
	var infos []weights.TensorInfo
	values := map[string][]float32{}
	for _, p := range shape.Tensors() {
		infos = append(infos, weights.TensorInfo{Name: p.Name, DType: weights.F32, Shape: p.Shape})
		v := make([]float32, p.Len())
		for i := range v {
			v[i] = 1 // norm weights
			if len(p.Shape) > 1 {
				v[i] = float32(rng.NormFloat64() * 0.05)
			}
		}
		values[p.Name] = v
	}
	if err := os.MkdirAll(s.ModelDir, 0o755); err != nil {
		t.Fatal(err)
	}
	config, err := json.Marshal(shape)
	if err == nil {
		err = os.WriteFile(filepath.Join(s.ModelDir, "config.json"), config, 0o644)
	}
	if err == nil {
		err = weights.WriteFloats(filepath.Join(s.ModelDir, weights.SingleName),
			infos, func(name string) ([]float32, error) { return values[name], nil })
	}
	if err != nil {
		t.Fatal(err)
	}
	params, err := shape.InitialLoRA(model.LoRAConfig{Rank: s.Training.Rank, TargetModules: s.AdapterConfig().TargetModules}, s.Seed)
	if err != nil {
		t.Fatal(err)
	}
	var tensors []adapter.Tensor
	for _, p := range params {
		tensors = append(tensors, adapter.Tensor{Name: p.Name, Rows: p.Shape[0], Cols: p.Shape[1], Data: p.Data})
	}
	if err := adapter.Save(filepath.Join(folder, "initial"), s.AdapterConfig(), tensors); err != nil {
		t.Fatal(err)
	}
	e := expected{Rate: rate}
	for range steps {
		var micros [][]sequence
		for range 2 {
			var micro []sequence
			for range 4 {
				q := sequence{}
				token, length := rng.IntN(shape.VocabSize), 6+rng.IntN(18) // of different lengths
				for range length {
					q.Tokens = append(q.Tokens, int32(token))
					token = (token*5 + 3 + rng.IntN(2)) % shape.VocabSize
				}
				q.Loss = [][2]int{{2, length}}
				micro = append(micro, q)
			}
			micros = append(micros, micro)
		}
		e.Steps = append(e.Steps, micros)
	}
	write(t, e)
}

func write(t *testing.T, e expected) {
	data, err := json.Marshal(e)
	if err == nil {
		err = os.WriteFile(filepath.Join(folder, "expected.json"), append(data, '\n'), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// planned returns the memory that the plan estimates for the training runs of proof.py.
func planned(t *testing.T) map[string]int64 {
	out := map[string]int64{}
	for _, c := range []struct {
		name, precision string
		shape           model.Config
		batch, length   int
	}{
		{"1b bf16", "bf16", llama(2048, 5632, 22, 32, 4, 32000, false), 8, 1024},
		{"1b int4", "int4", llama(2048, 5632, 22, 32, 4, 32000, false), 8, 1024},
		{"8b bf16", "bf16", llama(4096, 14336, 32, 32, 8, 128256, false), 4, 1024},
		{"8b int4", "int4", llama(4096, 14336, 32, 32, 8, 128256, false), 4, 1024},
	} {
		data, err := json.Marshal(c.shape)
		if err != nil {
			t.Fatal(err)
		}
		shape, err := plan.ParseShape(data)
		if err != nil {
			t.Fatal(err)
		}
		training := contract.Config{}.WithDefaults().Training
		training.Method, training.Rank, training.TargetModules, training.BasePrecision = "lora", 16, []string{"all-linear"}, c.precision
		training.BatchSize, training.GradientAccum = c.batch, 1
		chosen, err := plan.ChooseSettings(training, shape,
			plan.Machine{Torch: plan.TorchOn("cuda", true, training)}, plan.Data{Length: c.length})
		if err != nil {
			t.Fatal(err)
		}
		out[c.name] = plan.MemoryOf(shape, chosen.Run).Total()
	}
	return out
}
