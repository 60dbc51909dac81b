package plan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/human"
)

// Pack divides the samples of a step, given by their lengths in tokens, into micro-batches
// of at most budget tokens, and returns their indexes. It uses first-fit decreasing, which
// gives few micro-batches. A sample longer than budget gets its own. With padded, for an
// engine that pads all rows to the longest one, padding counts too, and only samples of
// neighboring length share a micro-batch. The result depends only on the arguments; the
// longest sample of each micro-batch comes first.
func Pack(lengths []int, budget int, padded bool) [][]int {
	order := make([]int, len(lengths))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(lengths[b], lengths[a]) })
	var micros [][]int
	var taken []int // tokens of each micro-batch
	fits := func(at, n int) bool {
		if padded {
			n = lengths[micros[at][0]]
		}
		return taken[at]+n <= budget
	}
	open := 0 // all micro-batches before it are full
	for _, i := range order {
		n, least := lengths[i], lengths[order[len(order)-1]]
		for open < len(micros) && !fits(open, n) && (padded || !fits(open, least)) {
			open++
		}
		at := open
		for at < len(micros) && !fits(at, n) {
			at++
		}
		if at == len(micros) {
			micros, taken = append(micros, nil), append(taken, 0)
		}
		micros[at] = append(micros[at], i)
		if padded {
			n = lengths[micros[at][0]]
		}
		taken[at] += n
	}
	return micros
}

// micro is one way to divide a step of batch times accumulation samples into
// micro-batches: of batch samples each, or of up to packing tokens.
type micro struct {
	batch, accumulation int
	packing             int // maximum tokens per micro-batch; 0: batch samples each
}

func (m micro) samples() int { return m.batch * m.accumulation }

// microsOf lists the ways to divide a step that the config allows, largest micro-batches
// first. If sample lengths differ a lot, it packs by tokens instead of using fewer samples
// per micro-batch: that needs the same memory and fewer micro-batches.
func microsOf(c contract.TrainingConfig, m Machine, d Data) []micro {
	accumulation := func(batch int) int {
		switch {
		case c.GradientAccum > 0:
			return c.GradientAccum
		case c.BatchSize > 0:
			return 1
		}
		return wantedSamples / batch
	}
	if c.BatchSize > 0 || c.PackingTokens > 0 {
		batch := cmp.Or(c.BatchSize, wantedSamples)
		return []micro{{batch, accumulation(batch), c.PackingTokens}}
	}
	out := []micro{{wantedSamples, accumulation(wantedSamples), 0}}
	for b := wantedSamples / 2; b >= 1; b /= 2 {
		if m.Torch == nil && d.packs(b) {
			out = append(out, micro{wantedSamples, accumulation(wantedSamples), d.tokens(b)})
		} else {
			out = append(out, micro{b, accumulation(b), 0})
		}
	}
	return out
}

// packs reports whether packing pays off: whether the tokens of the batch longest samples
// hold clearly more than batch samples of average length.
func (d Data) packs(batch int) bool {
	const minGain = 1.25
	return len(d.Lengths) > batch && float64(d.tokens(batch)) >= minGain*float64(batch)*d.mean()
}

// mean returns the average length, or the assumed length if the data is not known.
func (d Data) mean() float64 {
	if len(d.Lengths) == 0 {
		return float64(d.Length)
	}
	sum := 0
	for _, l := range d.Lengths {
		sum += l
	}
	return float64(sum) / float64(len(d.Lengths))
}

// largest counts the tokens in the largest possible micro-batch, including padding if the
// engine pads.
func (d Data) largest(w micro, m Machine) int {
	tokens := d.tokens
	if m.Torch != nil {
		tokens = func(batch int) int { return batch * d.longest() }
	}
	if w.packing == 0 {
		return tokens(w.batch)
	}
	return max(d.longest(), min(w.packing, tokens(w.samples())))
}

// packingReason explains what packing does for a step of the planned training run. configured
// means that the job sets training.packing_tokens.
func packingReason(c contract.TrainingConfig, configured bool, m Machine, d Data) string {
	samples := c.BatchSize * c.GradientAccum
	count := max(1, (int(float64(samples)*d.mean())+c.PackingTokens-1)/c.PackingTokens)
	padding := ""
	if m.Torch != nil {
		padding = " including padding"
	}
	text := fmt.Sprintf("each step has %d samples of %.0f tokens on average and %d at most; packing them%s takes about %s",
		samples, d.mean(), d.longest(), padding, human.Plural(count, "micro-batch"))
	switch {
	case !configured:
		return text + ", while 8 of the longest samples at once would not fit in memory"
	case count >= c.GradientAccum:
		return text + fmt.Sprintf(" and saves nothing: without it there are %d", c.GradientAccum)
	}
	return text + fmt.Sprintf(" instead of %d", c.GradientAccum)
}
