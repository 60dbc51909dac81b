package ner

import (
	"fmt"
	"math"

	"github.com/tunemesh/tunemesh/trainer/lm/kernel"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
)

// shape is what config.json says about a model.
type shape struct {
	ModelType string            `json:"model_type"`
	Arch      []string          `json:"architectures"`
	Hidden    int               `json:"hidden_size"`
	Layers    int               `json:"num_hidden_layers"`
	Heads     int               `json:"num_attention_heads"`
	Inner     int               `json:"intermediate_size"`
	Act       string            `json:"hidden_act"`
	Positions int               `json:"max_position_embeddings"`
	Eps       float64           `json:"layer_norm_eps"`
	Vocab     int               `json:"vocab_size"`
	Labels    map[string]string `json:"id2label"`
}

type linear struct {
	w       []float32 // [out, in]
	bias    []float32
	in, out int
}

type layerNorm struct{ gain, bias []float32 }

type layer struct {
	query, key, value, mixed linear
	afterAttention           layerNorm
	up, down                 linear
	afterInner               layerNorm
}

// bert computes the encoder of BERT and one score for each label and token.
type bert struct {
	shape
	words, positions, kinds []float32
	embedded                layerNorm
	layers                  []layer
	labels                  linear
	kernel                  *kernel.Engine
}

// reader collects the first error while a model is read.
type reader struct {
	file *weights.File
	err  error
}

func (r *reader) tensor(name string, want int) []float32 {
	if r.err != nil {
		return nil
	}
	values, dims, err := r.file.Float32(name)
	if err == nil && len(values) != want {
		err = fmt.Errorf("tensor %s has the shape %v, want %d values", name, dims, want)
	}
	r.err = err
	return values
}

func (r *reader) linear(name string, in, out int) linear {
	return linear{r.tensor(name+".weight", in*out), r.tensor(name+".bias", out), in, out}
}

func (r *reader) norm(name string, size int) layerNorm {
	return layerNorm{r.tensor(name+".weight", size), r.tensor(name+".bias", size)}
}

func readBERT(path string, s shape) (*bert, error) {
	f, err := weights.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	r, h := &reader{file: f}, s.Hidden
	b := &bert{
		shape: s, kernel: kernel.New(kernel.Best()),
		words:     r.tensor("bert.embeddings.word_embeddings.weight", s.Vocab*h),
		positions: r.tensor("bert.embeddings.position_embeddings.weight", s.Positions*h),
		kinds:     r.tensor("bert.embeddings.token_type_embeddings.weight", 2*h),
		embedded:  r.norm("bert.embeddings.LayerNorm", h),
		labels:    r.linear("classifier", h, len(s.Labels)),
	}
	for i := range s.Layers {
		at := fmt.Sprintf("bert.encoder.layer.%d.", i)
		b.layers = append(b.layers, layer{
			query: r.linear(at+"attention.self.query", h, h),
			key:   r.linear(at+"attention.self.key", h, h), value: r.linear(at+"attention.self.value", h, h),
			mixed: r.linear(at+"attention.output.dense", h, h), afterAttention: r.norm(at+"attention.output.LayerNorm", h),
			up:   r.linear(at+"intermediate.dense", h, s.Inner),
			down: r.linear(at+"output.dense", s.Inner, h), afterInner: r.norm(at+"output.LayerNorm", h),
		})
	}
	return b, r.err
}

// scores returns a row of label scores for each token. The sequences follow each other without padding,
// and a token sees those of its own sequence only.
func (b *bert) scores(sequences [][]int32) (out []float32) {
	b.kernel.With(func() { out = b.forward(sequences) })
	return out
}

func (b *bert) forward(sequences [][]int32) []float32 {
	h, rows, longest := b.Hidden, 0, 0
	for _, s := range sequences {
		rows, longest = rows+len(s), max(longest, len(s))
	}
	x := make([]float32, 0, rows*h)
	for _, s := range sequences {
		for at, token := range s {
			word, position := b.words[int(token)*h:], b.positions[at*h:]
			for i := range h {
				x = append(x, word[i]+position[i]+b.kinds[i])
			}
		}
	}
	b.normalize(x, b.embedded)
	q, k, v, mixed := make([]float32, rows*h), make([]float32, rows*h), make([]float32, rows*h), make([]float32, rows*h)
	y, inner := make([]float32, rows*h), make([]float32, rows*b.Inner)
	chances := make([]float32, b.Heads*longest*longest)
	for _, l := range b.layers {
		b.apply(l.query, q, x)
		b.apply(l.key, k, x)
		b.apply(l.value, v, x)
		at := 0
		for _, s := range sequences {
			b.attend(mixed[at*h:], q[at*h:], k[at*h:], v[at*h:], chances, len(s))
			at += len(s)
		}
		b.apply(l.mixed, y, mixed)
		b.kernel.Add(x, y)
		b.normalize(x, l.afterAttention)
		b.apply(l.up, inner, x)
		b.kernel.Rows(rows, b.Inner, func(r0, r1 int) { gelu(inner[r0*b.Inner : r1*b.Inner]) })
		b.apply(l.down, y, inner)
		b.kernel.Add(x, y)
		b.normalize(x, l.afterInner)
	}
	out := make([]float32, rows*b.labels.out)
	b.apply(b.labels, out, x)
	return out
}

func (b *bert) apply(l linear, out, in []float32) {
	rows := len(in) / l.in
	for i := range rows {
		copy(out[i*l.out:], l.bias)
	}
	b.kernel.Gemm(kernel.Product{C: kernel.F32(out, rows, l.out), Add: true,
		Terms: []kernel.Term{{A: kernel.F32(in, rows, l.in), B: kernel.F32(l.w, l.out, l.in).T()}}})
}

// attend mixes the values of one sequence, in which every token sees every other.
func (b *bert) attend(out, q, k, v, chances []float32, n int) {
	h, size := b.Hidden, b.Hidden/b.Heads
	first, second := make([]kernel.Product, b.Heads), make([]kernel.Product, b.Heads)
	for i := range b.Heads {
		head := func(all []float32) kernel.Matrix { return kernel.F32Stride(all[i*size:], n, size, h) }
		p := kernel.F32(chances[i*n*n:], n, n)
		first[i] = kernel.Product{C: p, Terms: []kernel.Term{{A: head(q), B: head(k).T()}}}
		second[i] = kernel.Product{C: head(out), Terms: []kernel.Term{{A: p, B: head(v)}}}
	}
	b.kernel.Gemm(first...)
	scale := 1 / math.Sqrt(float64(size))
	b.kernel.Rows(b.Heads*n, n, func(r0, r1 int) {
		for r := r0; r < r1; r++ {
			softmax(chances[r*n:(r+1)*n], scale)
		}
	})
	b.kernel.Gemm(second...)
}

func (b *bert) normalize(x []float32, by layerNorm) {
	h := b.Hidden
	b.kernel.Rows(len(x)/h, h, func(r0, r1 int) {
		for r := r0; r < r1; r++ {
			row := x[r*h : (r+1)*h]
			var mean, spread float64
			for _, v := range row {
				mean += float64(v)
			}
			mean /= float64(h)
			for _, v := range row {
				spread += (float64(v) - mean) * (float64(v) - mean)
			}
			scale := 1 / math.Sqrt(spread/float64(h)+b.Eps)
			for i, v := range row {
				row[i] = float32((float64(v)-mean)*scale)*by.gain[i] + by.bias[i]
			}
		}
	})
}

func softmax(row []float32, scale float64) {
	most := row[0]
	for _, v := range row {
		most = max(most, v)
	}
	sum := 0.0
	for i, v := range row {
		e := math.Exp(float64(v-most) * scale)
		row[i] = float32(e)
		sum += e
	}
	for i := range row {
		row[i] = float32(float64(row[i]) / sum)
	}
}

// cumulative holds the normal distribution's cumulative function from -geluRange to geluRange. Straight
// lines between its values are off by at most 2e-7, and much faster than math.Erf, which otherwise takes a
// quarter of the time.
const geluRange, geluSteps = 6, 512

var cumulative = func() (out [2*geluRange*geluSteps + 2]float32) {
	for i := range out {
		out[i] = float32(0.5 * (1 + math.Erf((float64(i)/geluSteps-geluRange)/math.Sqrt2)))
	}
	return out
}()

func gelu(x []float32) {
	for i, v := range x {
		at := (min(max(v, -geluRange), geluRange) + geluRange) * geluSteps
		n := int(at)
		x[i] = v * (cumulative[n] + (at-float32(n))*(cumulative[n+1]-cumulative[n]))
	}
}
