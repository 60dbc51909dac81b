package inference

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// precisions maps the names that users give to how weights are held in memory:
// stored keeps the precision of the files; q8 rounds weights and activations to 8 bits,
// which is faster.
var precisions = map[string]model.Precision{"stored": model.Stored, "f32": model.F32, "bf16": model.BF16, "q8": model.Q8}

// PrecisionChoice is the precision that a model is served in, and why.
type PrecisionChoice struct {
	Name   string // stored, f32, bf16 or q8
	Reason string
	// WeightBytes is the memory of the weights, mapped files included.
	WeightBytes int64
	// RequestBytes is the memory of the key/value cache of one request that fills the
	// context.
	RequestBytes int64
}

// String returns the line that users see.
func (c PrecisionChoice) String() string {
	return fmt.Sprintf("precision is %s: %s; the weights take %s, each request up to %s",
		c.Name, c.Reason, human.Memory(c.WeightBytes), human.Memory(c.RequestBytes))
}

const (
	// servedTokens is the request length that auto reserves memory for.
	servedTokens = 2048
	programBytes = 64 << 20
)

// ChoosePrecision resolves the precision auto: the first of stored, bf16 and q8 for which
// the weights and the key/value caches of concurrent requests of up to 2,048 tokens fit in
// free bytes (0: unknown). If none fits, it returns an error of class resources. Any other
// precision is used as given, without checking the memory.
func ChoosePrecision(f tuned.Files, precision string, concurrent int, free int64) (PrecisionChoice, error) {
	size, err := measure(cmp.Or(f.Full, f.Base))
	if err != nil {
		return PrecisionChoice{}, err
	}
	as := func(p, reason string) (PrecisionChoice, error) {
		return PrecisionChoice{Name: p, Reason: reason, WeightBytes: size.weights(p), RequestBytes: size.cache(size.context)}, nil
	}
	if precision != "auto" {
		if _, ok := precisions[precision]; !ok {
			return PrecisionChoice{},
				fmt.Errorf("inference: unknown precision %q: choose one of %s", precision, strings.Join(contract.ServedPrecisions, ", "))
		}
		return as(precision, "as requested")
	}
	if free == 0 {
		return as("stored", "exact; the amount of free memory is unknown")
	}
	need := func(p string) int64 {
		return size.weights(p) + int64(max(concurrent, 1))*size.cache(min(size.context, servedTokens)) + programBytes
	}
	if need("stored") <= free {
		return as("stored", fmt.Sprintf("exact, and fits in the %s of free memory", human.Memory(free)))
	}
	for _, p := range []string{"bf16", "q8"} {
		if need(p) <= free {
			return as(p, fmt.Sprintf("the stored precision needs %s, but only %s is free", human.Memory(need("stored")), human.Memory(free)))
		}
	}
	return PrecisionChoice{}, &contract.Error{Class: contract.ClassResources, Code: "OUT_OF_MEMORY", Field: "inference.precision",
		Message: fmt.Sprintf("the model needs %s even in 8 bits, but only %s is free", human.Memory(need("q8")), human.Memory(free)),
		Hint:    "serve a smaller model or free some memory; to skip this check, set the precision explicitly"}
}

// measured holds the numbers that determine how much memory a model needs.
type measured struct {
	vectors  int64            // number of values in norms and biases
	matrices map[string]int64 // number of values by stored dtype
	perToken int64            // number of cached keys and values per token
	context  int
}

func measure(dir string) (measured, error) {
	cfg, err := tuned.Config(dir)
	if err != nil {
		return measured{}, err
	}
	files, err := weights.Open(dir)
	if err != nil {
		return measured{}, tuned.Unusable(err)
	}
	defer files.Close()
	if cfg, err = cfg.Untied(files); err != nil {
		return measured{}, tuned.Unusable(err)
	}
	m := measured{matrices: map[string]int64{}, perToken: int64(2 * cfg.NumLayers * cfg.NumKVHeads * cfg.HeadDim), context: cfg.MaxPositions}
	for _, spec := range cfg.Tensors() {
		if len(spec.Shape) != 2 {
			m.vectors += int64(spec.Len())
			continue
		}
		info, _ := files.Info(spec.Name) // Load reports missing tensors
		m.matrices[info.DType] += int64(spec.Len())
	}
	return m, nil
}

func (m measured) weights(precision string) int64 {
	bytes := 4 * m.vectors
	for dtype, n := range m.matrices {
		switch {
		case precision == "q8":
			bytes += 9 * n / 8
		case precision == "bf16", precision == "stored" && dtype == weights.BF16:
			bytes += 2 * n
		default: // F16 becomes F32: bfloat16 has fewer fraction bits
			bytes += 4 * n
		}
	}
	return bytes
}

// cache returns the bytes of the key/value cache for a number of tokens.
func (m measured) cache(tokens int) int64 { return 4 * m.perToken * int64(tokens) }
