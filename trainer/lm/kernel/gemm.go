package kernel

import "fmt"

// Term is one product A·B in a sum of products. A is float32; B may also be bfloat16 or
// quantized. Both may be transposed.
type Term struct {
	A, B Matrix
	// Round rounds the values of A to bfloat16 before multiplying. A must not be
	// transposed, and B must be bfloat16. Sums stay float32.
	Round bool

	paired bool       // A holds pairs
	left   *blocksOf8 // A as codes, for products with integers
}

// tile is a register tile with micro-kernels for up to mr rows by nr columns.
type tile struct {
	mr, nr int
	// full[i] computes i rows by nr columns, and half[i] i rows by nr/2 columns. half may be
	// nil.
	full, half []microKernel
	// paired and pairedHalf do the same for pairs of bfloat16, with roundPairs and packPairs
	// for their operands. They are nil if the processor does not support this.
	paired, pairedHalf []microKernel
	roundPairs         func(dst, src []float32)
	packPairs          func(dst []float32, w int, src []uint16, rs, cs, kc, nw int)
	// narrow is the tile for results with at most its nr columns, or nil.
	narrow *tile
	pack   packers
	// decode decodes blocks of a quantized matrix.
	decode dequantizer
}

// microKernel computes C = A·B, or C += A·B with add. C consists of tiles blocks of rows
// by panels blocks of columns, and its rows are ldc values apart. Element (i, k) of A is
// a[i*rs+k*cs], and element (k, j) of B is b[k*nr+j]; the panels of B follow each other.
//
// Each element is one chain of fused multiply-adds in the order of k that starts with C's
// value or with zero. So dividing k or the matrix into blocks does not change the result.
type microKernel func(c []float32, ldc int, a []float32, rs, cs int, b []float32, kc int, add bool, panels, tiles int)

const (
	blockK    = 512 // columns of A per pass, so that a packed panel of B fits in L2
	blockRows = 640 // maximum number of rows of C per task
)

// Product is one result of Gemm: C = Σ A·B over the terms, or C += Σ A·B if Add is set. C
// must be float32, not transposed, and must not overlap an operand.
type Product struct {
	C     Matrix
	Add   bool
	Terms []Term
}

// Gemm computes independent products in parallel. One product with several terms is
// faster than one call per term, because C stays in the cache. Several products in one
// call keep the workers busier than separate calls.
func (e *Engine) Gemm(products ...Product) {
	round, integers := false, false
	for _, p := range products {
		checkTerms(p.C, p.Terms)
		integers = integers || p.byIntegers()
		for _, t := range p.Terms {
			round = round || t.Round
		}
	}
	if round {
		products = e.roundTerms(products)
	}
	if integers {
		products = e.roundForIntegers(products)
	}
	tasks := e.tasks[:0]
	for i := range products {
		tasks = e.cut(tasks, &products[i])
	}
	e.tasks = tasks
	e.Parallel(len(tasks), func(w, i int) {
		b := tasks[i]
		if b.dot {
			e.dotBlock(b.p, b.n0, b.n1)
			return
		}
		b.t.gemmBlock(&e.scratch[w], b.p.C, b.p.Add, b.p.Terms, b.m0, b.m1, b.n0, b.n1)
	})
}

// block is the part of a product that one task computes.
type block struct {
	p              *Product
	t              *tile
	m0, m1, n0, n1 int
	dot            bool
}

// cut divides a product into tasks and appends them to tasks.
func (e *Engine) cut(tasks []block, p *Product) []block {
	c := p.C
	if c.rows == 0 || c.cols == 0 {
		return tasks
	}
	if c.rows <= maxDotRows && canDot(p) {
		for n := 0; n < c.cols; n += dotCols {
			tasks = append(tasks, block{p: p, n0: n, n1: min(c.cols, n+dotCols), dot: true})
		}
		return tasks
	}
	t := e.tile.forProduct(p)
	// Use as few blocks of rows as possible, of equal height, because each block packs the
	// panels of B again.
	blocks := (c.rows + blockRows - 1) / blockRows
	nr, rows := t.nr, ((c.rows+blocks-1)/blocks+t.mr-1)/t.mr*t.mr
	panels := (c.cols + nr - 1) / nr
	// If there are few panels, as with LoRA's rank, use smaller blocks to keep all
	// workers busy.
	for rows > 8*t.mr && panels*((c.rows+rows-1)/rows) < 8 {
		rows = (rows/2 + t.mr - 1) / t.mr * t.mr
	}
	cols := nr
	if panels*((c.rows+rows-1)/rows) >= 32 {
		cols = 2 * nr
	}
	for n := 0; n < c.cols; n += cols {
		for m := 0; m < c.rows; m += rows {
			tasks = append(tasks, block{p: p, t: t, m0: m, m1: min(c.rows, m+rows), n0: n, n1: min(c.cols, n+cols)})
		}
	}
	return tasks
}

// forCols returns the tile for results with the given number of columns.
func (t *tile) forCols(cols int) *tile {
	if t.narrow != nil && cols <= t.narrow.nr {
		return t.narrow
	}
	return t
}

// forProduct returns the tile for a product. It is like forCols, but pairs have no narrow tile.
func (t *tile) forProduct(p *Product) *tile {
	for _, term := range p.Terms {
		if term.paired {
			return t
		}
	}
	return t.forCols(p.C.cols)
}

func checkTerms(c Matrix, terms []Term) {
	if c.f32 == nil && c.rows*c.cols > 0 || c.cs != 1 {
		panic("kernel: the result of Gemm must be a row-major float32 matrix")
	}
	for _, t := range terms {
		if t.A.f32 == nil && t.A.rows*t.A.cols > 0 {
			panic("kernel: the left operand of Gemm must be float32")
		}
		if t.A.rows != c.rows || t.B.cols != c.cols || t.A.cols != t.B.rows {
			panic(fmt.Sprintf("kernel: cannot multiply %dx%d by %dx%d into %dx%d", t.A.rows, t.A.cols, t.B.rows, t.B.cols, c.rows, c.cols))
		}
		if t.Round && t.A.rows*t.A.cols > 0 && (t.A.cs != 1 || t.B.bf16 == nil) {
			panic("kernel: a rounded term needs a left operand that is not transposed and a bfloat16 right operand")
		}
	}
}

// gemmBlock computes the block [m0, m1) x [n0, n1) of C with one worker.
func (t *tile) gemmBlock(s *scratch, c Matrix, add bool, terms []Term, m0, m1, n0, n1 int) {
	width := (n1 - n0 + t.nr - 1) / t.nr * t.nr
	for _, term := range terms {
		a, b := term.A, term.B
		full, half, per := t.full, t.half, 1 // per: values along k per element of A
		if term.paired {
			full, half, per = t.paired, t.pairedHalf, 2
		}
		for k0 := 0; k0 < a.cols; k0 += blockK {
			kc := min(blockK, a.cols-k0)
			steps := (kc + per - 1) / per
			bp := grow(&s.bPack, steps*width)
			for n := n0; n < n1; n += t.nr {
				dst := bp[(n-n0)*steps:]
				if nw := min(n1-n, t.nr); term.paired {
					t.packPairs(dst, t.width(nw), b.bf16[k0*b.rs+n*b.cs:], b.rs, b.cs, kc, nw)
				} else {
					t.packPanel(s, dst, b, k0, kc, n, n+nw)
				}
			}
			whole := (n1 - n0) / t.nr // complete panels; the remaining columns are one more
			rest := n0 + whole*t.nr
			for m, tiles := m0, 0; m < m1; m += tiles * min(t.mr, m1-m) {
				mr := min(t.mr, m1-m)
				tiles = 1
				if a.inPlace() {
					tiles = (m1 - m) / mr
				}
				ap, rs, cs := t.leftTile(s, a, m, mr, k0/per, steps)
				if whole > 0 {
					full[mr](c.f32[m*c.rs+n0:], c.rs, ap, rs, cs, bp, steps, add, whole, tiles)
				}
				if rest == n1 {
					continue
				}
				kernel := full[mr]
				if t.width(n1-rest) < t.nr {
					kernel = half[mr]
				}
				t.run(kernel, s, c.f32[m*c.rs+rest:], c.rs, ap, rs, cs, bp[(rest-n0)*steps:], mr, n1-rest, steps, add, tiles)
			}
			add = true
		}
	}
	if !add { // no terms, or empty ones
		for m := m0; m < m1; m++ {
			clear(c.f32[m*c.rs+n0 : m*c.rs+n1])
		}
	}
}

// run computes tiles of mr rows and nw columns. Micro-kernels always write complete tiles, so
// narrower tiles need a buffer.
func (t *tile) run(kernel microKernel, s *scratch, c []float32, ldc int,
	a []float32, rs, cs int, b []float32, mr, nw, kc int, add bool, tiles int) {
	w := t.width(nw)
	if nw == w {
		kernel(c, ldc, a, rs, cs, b, kc, add, 1, tiles)
		return
	}
	edge := grow(&s.edge, t.mr*t.nr)
	for tile := range tiles {
		a, c := a[tile*mr*rs:], c[tile*mr*ldc:]
		if add {
			for i := range mr {
				copy(edge[i*w:i*w+nw], c[i*ldc:i*ldc+nw])
			}
		}
		kernel(edge, w, a, rs, cs, b, kc, add, 1, 1)
		for i := range mr {
			copy(c[i*ldc:i*ldc+nw], edge[i*w:i*w+nw])
		}
	}
}

// width returns the width of the panel and of the micro-kernel for nw columns.
func (t *tile) width(nw int) int {
	if nw <= t.nr/2 && t.half != nil {
		return t.nr / 2
	}
	return t.nr
}

// leftTile returns the rows [m, m+mr) and columns [k0, k0+kc) of A for a micro-kernel. It
// copies them if the rows would evict each other from the cache.
func (t *tile) leftTile(s *scratch, a Matrix, m, mr, k0, kc int) (data []float32, rs, cs int) {
	data = a.f32[m*a.rs+k0*a.cs:]
	if a.inPlace() || mr == 1 {
		return data, a.rs, a.cs
	}
	stride := kc + 16
	ap := grow(&s.aPack, t.mr*(blockK+16))
	for i := range mr {
		copy(ap[i*stride:i*stride+kc], data[i*a.rs:i*a.rs+kc])
	}
	return ap, stride, 1
}

// inPlace reports whether micro-kernels read this left operand without copying it.
func (m Matrix) inPlace() bool { return m.cs != 1 || m.rs%1024 != 0 }

// packPanel copies the rows [k0, k0+kc) and columns [n0, n1) of B in the order in which
// micro-kernels read them: for each k, nr or nr/2 values, with zeros after n1.
func (t *tile) packPanel(s *scratch, dst []float32, b Matrix, k0, kc, n0, n1 int) {
	w := t.width(n1 - n0)
	if b.q != nil {
		t.packQuantized(s, dst, w, b, k0, kc, n0, n1)
		return
	}
	off := k0*b.rs + n0*b.cs
	switch {
	case b.cs == 1 && b.f32 != nil:
		t.pack.rowsF32(dst, w, b.f32[off:], b.rs, kc, n1-n0)
	case b.cs == 1:
		t.pack.rowsBF16(dst, w, b.bf16[off:], b.rs, kc, n1-n0)
	case b.rs == 1 && b.f32 != nil:
		t.pack.colsF32(dst, w, b.f32[off:], b.cs, kc, n1-n0)
	case b.rs == 1 && b.bf16 != nil:
		t.pack.colsBF16(dst, w, b.bf16[off:], b.cs, kc, n1-n0)
	default:
		panic("kernel: the right operand of Gemm needs contiguous rows or columns")
	}
}
