package model

import (
	"fmt"
	"math"

	"github.com/tunemesh/tunemesh/trainer/lm/kernel"
)

// Param is one trainable tensor. LossAndGrad adds to Grad; the optimizer reads Grad and
// updates Data in place.
type Param struct {
	// Name is Hugging Face's for weights ("model.norm.weight") and PEFT's for
	// adapters ("base_model.model.model.layers.0.self_attn.q_proj.lora_A.weight").
	Name  string
	Shape []int
	Data  []float32
	Grad  []float32
	// Norm marks the gain of a norm or a bias, which get no weight decay.
	Norm bool
}

// linear is one projection, y = W·x + bias + s·B·A·x.
type linear struct {
	out, in  int
	w        weights
	bias     []float32 // nil without one
	grad     []float32 // nil while W is frozen
	biasGrad []float32
	a, b     *Param // nil without an adapter: A is [rank, in], B is [out, rank]
}

// norm is one RMSNorm. The zero value means that there is no norm.
type norm struct {
	weight  []float32
	grad    []float32 // nil while frozen
	plusOne bool
	sum     []float32 // 1 + weight, if plusOne
}

func (n *norm) present() bool { return n.weight != nil }

// gain returns the factors of the norm. It recomputes 1 + weight on every call, because
// training changes the weights; that costs little compared with applying the norm.
func (n *norm) gain() []float32 {
	if !n.plusOne {
		return n.weight
	}
	for i, w := range n.weight {
		n.sum[i] = 1 + w
	}
	return n.sum
}

// block is one decoder layer.
type block struct {
	norms [numNorms]norm
	lin   [numLinears]linear
	heads kernel.Heads
	rope  *ropeTable
}

// Model is a decoder with its weights and, after AddLoRA or TrainAll, its trainable
// tensors. It is not safe for concurrent use; each call uses all processors.
type Model struct {
	cfg      Config
	eng      *kernel.Engine
	embed    weights
	embedG   []float32
	blocks   []block
	norm     norm
	head     weights // equal to embed if tied
	headG    []float32
	params   []*Param
	lora     *LoRAConfig
	arch     architecture
	ropes    []*ropeTable
	step     uint64
	loraSeed uint64
	recomp   bool
	rounds   bool
	work     workspace
}

// Load builds a model from the weights in src, converted to precision p. Every tensor of the config must exist
// with its exact shape. Other tensors are an error, except for a redundant lm_head of tied models and rotary caches.
func Load(cfg Config, src Source, p Precision) (*Model, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	known := map[string]bool{headName: cfg.TieWordEmbeddings}
	got, slab := map[string]weights{}, &kernel.Slab{}
	for _, spec := range cfg.Tensors() {
		w, err := readTensor(src, spec)
		if err != nil {
			return nil, err
		}
		got[spec.Name] = p.convert(spec, w, slab)
		if r, ok := src.(Releaser); ok && !got[spec.Name].aliases(w) {
			r.Release(spec.Name)
		}
		known[spec.Name] = true
	}
	for l := range cfg.NumLayers {
		known[fmt.Sprintf("model.layers.%d.self_attn.rotary_emb.inv_freq", l)] = true
	}
	for _, name := range src.Names() {
		if !known[name] {
			return nil, fmt.Errorf("model: unexpected tensor %s: %s with this config.json does not have it", name, cfg.arch().name)
		}
	}
	return build(cfg, got), nil
}

func build(cfg Config, got map[string]weights) *Model {
	m := &Model{cfg: cfg, arch: cfg.arch(), eng: kernel.New(kernel.Best())}
	global, local := cfg.ropeTables()
	m.ropes = []*ropeTable{global}
	if local != nil {
		m.ropes = append(m.ropes, local)
	}
	m.embed = got[embedName]
	m.head = m.embed
	if !cfg.TieWordEmbeddings {
		m.head = got[headName]
	}
	newNorm := func(name string) norm {
		if name == "" {
			return norm{}
		}
		n := norm{weight: got[name].float32s(), plusOne: m.arch.plusOne}
		if n.plusOne {
			n.sum = make([]float32, len(n.weight))
		}
		return n
	}
	m.norm = newNorm(normName)
	m.blocks = make([]block, cfg.NumLayers)
	for l := range m.blocks {
		b := &m.blocks[l]
		b.heads = kernel.Heads{Q: cfg.NumHeads, KV: cfg.NumKVHeads, Dim: cfg.HeadDim, Window: cfg.window(l)}
		if cfg.QueryScalar > 0 {
			b.heads.Scale = 1 / math.Sqrt(cfg.QueryScalar)
		}
		if b.rope = global; cfg.local(l) {
			b.rope = local
		}
		for n := range b.norms {
			b.norms[n] = newNorm(m.arch.normPath(l, n))
		}
		for w := range b.lin {
			out, in := cfg.linearShape(w)
			b.lin[w] = linear{out: out, in: in, w: got[linearPath(l, w)+".weight"]}
			if m.arch.biased[w] {
				b.lin[w].bias = got[linearPath(l, w)+".bias"].float32s()
			}
		}
	}
	return m
}

// Config returns the model's shape.
func (m *Model) Config() Config { return m.cfg }

// SetEngine replaces the kernels, for example with the pure-Go ones.
func (m *Model) SetEngine(e *kernel.Engine) { m.eng = e }

// Kernels returns the name of the kernels in use, for example "avx512", "avx2" or
// "pure-go".
func (m *Model) Kernels() string { return m.eng.ISA().String() }

// SetRecompute makes LossAndGrad keep only the input of each layer and recompute the other
// activations in the backward pass. This takes about a third more work and a fraction of the
// memory. The results are the same bit for bit.
func (m *Model) SetRecompute(on bool) { m.recomp = on }

// SetRounding makes products with frozen bfloat16 weights round the other operand, which is
// an activation or its gradient, to bfloat16 too (kernel.Term.Round). They take half the time
// on a processor with AVX512_BF16. Sums, adapters, attention, norms, the loss and Sessions
// stay in float32.
func (m *Model) SetRounding(on bool) { m.rounds = on }

func (m *Model) roundsFor(w weights) bool { return m.rounds && w.bf16 != nil }

// SetStep sets the number from which the next LossAndGrad derives its LoRA dropout masks.
// Give every micro-batch its own number, and the same one after a resume.
func (m *Model) SetStep(step uint64) { m.step = step }
