package assistant

import (
	"math"
	"slices"

	"github.com/tunemesh/tunemesh/api"
)

// curve has the figures of a loss over the steps of a training run that do not depend on its scale.
type curve struct {
	points []api.MetricPoint
	smooth []float64 // medians of a few neighbors
	start  float64   // at the beginning
	end    float64   // in the last fifth
	lowest float64   // of smooth
}

func curveOf(points []api.MetricPoint) curve {
	c := curve{points: slices.DeleteFunc(slices.Clone(points), func(p api.MetricPoint) bool {
		return math.IsNaN(p.Value) || math.IsInf(p.Value, 0)
	})}
	n := len(c.points)
	if n == 0 {
		return c
	}
	width := max(1, min(n/12, 15))
	for i := range n {
		c.smooth = append(c.smooth, c.median(i-width, i+width+1))
	}
	c.start, c.end = c.median(0, max(1, min(n/10, 5))), c.median(n-max(1, n/5), n)
	c.lowest = slices.Min(c.smooth)
	return c
}

// median returns the median of the values from one index to before another.
func (c curve) median(from, to int) float64 {
	from, to = max(from, 0), min(to, len(c.points))
	if from >= to {
		return math.NaN()
	}
	values := make([]float64, 0, to-from)
	for _, p := range c.points[from:to] {
		values = append(values, p.Value)
	}
	return median(values)
}

func median(values []float64) float64 {
	s := slices.Sorted(slices.Values(values))
	if n := len(s); n%2 == 0 {
		return (s[n/2-1] + s[n/2]) / 2
	}
	return s[len(s)/2]
}

// first returns the first loss for people, who see it in the chart. If it was an unusually low one, that is
// the usual loss at the beginning.
func (c curve) first() float64 { return max(c.points[0].Value, c.start) }

// drop returns by which part of its first value the curve has fallen.
func (c curve) drop() float64 { return (c.start - c.end) / max(c.start, 1e-9) }

// climb returns the largest lasting rise: how many times higher the curve was than at an earlier step,
// by how much, and the index of the top.
func (c curve) climb() (times, by float64, top int) {
	low := math.Inf(1)
	for i, v := range c.smooth {
		if low = min(low, v); v-low > by {
			times, by, top = v/max(low, 1e-9), v-low, i
		}
	}
	return times, by, top
}

// healthy reports whether a curve of validation losses has fallen and stayed near its lowest value.
func (c curve) healthy() bool {
	n := len(c.points)
	return n >= 3 && c.points[n-1].Value < 0.97*c.points[0].Value && c.points[n-1].Value < 1.05*c.lowest
}

// settled reports whether most of the fall of a curve of validation losses came before its second point. A
// learning rate that decreases alone does not make a curve so flat.
func (c curve) settled() bool {
	n := len(c.points)
	return n >= 4 && c.points[0].Value-c.points[1].Value > 0.8*(c.points[0].Value-c.points[n-1].Value)
}

// peak returns the index at which the curve was highest, if it rose clearly above its first value and then
// fell, or -1. That is how a training run with too high a learning rate begins.
func (c curve) peak(first float64) int {
	if len(c.points) < enoughPoints {
		return -1
	}
	top, height := -1, max(first, c.points[0].Value)*max(1.12, 1+1.9*c.rough())
	for i := 1; i < len(c.points)-1; i++ {
		if m := c.median(i-1, i+2); m > height && i*5 < len(c.points)*3 {
			top, height = i, m
		}
	}
	if top < 0 || c.end > 0.85*height || math.Abs(c.drop()) < 0.15 {
		return -1
	}
	return top
}

// unfinished returns which part of the whole fall happened in the last quarter. It is 0.25 for a
// straight line, and near 0 for a curve that has become flat.
func (c curve) unfinished() float64 {
	n := len(c.points)
	if fall := c.start - c.end; n >= 8 && fall > 0 {
		return (c.median(n/2, n*3/4) - c.median(n*3/4, n)) / fall
	}
	return 0
}

// rough returns how much neighboring points differ, compared with their height.
func (c curve) rough() float64 {
	var steps []float64
	for i := 1; i < len(c.points); i++ {
		steps = append(steps, math.Abs(c.points[i].Value-c.points[i-1].Value)/max(c.smooth[i], 1e-9))
	}
	if len(steps) == 0 {
		return 0
	}
	return median(steps)
}

// spikes returns the points that are far above their neighbors, which are normal.
func (c curve) spikes() (out []api.MetricPoint) {
	const around = 6
	for i, p := range c.points {
		if i == 0 || p.Value < 1.2*c.median(i-around, i) {
			continue // the beginning of a fall
		}
		var near, off []float64
		for k := max(0, i-around); k < min(len(c.points), i+around+1); k++ {
			if k != i {
				near = append(near, c.points[k].Value)
			}
		}
		if len(near) < around {
			continue
		}
		m := median(near)
		for _, v := range near {
			off = append(off, math.Abs(v-m))
		}
		if i+1 < len(c.points) && c.points[i+1].Value-m > 0.25*(p.Value-m) {
			continue // it takes several steps to recover: that is no single bad batch
		}
		if p.Value > 2*m && p.Value-m > 6*median(off) && p.Value-m > 0.4*c.start {
			out = append(out, p)
		}
	}
	return out
}
