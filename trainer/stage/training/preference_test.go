package training_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/stage/stagetest"
	"github.com/tunemesh/tunemesh/trainer/stage/training"
	"github.com/tunemesh/tunemesh/trainer/stage/training/trltest"
)

// TUNEMESH_TRL=PYTHON records the numbers again before the comparison with the old ones.
func TestPreferenceTrainingGivesTheNumbersOfTRL(t *testing.T) {
	if python := os.Getenv("TUNEMESH_TRL"); python != "" {
		trltest.Make(t, python, "trltest")
	}
	trltest.Compare(t, training.Run, `"engine":"native",`)
}

// pairs returns samples whose chosen answer follows from the prompt, and whose rejected one does not.
func pairs(n int, seed uint64) []byte {
	rng := rand.New(rand.NewPCG(seed, 9))
	var out []byte
	for i := range n {
		s := sample.Sample{Row: int64(i + 2)}
		for range 4 + rng.IntN(8) {
			s.Tokens = append(s.Tokens, int32(rng.IntN(30)))
		}
		s.PromptTokens = len(s.Tokens)
		right := 30 + s.Tokens[0]%4
		s.Rejected = &sample.Answer{Tokens: append(slices.Clone(s.Tokens), 30+(right-29)%4, 34),
			Loss: [][2]int{{s.PromptTokens, s.PromptTokens + 2}}}
		s.Tokens = append(s.Tokens, right)
		s.Loss = [][2]int{{s.PromptTokens, len(s.Tokens)}}
		out = sample.Append(out, &s)
	}
	return out
}

func preferring(t *testing.T, settings string) contract.Input {
	t.Helper()
	return jobWith(t, fmt.Sprintf(config, settings), tinyShape(), pairs(40, 1), pairs(8, 2))
}

// The reference is that of the model before the first step, also after the training was stopped.
func TestAnInterruptedPreferenceTrainingGivesTheSameWeights(t *testing.T) {
	for _, settings := range []string{``, `"objective":"kto","packing_tokens":60,`} {
		calm := preferring(t, settings)
		result, _, err := stagetest.Run(t.Context(), t, training.Run, calm)
		if err != nil {
			t.Fatal(err)
		}
		s := result.Output[training.OutputKey].(training.Summary)
		if s.Rewards == nil || s.Rewards.Margin <= 0 || s.FinalEvalLoss >= s.FirstEvalLoss {
			t.Errorf("%s: it has learned nothing: %+v, rewards %+v", s.Objective, s, s.Rewards)
		}
		in := preferring(t, settings)
		for _, cut := range []int64{3, 9} {
			ctx, cancel := context.WithCancel(t.Context())
			if _, err := training.Run(ctx, in, contract.NewEmitter(&stopAt{cut, cancel}, "TestAgent", time.Now)); !errors.Is(err, context.Canceled) {
				t.Fatalf("stopped at step %d: %v", cut, err)
			}
		}
		if _, _, err := stagetest.Run(t.Context(), t, training.Run, in); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(weightsOf(t, in), weightsOf(t, calm)) {
			t.Errorf("%s: the weights differ from those of an uninterrupted training run", s.Objective)
		}
	}
}

func TestAnObjectiveThatTheDataDoesNotSuitIsRefused(t *testing.T) {
	for _, objective := range []string{"dpo", "orpo", "kto"} {
		in := job(t, fmt.Sprintf(config, `"objective":"`+objective+`",`))
		_, _, err := stagetest.Run(t.Context(), t, training.Run, in)
		if e := contract.AsError(err); err == nil || e.Field != "training.objective" || !strings.Contains(e.Message, objective+" needs") {
			t.Errorf("%s on plain answers: %v", objective, err)
		}
	}
}
