package plan_test

import (
	"regexp"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

// mistral has the shape of Mistral-7B.
var mistral = shape(`{"hidden_size":4096,"intermediate_size":14336,"num_hidden_layers":32,"num_attention_heads":32,"num_key_value_heads":8,"vocab_size":32000,"max_position_embeddings":32768,"torch_dtype":"bfloat16"}`)

// peft returns a machine for the engine peft with memory GiB: per GPU, or in total for the
// CPU.
func peft(device string, bf16 bool, memory float64, c contract.TrainingConfig) plan.Machine {
	return plan.Machine{Memory: int64(memory * gib), MemoryLabel: "on node gpu-1", Torch: plan.TorchOn(device, bf16, c)}
}

func part(e plan.Estimate, name string) int64 {
	for _, p := range e.Parts {
		if p.Name == name {
			return p.Bytes
		}
	}
	return 0
}

// Auto follows the device and gives the reason. The setting compute is for native only.
func TestPeftsPrecisionFollowsTheDevice(t *testing.T) {
	for _, c := range []struct {
		name, config, device string
		bf16                 bool
		precision, reason    string
	}{
		{"a CPU", ``, "cpu", false, "f32", "F32 on CPUs"},
		{"a GPU with BF16", ``, "cuda", true, "bf16", "the GPU supports BF16"},
		{"a GPU without BF16", ``, "cuda", false, "f16", "F16 with loss scaling"},
		{"Apple GPU", ``, "mps", false, "f32", "F32 on mps"},
		{"configured", `"base_precision":"int4"`, "cuda", true, "int4", ""},
		{"full fine-tuning", `"method":"full"`, "cuda", true, "f32", "full fine-tuning always uses f32"},
	} {
		t.Run(c.name, func(t *testing.T) {
			config := training(c.config)
			out, err := plan.ChooseSettings(config, smol, peft(c.device, c.bf16, 24, config), plan.Data{Length: 256})
			if err != nil {
				t.Fatal(err)
			}
			reasons := map[string]string{}
			for _, s := range out.Settings {
				reasons[s.Field] = s.Reason
			}
			if out.Run.Precision != c.precision || !strings.Contains(reasons["training.base_precision"], c.reason) ||
				(c.reason == "") != (reasons["training.base_precision"] == "") {
				t.Errorf("%s: %q", out.Run.Precision, reasons["training.base_precision"])
			}
			if out.Training.BasePrecision != config.BasePrecision {
				t.Errorf("the engine gets %q", out.Training.BasePrecision)
			}
			if _, said := reasons["training.compute"]; said || out.Training.Compute != "" {
				t.Error("compute is planned, which is for native only")
			}
			if !regexp.MustCompile(`GiB of the 24 GiB on node gpu-1; .*PyTorch .*`).MatchString(reasons["memory"]) &&
				!strings.Contains(reasons["memory"], "MiB of the 24 GiB on node gpu-1") {
				t.Errorf("memory: %q", reasons["memory"])
			}
		})
	}
}

// On GPUs the estimate is for one worker: a replica holds the whole model, a shard a part
// of it. On the CPU it is for the whole node.
func TestTheEstimateForPeftIsPerGPU(t *testing.T) {
	of := func(device, config string) plan.Estimate {
		c := training(`"batch_size":8,` + config)
		out, err := plan.ChooseSettings(c, mistral, peft(device, true, 0, c), plan.Data{Length: 512})
		if err != nil {
			t.Fatal(err)
		}
		return out.Estimate
	}
	one, ddp, fsdp := of("cuda", `"workers":1`), of("cuda", `"workers":4`), of("cuda", `"workers":4,"sharding":"fsdp"`)
	if part(ddp, "weights") != part(one, "weights") || 3*part(ddp, "activations") > part(one, "activations") {
		t.Errorf("a replica of four: %+v; alone: %+v", ddp.Parts, one.Parts)
	}
	if part(fsdp, "weights") != part(one, "weights")/4 ||
		part(fsdp, "optimizer") != part(one, "optimizer")/4 || part(fsdp, "gathered weights") == 0 {
		t.Errorf("a shard of four: %+v", fsdp.Parts)
	}
	if part(one, "PyTorch") < 1<<30 {
		t.Errorf("the overhead of the GPU is %d", part(one, "PyTorch"))
	}
	if one, two := of("cpu", `"workers":1`), of("cpu", `"workers":2`); two.Total() <= one.Total()+part(one, "weights") {
		t.Errorf("two workers on a CPU take %d, one takes %d", two.Total(), one.Total())
	}
	// Published sizes of 7 billion weights: 13 GiB in 16 bits and less than 4 GiB in NF4
	// without embeddings (QLoRA, arXiv 2305.14314).
	for precision, want := range map[string][2]float64{"bf16": {13.4, 13.6}, "int4": {3.7, 4}, "int8": {6.9, 7.1}} {
		if got := float64(part(of("cuda", `"base_precision":"`+precision+`"`), "weights")) / gib; got < want[0] || got > want[1] {
			t.Errorf("weights in %s take %.2f GiB, want %v", precision, got, want)
		}
	}
}

func TestATrainingTooLargeForAGPUIsRefusedWithAlternatives(t *testing.T) {
	for _, c := range []struct {
		name, config, device string
		shape                plan.Shape
		memory               float64
		field                string
		hints                []string
	}{
		{"a base too large for the GPU", ``, "cuda", mistral, 12, "model", []string{"training.base_precision=int8 ("}},
		{"replicas", `"workers":4`, "cuda", mistral, 14, "model", []string{"training.base_precision=int8 (", "training.sharding=fsdp ("}},
		{"full fine-tuning", `"method":"full"`, "cuda", mistral, 80, "training.method", []string{"training.method=lora ("}},
		{"a large batch", `"batch_size":1024`, "cuda", smol, 8, "training.batch_size", []string{"training.batch_size="}},
		{"several workers on a CPU", `"workers":4`, "cpu", llama1, 16, "training.workers",
			[]string{"training.workers=2 (", "training.engine=native and training.workers=1 ("}},
		{"not even one worker fits", `"workers":4,"batch_size":1024`, "cpu", smol, 8, "training.batch_size", nil},
		{"a CPU with little memory", ``, "cpu", smol, 1, "", []string{"training.engine=native ("}},
	} {
		t.Run(c.name, func(t *testing.T) {
			config := training(c.config)
			_, err := plan.ChooseSettings(config, c.shape, peft(c.device, true, c.memory, config), plan.Data{Length: 512})
			doesNotFit(t, err, c.field, c.hints)
		})
	}
}

// Increasing any setting never lowers the estimate for peft either.
func TestLargerSettingsNeverLowerTheEstimateForPeft(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := rapid.SampledFrom([]plan.Shape{smol, llama1, mistral}).Draw(t, "shape")
		c := contract.TrainingConfig{Workers: rapid.IntRange(1, 4).Draw(t, "workers")}
		if rapid.Bool().Draw(t, "sharded") {
			c.Sharding = "fsdp"
		}
		device := rapid.SampledFrom([]string{"cpu", "cuda", "mps"}).Draw(t, "device")
		r := plan.Run{Rank: rapid.IntRange(1, 512).Draw(t, "rank"),
			Targets: []string{"all-linear"}, Batch: rapid.IntRange(1, 64).Draw(t, "batch"),
			Length: rapid.IntRange(1, 2048).Draw(t, "length"), Precision: rapid.SampledFrom([]string{"bf16", "f16", "int4"}).Draw(t, "precision"),
			Torch: plan.TorchOn(device, true, c)}
		base := plan.MemoryOf(s, r).Total()
		for name, change := range map[string]func(r *plan.Run){
			"rank": func(r *plan.Run) { r.Rank++ }, "batch": func(r *plan.Run) { r.Batch++ }, "length": func(r *plan.Run) { r.Length++ },
			"dropout": func(r *plan.Run) { r.Dropout = true },
		} {
			more := r
			change(&more)
			if got := plan.MemoryOf(s, more).Total(); got < base {
				t.Fatalf("more %s takes %d, less than %d", name, got, base)
			}
		}
		less := r
		less.Recompute = true
		if got := plan.MemoryOf(s, less).Total(); got > base {
			t.Fatalf("recomputed activations take %d, stored ones %d", got, base)
		}
	})
}
