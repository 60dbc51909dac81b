package preference

// Rewards are the metrics of preference training: means over examples.
type Rewards struct {
	Chosen   float64 `json:"chosen"`   // reward of the chosen or good answers
	Rejected float64 `json:"rejected"` // reward of the rejected or bad answers
	Margin   float64 `json:"margin"`   // Chosen minus Rejected
	// Accuracy is the share of pairs whose chosen answer has the higher reward; equal ones count half.
	// For single judgments, it is the share of good answers that have become likelier and of bad
	// ones that have become less likely.
	Accuracy float64 `json:"accuracy"`
}

// Tally adds up the rewards of examples. Its fields are exported for checkpoints.
type Tally struct {
	Chosen   float64 `json:"chosen,omitempty"`
	Rejected float64 `json:"rejected,omitempty"`
	Good     int     `json:"good,omitempty"` // number of answers in Chosen
	Bad      int     `json:"bad,omitempty"`  // number of answers in Rejected
	Right    float64 `json:"right,omitempty"`
	Examples int     `json:"examples,omitempty"`
}

// Add adds examples with their scores.
func (t *Tally) Add(objective string, list []Example, scores []Score) {
	for i, s := range scores {
		t.Examples++
		lead := s.Reward - s.OtherReward
		switch {
		case objective != KTO:
			t.Chosen, t.Good = t.Chosen+s.Reward, t.Good+1
			t.Rejected, t.Bad = t.Rejected+s.OtherReward, t.Bad+1
		case list[i].Bad:
			t.Rejected, t.Bad = t.Rejected+s.Reward, t.Bad+1
			lead = -s.Reward
		default:
			t.Chosen, t.Good = t.Chosen+s.Reward, t.Good+1
			lead = s.Reward
		}
		switch {
		case lead > 0:
			t.Right++
		case lead == 0:
			t.Right += 0.5
		}
	}
}

// Merge adds the examples of another tally.
func (t *Tally) Merge(o Tally) {
	t.Chosen, t.Good = t.Chosen+o.Chosen, t.Good+o.Good
	t.Rejected, t.Bad = t.Rejected+o.Rejected, t.Bad+o.Bad
	t.Right, t.Examples = t.Right+o.Right, t.Examples+o.Examples
}

// Rewards returns the means, or nil if there are no examples.
func (t Tally) Rewards() *Rewards {
	if t.Examples == 0 {
		return nil
	}
	r := &Rewards{Chosen: t.Chosen / float64(max(1, t.Good)),
		Rejected: t.Rejected / float64(max(1, t.Bad)), Accuracy: t.Right / float64(t.Examples)}
	r.Margin = r.Chosen - r.Rejected
	return r
}
