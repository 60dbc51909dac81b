package export

import (
	"fmt"
	"strings"

	"github.com/tunemesh/tunemesh/internal/human"
)

// training describes how the model was trained, which can differ from the config.
func (c Card) training(tuning string, line func(format string, args ...any)) {
	t, done := c.Settings.Training, c.trained
	line("- method: %s", tuning)
	if t.Method == "lora" {
		scale := "alpha/rank"
		if t.RSLoRA {
			scale = "alpha/√rank, rsLoRA"
		}
		line("- rank %d, alpha %g (scaling %s), dropout %g, target modules %s",
			t.Rank, t.Alpha, scale, t.Dropout, strings.Join(t.TargetModules, ", "))
	}
	if done != nil && done.Continued != nil {
		line("- continued from the adapter of %s, SHA-256 `%s`", plain(done.Continued.From), plain(done.Continued.SHA256))
	}
	switch n := t.BatchSize * max(1, t.GradientAccum); {
	case n > 0 && t.PackingTokens > 0:
		line("- %d samples per step, packed into micro-batches of at most %d tokens", n, t.PackingTokens)
	case n > 0:
		line("- %d samples per step, in micro-batches of %d", n, t.BatchSize)
	}
	line("- %s", c.length())
	if done != nil && done.ExportedStep > 0 && done.ExportedStep != done.Steps {
		line("- exported weights: step %d, which had the lowest validation loss", done.ExportedStep)
	}
	line("- AdamW, peak learning rate %g, %s schedule, weight decay %g, seed %d", t.LearningRate, t.Schedule, t.WeightDecay, c.Settings.Seed)
	if done != nil {
		words := "- engine " + plain(done.Engine)
		if t.Method == "lora" && done.BasePrecision != auto { // for other engines the precision is in the lines below
			words += ", frozen weights in " + plain(done.BasePrecision)
		}
		if t.Method == "lora" && done.Compute != "" {
			words += ", computation in " + plain(done.Compute)
		}
		line("%s", words)
		for _, by := range done.Bits {
			line("- computed by: %s", plain(by))
		}
	}
}

// length describes the length of the training.
func (c Card) length() string {
	t, done := c.Settings.Training, c.trained
	if done == nil {
		return "at most " + human.Plural(t.Epochs, "epoch")
	}
	words := fmt.Sprintf("%.3g epochs, ", done.Epochs)
	switch {
	case t.MaxSteps == 0 && done.Epochs < float64(t.Epochs):
		words = fmt.Sprintf("%.3g of %s, ", done.Epochs, human.Plural(t.Epochs, "epoch"))
	case done.Epochs == 1:
		words = "1 epoch, "
	}
	words += human.Plural(done.Steps, "step")
	switch {
	case done.EarlyStopped:
		words += fmt.Sprintf("; stopped early after %s without a better loss", human.Plural(t.Patience, "evaluation"))
	case t.MaxSteps > 0:
		words += ", limited by training.max_steps"
	}
	return words
}
