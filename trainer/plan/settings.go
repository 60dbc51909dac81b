package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/human"
)

// Machine describes the hardware that a training run may use.
type Machine struct {
	// Memory in bytes. 0 means unknown: then every training run fits.
	Memory int64
	// MemoryLabel completes "14 GiB ..." in messages: "free on this node", "on
	// node n1".
	MemoryLabel string
	// Reserved means that Memory is reserved for this training run, which may use all of it.
	Reserved bool
	Cores    int
	// Kernels is the instruction set of the inner loops, if known.
	Kernels string
	// BF16 means that the processor has AVX512_BF16 instructions.
	BF16 bool
	// Torch describes how the engine peft computes; nil for native. With it, Memory is
	// that of one device: a GPU, or the whole machine for the CPU.
	Torch *Torch
}

// Data describes the training samples.
type Data struct {
	// Lengths of all training samples in tokens; empty if the data is not tokenized yet.
	Lengths []int
	// Length of the longest sample, used if Lengths is empty.
	Length int
	// Assume explains where Length comes from, if it is an assumption.
	Assume string
}

// longest returns the length of the longest sample.
func (d Data) longest() int {
	if len(d.Lengths) > 0 {
		return slices.Max(d.Lengths)
	}
	return d.Length
}

// tokens returns the number of tokens in the largest possible micro-batch.
func (d Data) tokens(batch int) int {
	if len(d.Lengths) == 0 {
		return batch * d.Length
	}
	sorted := slices.SortedFunc(slices.Values(d.Lengths), func(a, b int) int { return cmp.Compare(b, a) })
	n := 0
	for _, l := range sorted[:min(batch, len(sorted))] {
		n += l
	}
	return n
}

// Setting is a setting that the config leaves open, with the chosen value and the reason.
type Setting struct {
	Field  string `json:"field"` // path in the config, or "memory" for the estimate
	Value  string `json:"value"`
	Reason string `json:"reason"`
}

// Plan is a training run with all settings chosen.
type Plan struct {
	Training  contract.TrainingConfig
	Recompute bool // recompute activations instead of storing them; gives the same bits
	Run       Run
	Estimate  Estimate
	Settings  []Setting
}

// usable is the share of the free memory that a training run may fill.
const usable = 0.9

// budget returns how many bytes a training run may use.
func (m Machine) budget() int64 {
	if m.Reserved {
		return m.Memory
	}
	return int64(usable * float64(m.Memory))
}

// fits reports whether an estimate fits into the machine's memory.
func (m Machine) fits(e Estimate) bool { return m.Memory <= 0 || e.Total() <= m.budget() }

// PureGo is the value of Machine.Kernels for processors without AVX2.
const PureGo = "pure-go"

const (
	// wantedSamples is the number of samples per step that the learning rates are
	// chosen for.
	wantedSamples = 8
	// enoughTokens is the size from which a larger micro-batch is hardly faster.
	enoughTokens = 256
)

// variant is one way to train.
type variant struct {
	micro
	precision string
	recompute bool
}

// ChooseSettings fills in the settings that c leaves open; c must have its defaults. If
// no variant fits, it returns a *contract.Error that names the field to
// change and suggests settings that fit.
func ChooseSettings(c contract.TrainingConfig, s Shape, m Machine, d Data) (Plan, error) {
	variants := variantsOf(c, s, m, d)
	for _, v := range variants {
		out := planFor(c, s, m, d, v)
		if m.fits(out.Estimate) {
			out.explain(c, s, m, d)
			return out, nil
		}
	}
	least := planFor(c, s, m, d, variants[len(variants)-1])
	return least, refusal(c, s, m, d, least)
}

// variantsOf lists the variants in order of preference: the stored precision before lower
// ones; for each precision a full micro-batch, then smaller ones that are still large
// enough to be fast, then recomputed activations.
func variantsOf(c contract.TrainingConfig, s Shape, m Machine, d Data) []variant {
	micros := microsOf(c, m, d)
	var out []variant
	for _, p := range precisionsOf(c, s, m) {
		for i, m := range micros {
			if i == 0 || max(m.packing, m.batch*d.longest()) >= enoughTokens {
				out = append(out, variant{m, p, false})
			}
		}
		for _, m := range micros {
			out = append(out, variant{m, p, true})
		}
	}
	return out
}

func precisionsOf(c contract.TrainingConfig, s Shape, m Machine) []string {
	switch {
	case c.Method == "full":
		return []string{"f32"}
	case c.BasePrecision != "auto" && c.BasePrecision != "":
		return []string{c.BasePrecision}
	case m.Torch != nil: // lower ones need a library that the node may lack
		return []string{m.Torch.Auto}
	case s.DType == "BF16", c.Compute == "bf16":
		return []string{"bf16", "int8", "int4"}
	}
	return []string{"f32", "bf16", "int8", "int4"}
}

func planFor(c contract.TrainingConfig, s Shape, m Machine, d Data, v variant) Plan {
	c.BatchSize, c.GradientAccum, c.PackingTokens = v.batch, v.accumulation, v.packing
	if m.Torch != nil {
		c.Compute = "" // native only; peft resolves base_precision auto itself
	} else {
		c.BasePrecision = v.precision
		c.Compute, _ = computeOf(c, m)
	}
	if c.LearningRate == 0 {
		c.LearningRate, _ = LearningRate(s.Parameters(), c.Objective)
	}
	r := Run{Full: c.Method == "full", Rank: c.Rank, Targets: c.TargetModules, Dropout: c.Dropout > 0,
		Batch: v.batch, Length: d.longest(), Tokens: d.largest(v.micro, m), Precision: v.precision, Recompute: v.recompute,
		OneMicro: v.packing == 0 && v.accumulation == 1, Torch: m.Torch}
	switch {
	case c.Compute == "bf16" && m.BF16:
		r.RoundedBytes = 2
	case c.Compute == "bf16":
		r.RoundedBytes = 4
	}
	return Plan{Training: c, Recompute: v.recompute, Run: r, Estimate: MemoryOf(s, r)}
}

// LearningRate returns the peak learning rate for LoRA by model size. The rate for
// small models was measured on the bundled model and data, where training collapses
// from 0.003 on. The rate for large models is the one that PEFT's examples and the QLoRA
// paper use for 7 billion parameters and more.
//
// Preference training takes a tenth of these rates. Its loss compares whole answers, so a small
// change of the weights is enough, and a large one makes all answers unlikely.
func LearningRate(parameters int64, objective string) (rate float64, reason string) {
	rate, reason = 2e-4, fmt.Sprintf("the model has %s parameters (1 billion or more)", count(parameters))
	switch {
	case parameters < 20_000_000:
		rate, reason = 2e-3, fmt.Sprintf("the model has %s parameters (less than 20 million)", count(parameters))
	case parameters < 1_000_000_000:
		rate, reason = 5e-4, fmt.Sprintf("the model has %s parameters (less than 1 billion)", count(parameters))
	}
	if slices.Contains([]string{"dpo", "orpo", "kto"}, objective) {
		return rate / 10, reason + ", and " + objective + " needs a tenth of the usual rate"
	}
	return rate, reason
}

func count(n int64) string {
	switch {
	case n >= 1e9:
		return fmt.Sprintf("%.1f billion", float64(n)/1e9)
	case n >= 1e6:
		return fmt.Sprintf("%.1f million", float64(n)/1e6)
	}
	return fmt.Sprintf("%d", n)
}

// explain adds the reason for each setting that c leaves open.
func (out *Plan) explain(c contract.TrainingConfig, s Shape, m Machine, d Data) {
	add := func(field, value, format string, args ...any) {
		out.Settings = append(out.Settings, Setting{field, value, fmt.Sprintf(format, args...)})
	}
	size := human.Memory(out.Estimate.Total())
	usage := size + " (no memory limit known)"
	if m.Memory > 0 {
		usage = fmt.Sprintf("%s of the %s %s", size, human.Memory(m.Memory), m.MemoryLabel)
	}
	length := fmt.Sprintf("%d tokens", d.longest())
	if d.Assume != "" {
		length += " (" + d.Assume + ")"
	}
	packed := out.Training.PackingTokens > 0
	switch {
	case c.BatchSize == 0 && packed:
		add("training.batch_size", fmt.Sprint(out.Training.BatchSize), "sets only the samples per step, with training.gradient_accumulation; training.packing_tokens limits the micro-batches")
	case c.BatchSize == 0:
		limit := ""
		if out.Training.BatchSize < wantedSamples {
			limit = "; a larger batch would not fit"
		}
		add("training.batch_size", fmt.Sprint(out.Training.BatchSize), "%d samples of up to %s need %s%s",
			out.Training.BatchSize, length, usage, limit)
	}
	if packed {
		add("training.packing_tokens", fmt.Sprint(out.Training.PackingTokens), "%s", packingReason(out.Training, c.PackingTokens > 0, m, d))
	}
	if c.GradientAccum == 0 {
		add("training.gradient_accumulation", fmt.Sprint(out.Training.GradientAccum), "each step has %d samples",
			out.Training.BatchSize*out.Training.GradientAccum)
	}
	if c.BasePrecision == "auto" || c.BasePrecision == "" {
		add("training.base_precision", out.Run.Precision, "%s", precisionReason(c, s, m, out.Run.Precision))
	}
	if compute, reason := computeOf(contract.TrainingConfig{Method: c.Method, Compute: c.Compute, BasePrecision: out.Training.BasePrecision},
		m); reason != "" && m.Torch == nil {
		add("training.compute", compute, "%s", reason)
	}
	if c.LearningRate == 0 {
		_, reason := LearningRate(s.Parameters(), c.Objective)
		add("training.learning_rate", fmt.Sprint(out.Training.LearningRate), "%s", reason)
	}
	if out.Recompute {
		add("activations", "recomputed", "storing them would not fit in memory; recomputing takes a third more time and gives the same bits")
	}
	if m.Torch != nil {
		add("memory", size, "%s; %s; %s", usage, parts(out.Estimate), m.Torch.describe())
		return
	}
	arithmetic := "arithmetic in f32"
	if out.Training.Compute == "bf16" {
		arithmetic = "arithmetic in bf16 and f32"
	}
	if m.Kernels != "" {
		arithmetic += " with " + m.Kernels + " kernels"
	}
	if m.Cores > 0 {
		arithmetic += fmt.Sprintf(" on %d cores", m.Cores)
	}
	add("memory", size, "%s; %s; %s", usage, parts(out.Estimate), arithmetic)
}

func precisionReason(c contract.TrainingConfig, s Shape, m Machine, p string) string {
	switch {
	case c.Method == "full":
		return "full fine-tuning always uses f32"
	case m.Torch != nil:
		return m.Torch.autoReason()
	case p == "bf16" && s.DType == "BF16", p == "f32" && s.DType == "F32":
		return "same as the stored weights"
	case p == "f32":
		return "the weights are stored as F16 and would lose accuracy in bf16"
	}
	return "in their stored precision (" + s.DType + ") the weights would not fit in memory"
}

// parts lists the parts of an estimate, largest first.
func parts(e Estimate) string {
	list := slices.SortedStableFunc(slices.Values(e.Parts), func(a, b Part) int { return cmp.Compare(b.Bytes, a.Bytes) })
	texts := make([]string, len(list))
	for i, p := range list {
		texts[i] = p.Name + " " + human.Memory(p.Bytes)
	}
	return strings.Join(texts, ", ")
}
