package llamacpp_test

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
	llamacpp "github.com/tunemesh/tunemesh/test/gguf"
	"github.com/tunemesh/tunemesh/trainer/lm/adapter"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	stage "github.com/tunemesh/tunemesh/trainer/stage/export"
	"github.com/tunemesh/tunemesh/trainer/stage/stagetest"
	"github.com/tunemesh/tunemesh/trainer/stage/tunedtest"
)

// Sizes of the random adapter in exportTuned. The large one changes the matrices by more than their own
// size. That shows errors well, but it also amplifies the rounding of Q8_0: see TestQuantizesSensitiveWeightsAsLlamaCpp.
const smallAdapter, largeAdapter = 0.1, 0.3

// exportTuned exports the tiny model with a random adapter of the given size. formats is the JSON list for
// export.gguf. It returns the output folder.
func exportTuned(t *testing.T, size float64, formats string) (string, stage.Summary) {
	t.Helper()
	in := tunedtest.Job(t, tunedtest.Tickets(60), `{"model":"tiny","export":{"gguf":`+formats+`}}`, weights.F32)
	tunedtest.AddAdapter(t, &in, size, func(c *adapter.Config, list []adapter.Tensor) []adapter.Tensor {
		c.UseRSLoRA = true // llama.cpp scales by alpha/rank, so the file must contain another alpha
		return list
	})
	in.Stage, in.OutputDir, in.ScratchDir = "export", t.TempDir(), t.TempDir()
	r, _, err := stagetest.Run(context.Background(), t, stage.Run, in)
	if err != nil {
		t.Fatal(err)
	}
	return in.OutputDir, r.Output[stage.OutputKey].(stage.Summary)
}

// The export stage lets a program on the node check every GGUF file. Here that is llama.cpp, which
// must predict the same as our engine, for each file and for the base model with the adapter.
func TestLlamaCppAcceptsTheExportedFiles(t *testing.T) {
	j := llamacpp.New(t)
	t.Setenv(contract.EnvExportJudge, j.Command())
	for _, c := range []struct {
		size    float64
		formats string
		maxKL   map[string]float64
	}{
		{largeAdapter, `["f16","q4_k_m"]`, map[string]float64{"job_F16.gguf": 1e-4, "job_Q4_K_M.gguf": 0.3, "job_adapter.gguf": 1e-6}},
		{smallAdapter, `["q8_0"]`, map[string]float64{"job_Q8_0.gguf": 5e-3}},
	} {
		_, summary := exportTuned(t, c.size, c.formats)
		for name, most := range c.maxKL {
			p := summary.Parity[name]
			if p.Judge == nil || p.Judge.Program != "llamacpp.mjs" || p.Judge.Positions < 8 || !(p.Judge.MaxKL <= most) || p.TrainedDelta != 0 {
				t.Errorf("%s: %+v, llama.cpp found %+v", name, p, p.Judge)
				continue
			}
			t.Logf("%s: read by llama.cpp mean KL %.2g, by us %.2g; the same best token at %.3f and %.3f of %d positions",
				name, p.Judge.MeanKL, p.MeanKL, p.Judge.SameTop, p.SameTop, p.Judge.Positions)
		}
	}
}

// The adapter on a half-precision base model must pass too. llama.cpp rounds activations there.
func TestLlamaCppAcceptsTheExportedAdapter(t *testing.T) {
	j := llamacpp.New(t)
	t.Setenv(contract.EnvExportJudge, j.Command())
	for _, dtype := range []string{weights.F16, weights.BF16} {
		in := tunedtest.Job(t, tunedtest.Tickets(60), `{"model":"tiny","export":{"skip_merged":true}}`, dtype)
		tunedtest.AddAdapter(t, &in, 0.3, nil)
		in.Stage, in.OutputDir, in.ScratchDir = "export", t.TempDir(), t.TempDir()
		r, _, err := stagetest.Run(context.Background(), t, stage.Run, in)
		if err != nil {
			t.Fatal(err)
		}
		p := r.Output[stage.OutputKey].(stage.Summary).Parity["job_adapter.gguf"]
		if p.Judge == nil || p.Judge.Positions < 8 || !(p.Judge.MaxKL <= 1e-3) {
			t.Errorf("%s: llama.cpp found %+v", dtype, p.Judge)
		}
		if left, err := os.ReadDir(in.ScratchDir); err != nil || len(left) > 0 {
			t.Errorf("%s: the temporary base model was not deleted: %v, %v", dtype, left, err)
		}
		t.Logf("%s: llama.cpp found %+v", dtype, p.Judge)
	}
}

// A program that refuses the file fails the stage. One that cannot be started causes a warning.
func TestARejectedFileFailsTheExport(t *testing.T) {
	for _, c := range []struct{ command, config, want string }{
		{"false", `{"export":{"gguf":["f16"]}}`, "false failed to check job_F16.gguf"},
		{"false", `{"export":{"skip_merged":true}}`, "false failed to check job_adapter.gguf"},
		{"cat", `{"export":{"skip_merged":true}}`, "cat returned invalid output"}, // it only repeats the question
		{"there-is-no-such-program", `{"export":{"gguf":["f16"]}}`, ""},
	} {
		command, want := c.command, c.want
		t.Setenv(contract.EnvExportJudge, command)
		in := tunedtest.Job(t, tunedtest.Tickets(40), c.config, weights.F32)
		tunedtest.AddAdapter(t, &in, 0.3, nil)
		in.Stage, in.OutputDir = "export", t.TempDir()
		_, log, err := stagetest.Run(context.Background(), t, stage.Run, in)
		var fault *contract.Error
		if want != "" && (!errors.As(err, &fault) ||
			fault.Code != "EXPORT_DIFFERS" && fault.Code != "BAD_JUDGE" || !strings.Contains(fault.Message, want)) {
			t.Errorf("%s: %v", command, err)
		}
		if want == "" {
			if _, warned := log.Warning("NO_JUDGE"); err != nil || !warned {
				t.Errorf("%s: %v, warned: %v", command, err, warned)
			}
		}
	}
}
