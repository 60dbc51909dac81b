package gguf

import (
	"fmt"
	"strconv"
	"strings"
)

// mix determines the format of each tensor in a file.
type mix struct {
	base     Type   // format of most matrices
	fileType uint32 // general.file_type (llama_ftype)
	k        bool   // Q4_K_M: some matrices get more bits
	layers   int
	tied     bool // the output uses the embedding matrix
}

// mixes holds the mix for each Options.Type.
var mixes = map[string]mix{
	"": {base: F16, fileType: 1}, "F16": {base: F16, fileType: 1}, "F32": {base: F32, fileType: 0}, "BF16": {base: BF16, fileType: 32},
	"Q8_0": {base: Q8_0, fileType: 7}, "Q4_K_M": {base: Q4_K, fileType: 15, k: true},
}

func (o Options) mix(layers int, tied bool) (mix, error) {
	m, ok := mixes[o.Type]
	if !ok {
		return mix{}, fmt.Errorf("unknown type %q: choose F16, BF16, F32, Q8_0 or Q4_K_M", o.Type)
	}
	m.layers, m.tied = layers, tied
	return m, nil
}

// typeOf returns the format of one tensor. Vectors are F32, as llama.cpp requires.
// Matrices get the same formats as in llama.cpp (llama_tensor_get_type in
// llama-quant.cpp) for models without experts. With Q4_K_M, the output matrix is Q6_K,
// and so are attn_v and ffn_down in the layers that benefit most. If the rows do not fill
// blocks of 256, the matrix gets a format with blocks of 32 and a similar number of bits.
// If they do not fill those either, it is F16.
func (m mix) typeOf(name string, shape []int) Type {
	if len(shape) < 2 {
		return F32
	}
	t, cols := m.base, int64(shape[len(shape)-1])
	if m.k {
		output := name == "output.weight" || m.tied && name == "token_embd.weight"
		switch layer, part, _ := layerOf("blk.", name); {
		case output && cols%256 != 0:
			t = Q8_0
		case output, (part == "attn_v.weight" || part == "ffn_down.weight") && moreBits(layer, m.layers):
			t = Q6_K
		}
	}
	return fallback(t, cols)
}

// fallback does the same as tensor_type_fallback in llama-quant.cpp.
func fallback(t Type, cols int64) Type {
	fits := func(t Type) bool { _, elems, _, _ := t.layout(); return cols%elems == 0 }
	if !fits(t) {
		switch t {
		case Q4_K:
			t = Q5_0
		case Q6_K:
			t = Q8_0
		}
	}
	if !fits(t) {
		return F16
	}
	return t
}

// moreBits selects the first and last eighth of the layers and every third layer between them
// (use_more_bits in llama-quant.cpp).
func moreBits(layer, layers int) bool {
	return layer < layers/8 || layer >= 7*layers/8 || (layer-layers/8)%3 == 2
}

// layerOf splits a name with a prefix, such as "blk." in "blk.3.attn_v.weight", into the layer 3 and the rest.
func layerOf(prefix, name string) (layer int, part string, ok bool) {
	rest, ok := strings.CutPrefix(name, prefix)
	number, part, found := strings.Cut(rest, ".")
	layer, _ = strconv.Atoi(number)
	return layer, part, ok && found && layer >= 0 && strconv.Itoa(layer) == number
}

// Types returns the number of matrices by the name of their format. It shows which
// matrices did not get the requested format.
func (f *File) Types() map[string]int {
	out := map[string]int{}
	for _, t := range f.Tensors() {
		if len(t.Shape) > 1 {
			out[t.Type.String()]++
		}
	}
	return out
}
