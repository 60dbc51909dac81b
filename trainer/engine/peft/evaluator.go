package peft

import (
	"context"
	"errors"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/engine"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
)

// evaluatedTokens is the most tokens whose keys and values an Evaluator keeps at once. For a model of
// 8 billion parameters they take about 4 GB.
const evaluatedTokens = 1 << 15

// Evaluator is a loaded model that is evaluated, not trained.
type Evaluator struct {
	loaded *peft
}

// Evaluate loads a model for its evaluation, with the adapter in s.Initial unless the method is full.
func Evaluate(ctx context.Context, s engine.Spec) (*Evaluator, error) {
	s.Evaluate, s.PassTokens = true, evaluatedTokens
	s.Training.Workers, s.Training.Sharding = 1, ""
	e, err := Open(ctx, s)
	if err != nil {
		return nil, advised(err)
	}
	return &Evaluator{e.(*peft)}, nil
}

// Describe describes the model and device in use.
func (e *Evaluator) Describe() engine.Description { return e.loaded.Describe() }

// UseAdapter switches the adapter on or off. It is on at the start.
func (e *Evaluator) UseAdapter(on bool) error {
	return e.loaded.proc.call(adapterRequest{Op: "adapter", On: on}, nil)
}

// AtOnce is how many prompts to pass at once: enough to use a GPU well, and few enough to see the progress.
func (e *Evaluator) AtOnce() int { return 32 }

// Score returns the log-probability of each label after each prompt, in nats.
func (e *Evaluator) Score(prompts, labels [][]int32) ([][]float64, error) {
	var got scoreReply
	err := e.loaded.proc.call(scoreRequest{Op: "score", Prompts: prompts, Labels: labels}, &got)
	out := make([][]float64, len(got.Scores))
	for i, row := range got.Scores {
		out[i] = numbers(row)
	}
	return out, advised(err)
}

// Losses returns the loss of each sequence, summed over its targets, in nats.
func (e *Evaluator) Losses(batch []model.Sequence) ([]float64, error) {
	out, err := e.loaded.Losses(batch)
	return out, advised(err)
}

// Answer returns the greedy answer to each prompt. It has at most as many tokens as its limit, and ends
// before the first token in stop.
func (e *Evaluator) Answer(prompts [][]int32, limits []int, stop []int32) ([][]int32, error) {
	var got answerReply
	err := e.loaded.proc.call(answerRequest{Op: "answer", Prompts: prompts, Limits: limits, Stop: stop}, &got)
	return got.Answers, advised(err)
}

// Close ends the engine.
func (e *Evaluator) Close() error { return e.loaded.Close() }

// advised replaces the advice in errors about memory, which is meant for a training run.
func advised(err error) error {
	var e *contract.Error
	if errors.As(err, &e) && (e.Code == "OUT_OF_MEMORY" || e.Code == "ENGINE_DIED" && e.Hint != "") {
		e.Hint = `if memory ran out, let the evaluation stage reserve more GPU memory, or evaluate on the CPU with "requires": {"engine": "native"} for this stage in the pipeline`
	}
	return err
}
