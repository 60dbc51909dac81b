// Package modeltest makes untrained models, for tests and as the start of pretraining. The program does not link it.
package modeltest

import (
	"encoding/binary"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/trainer/lm/model"
)

// Random returns an untrained model with float32 weights. Weights are normally distributed with standard deviation
// 0.02; those that write to the residual stream are scaled by 1/√(2·layers), as in GPT-2. Gains are one and biases zero.
func Random(cfg model.Config, seed uint64) (*model.Model, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	rng, src := rand.New(rand.NewPCG(seed, 0x74756e656d657368)), source{}
	plusOne := cfg.Architectures[0] == "Gemma3ForCausalLM" // its norms multiply by 1 + weight
	for _, spec := range cfg.Tensors() {
		std := 0.02
		if strings.HasSuffix(spec.Name, "o_proj.weight") || strings.HasSuffix(spec.Name, "down_proj.weight") {
			std /= math.Sqrt(2 * float64(cfg.NumLayers))
		}
		data := make([]byte, 0, 4*spec.Len())
		for range spec.Len() {
			var v float32
			if len(spec.Shape) > 1 {
				v = float32(rng.NormFloat64() * std)
			} else if !plusOne && !strings.HasSuffix(spec.Name, ".bias") {
				v = 1
			}
			data = binary.LittleEndian.AppendUint32(data, math.Float32bits(v))
		}
		src[spec.Name] = tensor{spec.Shape, data}
	}
	return model.Load(cfg, src, model.Stored)
}

type tensor struct {
	shape []int
	data  []byte
}

// source implements model.Source.
type source map[string]tensor

func (s source) Names() []string { return slices.Collect(maps.Keys(s)) }

func (s source) Tensor(name string) (string, []int, []byte, error) {
	return "F32", s[name].shape, s[name].data, nil
}
