package evaluation

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/stage/training"
)

func TestOneAnswerForAllIsACollapse(t *testing.T) {
	repeat := func(answer string, n int) []string { return slices.Repeat([]string{answer}, n) }
	varied := strings.Split("abcdefghijklmnopqrst", "")
	for name, c := range map[string]struct {
		wanted, given []string
		labels        bool
		want          string
	}{
		"one label": {append(repeat("acq", 14), repeat("earn", 6)...),
			repeat("acq", 20), true, `it predicts "acq" for all 20 test samples`},
		"nearly always":          {varied, append(repeat("a", 19), "b"), true, `it predicts "a" for 19 of 20 test samples`},
		"one text":               {varied, repeat("The", 20), false, "it gives the same answer to all 20 test samples"},
		"nothing":                {varied, repeat("", 20), false, "it gives an empty answer to all 20 test samples"},
		"right":                  {varied, varied, false, ""},
		"a common label":         {append(repeat("acq", 14), repeat("earn", 6)...), append(repeat("acq", 17), repeat("earn", 3)...), true, ""},
		"always the other label": {append(repeat("acq", 14), repeat("earn", 6)...), append(repeat("earn", 14), repeat("acq", 6)...), true, ""},
		"right to say the same":  {repeat("acq", 20), repeat("acq", 20), true, ""},
		"too few to tell":        {[]string{"a", "b", "c"}, repeat("a", 3), true, ""},
	} {
		if got := sameAnswer(c.wanted, c.given, c.labels); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestACopyBeginsWithWordsOfThePrompt(t *testing.T) {
	const prompt = "<|im_start|>user\nSummarize the text.\n\nText: The old lamp in the hall was repaired on Monday, and now it works again.<|im_end|>"
	for answer, want := range map[string]bool{
		"The old lamp in the hall was repaired on Monday.":                                            true,
		"the old lamp in the hall was repaired on monday and so did the other lamps that nobody knew": true,
		"Summarize the text.": true,
		"The lamp works.":     false,
		"on Monday":           false, // a short answer can be in the text
		"":                    false,
	} {
		if copies(answer, prompt) != want {
			t.Errorf("copies(%q) is %v", answer, !want)
		}
	}
}

func TestALoopIsATextOfFewWords(t *testing.T) {
	for text, want := range map[string]bool{
		strings.Repeat("the lamp is on ", 10): true,
		strings.Repeat("灯", 20):               true,
		strings.Repeat(".", 30):               true,
		"?":                                   false,
		"no no no":                            false,
		"Open the settings, choose Security, click Reset password and follow the link in the message that we send to you.": false,
	} {
		if loops(text) != want {
			t.Errorf("loops(%q) is %v", text, !want)
		}
	}
}

func TestTheLikelyCauseFollowsFromTheTraining(t *testing.T) {
	balanced, skewed := []int{0, 1, 0, 1}, []int{0, 0, 0, 1}
	for name, c := range map[string]struct {
		truth     []int
		training  training.Summary
		collapsed bool
		want      string
	}{
		"few steps": {skewed, training.Summary{Steps: 2, Epochs: 1, LearningRate: 0.002, FirstLoss: 7, FinalLoss: 6},
			true, "Likely cause: too few training steps (2). Train longer: set training.epochs to 15."},
		"a high rate": {skewed, training.Summary{Steps: 200, LearningRate: 0.3, FirstLoss: 7, FinalLoss: 1.3}, true,
			"Likely cause: the learning rate of 0.3 is too high. For a model of this size, set training.learning_rate to 0.002 or leave it out."},
		"a rising loss": {balanced, training.Summary{Steps: 200, LearningRate: 0.002, FirstEvalLoss: 7, FinalEvalLoss: 9}, false,
			"Likely cause: the learning rate of 0.002 is too high, because the validation loss rose from 7.000 to 9.000. Set training.learning_rate to 0.00067."},
		"a low rate": {balanced, training.Summary{Steps: 200, LearningRate: 1e-6, FirstLoss: 7, FinalLoss: 6.9}, false,
			"Likely cause: the learning rate of 1e-06 is too low. For a model of this size, set training.learning_rate to 0.002 or leave it out."},
		"one label": {skewed, training.Summary{Steps: 200, LearningRate: 0.002, FirstLoss: 7, FinalLoss: 1}, false,
			`Likely cause: imbalanced labels, because 75 % of the rows are "a". Add rows with other labels, or remove some of these.`},
		"hardly another label": {[]int{0, 0, 0, 0, 0, 0, 0, 0, 0, 1}, training.Summary{Steps: 40, LearningRate: 0.002, FirstLoss: 7,
			FinalLoss: 1}, false, `Likely cause: imbalanced labels, because 90 % of the rows are "a". Add rows with other labels, or remove some of these.`},
		"a collapse": {balanced, training.Summary{Steps: 200, LearningRate: 0.002, FirstLoss: 7, FinalLoss: 1},
			true, "Likely cause: the learning rate of 0.002 is too high for this data. Set training.learning_rate to 0.00067."},
		"one epoch": {balanced, training.Summary{Steps: 160, Epochs: 1, LearningRate: 0.002, FirstLoss: 7, FinalLoss: 1},
			true, "Likely cause: too few epochs (1). Train longer: set training.epochs to 4."},
		"no sign":     {balanced, training.Summary{Steps: 200, LearningRate: 0.002, FirstLoss: 7, FinalLoss: 1}, false, ""},
		"no training": {skewed, training.Summary{}, true, ""},
	} {
		m := &inputs{labels: [][]int32{{1}, {2}}, truth: c.truth, summary: sample.Summary{Labels: []string{"a", "b"}}}
		got, settings := m.cause(c.training, c.collapsed)
		if got != c.want {
			t.Errorf("%s:\ngot  %s\nwant %s", name, got, c.want)
		}
		for setting, value := range settings {
			if !strings.Contains(got, setting) || value != nil && !strings.Contains(got, fmt.Sprint(value)) {
				t.Errorf("%s: the settings are %v, but the text says %s", name, settings, got)
			}
		}
		if strings.Contains(got, "training.") != (settings != nil) {
			t.Errorf("%s: the settings are %v, but the text says %s", name, settings, got)
		}
	}
}

// A base model that prefers short labels is not worse than it is, and a model that knows the labels
// loses nothing.
func TestCalibrationRemovesThePreferenceForALabel(t *testing.T) {
	truth := []int{0, 1, 2, 0, 1, 2}
	biased, sure := make([][]float64, len(truth)), [][]float64{}
	for i, label := range truth {
		biased[i] = []float64{-2, -9, -30} // of labels of 1, 3 and 10 tokens
		biased[i][label] += 1.5
	}
	if got := calibrated(biased); !slices.Equal(got, truth) {
		t.Errorf("predicted %v, want %v", got, truth)
	}
	var skewed []int
	for i := range 50 { // of 50 samples, one has another label
		row := []float64{-0.01, -18 + float64(i%7)}
		if i == 20 {
			row = []float64{-12, -0.01}
		}
		sure, skewed = append(sure, row), append(skewed, map[bool]int{true: 1}[i == 20])
	}
	if got := calibrated(sure); !slices.Equal(got, skewed) {
		t.Errorf("predicted %v, want %v", got, skewed)
	}
}
