package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/human"
)

// alternative is a change of settings that makes a training run fit.
type alternative struct {
	settings []assignment
	bytes    int64
}

// assignment gives a value to the setting with a path.
type assignment struct {
	path  string
	value any
}

func set(path string, value any) []assignment { return []assignment{{path, value}} }

func (a alternative) String() string {
	var parts []string
	for _, s := range a.settings {
		parts = append(parts, fmt.Sprintf("%s=%v", s.path, s.value))
	}
	return fmt.Sprintf("%s (%s)", strings.Join(parts, " and "), human.Memory(a.bytes))
}

// refusal returns the error for a training run that does not fit: what needs the memory, and
// which settings would fit.
func refusal(c contract.TrainingConfig, s Shape, m Machine, d Data, least Plan) *contract.Error {
	field := blame(c, m, least)
	e := &contract.Error{
		Class: contract.ClassResources, Code: "DOES_NOT_FIT", Field: field,
		Message: fmt.Sprintf("the training run needs %s of memory (%s), but can use at most %s of the %s %s",
			human.Memory(least.Estimate.Total()), parts(least.Estimate), human.Memory(m.budget()), human.Memory(m.Memory), m.MemoryLabel),
	}
	fits := alternatives(c, s, m, d)
	if a, ok := withNative(c, s, m, d); ok {
		fits = append(fits, a)
	}
	if len(fits) == 0 {
		e.Hint = "no other settings fit either: use a smaller model or a node with more memory"
		return e
	}
	texts, first := make([]string, len(fits)), map[string]any{}
	for i, a := range fits {
		texts[i] = a.String()
	}
	for _, s := range fits[0].settings {
		first[s.path] = s.value
	}
	e.Hint = "to make it fit, set " + strings.Join(texts, "; or ")
	e.Figures = map[string]any{"config_patch": contract.Patch(first)}
	return e
}

// withNative tries the engine native if peft on the CPU does not fit: native needs less
// memory, as it runs without PyTorch.
func withNative(c contract.TrainingConfig, s Shape, m Machine, d Data) (alternative, bool) {
	if m.Torch == nil || !m.Torch.shares() {
		return alternative{}, false
	}
	settings := set("training.engine", "native")
	if c.Workers > 1 {
		settings = append(settings, oneWorker(&c)...)
	}
	m.Torch = nil
	out, err := ChooseSettings(c, s, m, d)
	return alternative{settings, out.Estimate.Total()}, err == nil
}

// blame returns the field that causes the largest part of the memory.
func blame(c contract.TrainingConfig, m Machine, least Plan) string {
	parts := least.Estimate.Parts
	// Blame the other workers only if a single one would fit.
	alone := Estimate{slices.DeleteFunc(slices.Clone(parts), func(p Part) bool { return p.Name == otherWorkers })}
	if !m.fits(alone) {
		parts = alone.Parts
	}
	largest := slices.MaxFunc(parts, func(a, b Part) int { return int(a.Bytes>>10 - b.Bytes>>10) })
	switch largest.Name {
	case otherWorkers:
		return "training.workers"
	case "PyTorch":
		return "training.engine"
	case "activations", "output head", "allocator overhead":
		if c.PackingTokens > least.Run.Length {
			return "training.packing_tokens"
		}
		if c.BatchSize > 1 && c.PackingTokens == 0 {
			return "training.batch_size"
		}
		return "preprocessing.max_length"
	case "adapters":
		return "training.rank"
	case "gradients", "gradient buckets", "optimizer":
		if c.Method == "full" {
			return "training.method"
		}
		return "training.rank"
	}
	if c.Method == "full" {
		return "training.method"
	}
	if c.BasePrecision != "auto" && c.BasePrecision != "" && c.BasePrecision != "int4" {
		return "training.base_precision"
	}
	return "model"
}

// change is a change of one setting.
type change struct {
	settings []assignment
	apply    func(c *contract.TrainingConfig, d *Data)
}

// alternatives lists single changes that make a training run fit: of each kind the smallest.
// If no single change does, it returns the first combination that does.
func alternatives(c contract.TrainingConfig, s Shape, m Machine, d Data) []alternative {
	try := func(changes ...change) (alternative, bool) {
		c, d := c, d
		m := m
		var settings []assignment
		for _, ch := range changes {
			ch.apply(&c, &d)
			settings = append(settings, ch.settings...)
		}
		quantized := c.BasePrecision == "int8" || c.BasePrecision == "int4"
		if quantized && c.Sharding == "fsdp" {
			return alternative{}, false // not a valid config
		}
		if m.Torch != nil {
			m.Torch = m.Torch.with(c)
		}
		for _, v := range variantsOf(c, s, m, d) {
			if out := planFor(c, s, m, d, v); m.fits(out.Estimate) {
				return alternative{settings, out.Estimate.Total()}, true
			}
		}
		return alternative{}, false
	}
	kinds := kindsOf(c, s, m, d)
	var out []alternative
	for _, kind := range kinds {
		for _, ch := range kind {
			if a, ok := try(ch); ok {
				out = append(out, a)
				break
			}
		}
	}
	if len(out) > 0 {
		return out
	}
	// Combine the kinds one by one, each with its last change, which saves the most.
	var all []change
	for _, kind := range kinds {
		if len(kind) == 0 {
			continue
		}
		for _, ch := range kind {
			if a, ok := try(append(slices.Clone(all), ch)...); ok {
				return []alternative{a}
			}
		}
		all = append(all, kind[len(kind)-1])
	}
	return nil
}

// kindsOf lists the possible changes by kind, the smallest change first.
func kindsOf(c contract.TrainingConfig, s Shape, m Machine, d Data) [][]change {
	var packing, batch, length, precision, rank, method []change
	// Smaller micro-batches with the same samples per step.
	for n := cmp.Or(c.PackingTokens, d.tokens(max(c.BatchSize, 1))) / 2; c.PackingTokens+c.BatchSize > 1 && n >= d.longest(); n /= 2 {
		packing = append(packing, change{set("training.packing_tokens", n), func(c *contract.TrainingConfig, _ *Data) { c.PackingTokens = n }})
	}
	for b := c.BatchSize / 2; b >= 1 && c.PackingTokens == 0; b /= 2 {
		batch = append(batch, change{set("training.batch_size", b), func(c *contract.TrainingConfig, _ *Data) { c.BatchSize = b }})
	}
	for l := (d.longest() - 1) / 32 * 32; l >= 32; l -= 32 {
		length = append(length, change{set("preprocessing.max_length", l), func(_ *contract.TrainingConfig, d *Data) { *d = d.shorter(l) }})
	}
	current, size := c.BasePrecision, s.baseBytes
	if m.Torch != nil {
		size = func(precision string) int64 { return s.torchBaseBytes(Run{Precision: precision, Torch: m.Torch}) }
		if current == "auto" || current == "" { // for native, auto already tries all precisions
			current = m.Torch.Auto
		}
	}
	if c.Method != "full" && current != "auto" && current != "" {
		for _, p := range []string{"bf16", "int8", "int4"} {
			if size(p) < size(current) {
				precision = append(precision,
					change{set("training.base_precision", p), func(c *contract.TrainingConfig, _ *Data) { c.BasePrecision = p }})
			}
		}
	}
	if c.Method == "full" {
		method = append(method, change{set("training.method", "lora"), func(c *contract.TrainingConfig, _ *Data) {
			c.Method = "lora"
			c.BasePrecision = "auto"
		}})
	} else {
		for r := c.Rank / 2; r >= 4; r /= 2 {
			rank = append(rank, change{set("training.rank", r), func(c *contract.TrainingConfig, _ *Data) { c.Rank = r }})
		}
	}
	return [][]change{packing, batch, precision, length, rank, method, workerChanges(c, m)}
}

// workerChanges lists the changes for several workers of the engine peft: fewer workers if
// they share the memory, sharding if each has its own.
func workerChanges(c contract.TrainingConfig, m Machine) []change {
	var out []change
	if m.Torch == nil || m.Torch.Workers < 2 {
		return nil
	}
	for n := m.Torch.Workers / 2; n >= 1 && m.Torch.shares(); n /= 2 {
		if n == 1 {
			changed := c
			out = append(out, change{oneWorker(&changed), func(c *contract.TrainingConfig, _ *Data) { oneWorker(c) }})
			continue
		}
		out = append(out, change{set("training.workers", n), func(c *contract.TrainingConfig, _ *Data) { c.Workers = n }})
	}
	if !m.Torch.shares() && !m.Torch.Sharded {
		out = append(out, change{set("training.sharding", "fsdp"), func(c *contract.TrainingConfig, _ *Data) { c.Sharding = "fsdp" }})
	}
	return out
}

// oneWorker changes c to a single worker and returns the changed settings.
func oneWorker(c *contract.TrainingConfig) []assignment {
	settings := set("training.workers", 1)
	if c.Sharding == "fsdp" {
		settings = append(settings, assignment{"training.sharding", "none"})
	}
	c.Workers, c.Sharding = 1, "none"
	return settings
}

// shorter returns the data with all samples cut to length.
func (d Data) shorter(length int) Data {
	d.Length = min(d.Length, length)
	d.Lengths = slices.Clone(d.Lengths)
	for i := range d.Lengths {
		d.Lengths[i] = min(d.Lengths[i], length)
	}
	return d
}
