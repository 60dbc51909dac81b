package evaluation

import "math"

// calibrate replaces the predictions of the base model by calibrated ones if they are better. This
// favors the base model, so that a tuned model does not beat it too easily.
func (m *inputs) calibrate(base *measured) error {
	if m.labels == nil {
		return nil
	}
	predicted := calibrated(base.logprobs)
	c, err := Classify(m.summary.Labels, m.truth, predicted)
	if err != nil {
		return err
	}
	if c.Accuracy > base.scores.Accuracy {
		base.calibrated, base.plain = true, base.scores.Accuracy
		base.predicted, base.scores.Classification = predicted, &c
	}
	return nil
}

// calibrated predicts a label for each sample, given the log-probabilities of all labels by
// sample. It divides the probability of each label by its mean over all samples.
//
// A base model has not learned the labels. It prefers short and common ones after any text, which
// makes it look worse than it is and a tuned model better. The division removes that preference
// (batch calibration: Zhou et al. 2024, "Batch Calibration: Rethinking Calibration for In-Context
// Learning and Prompt Engineering").
func calibrated(logprobs [][]float64) []int {
	prior := make([]float64, len(logprobs[0]))
	column := make([]float64, len(logprobs))
	normal := make([]float64, len(logprobs))
	for i, row := range logprobs {
		normal[i] = LogSum(row)
	}
	for label := range prior {
		for i, row := range logprobs {
			column[i] = row[label] - normal[i]
		}
		prior[label] = LogSum(column)
	}
	out := make([]int, len(logprobs))
	for i, row := range logprobs {
		for label := range row {
			if row[label]-prior[label] > row[out[i]]-prior[out[i]] {
				out[i] = label
			}
		}
	}
	return out
}

// unlabeled returns the number of samples for which a label is not the likely answer, because the
// labels together have a probability below one half. The accuracy does not show this: it only
// compares the labels with each other.
func unlabeled(logprobs [][]float64) int {
	n := 0
	for _, row := range logprobs {
		if LogSum(row) < math.Log(0.5) {
			n++
		}
	}
	return n
}

// LogSum returns log(Σ exp(x)) without overflow.
func LogSum[F float32 | float64](list []F) float64 {
	top := math.Inf(-1)
	for _, x := range list {
		top = max(top, float64(x))
	}
	sum := 0.0
	for _, x := range list {
		sum += math.Exp(float64(x) - top)
	}
	return top + math.Log(sum)
}
