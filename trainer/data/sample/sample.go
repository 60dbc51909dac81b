package sample

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// Names of the artifacts with the splits.
const (
	TrainFile      = "train.jsonl"
	ValidationFile = "validation.jsonl"
	TestFile       = "test.jsonl"
)

// OutputKey is the key of Summary in the output of preprocessing.
const OutputKey = "preprocessing"

// Reasons why a row is in no split; the keys of Summary.Dropped.
const (
	DroppedMissing   = "missing"   // the input or the target is empty
	DroppedDuplicate = "duplicate" // an earlier row is the same
	DroppedTooLong   = "too_long"  // prompt and answer exceed the token limit
	DroppedNoLoss    = "no_loss"   // no token has loss
)

// Sample is a tokenized example.
type Sample struct {
	Row    int64  `json:"row"`    // row in the source file, counted from 1; the header is row 1
	Input  string `json:"input"`  // input text, as in the file
	Target string `json:"target"` // the label, or the answer as in the file; "" for a call of a tool
	// Tokens is the whole sequence: prompt, answer and end of turn.
	Tokens []int32 `json:"tokens"`
	// Loss lists the ranges of Tokens with loss, half-open, in order and without
	// overlap. The token at i is predicted from the tokens before it.
	Loss [][2]int `json:"loss"`
	// PromptTokens is the length of the prompt: a model that is to answer gets
	// Tokens[:PromptTokens].
	PromptTokens int `json:"prompt_tokens"`

	// Rejected is a worse answer to the same prompt, for preference training.
	Rejected *Answer `json:"rejected,omitempty"`
	// Judged is Good or Bad if the answer was judged by itself, for preference training.
	Judged string `json:"judged,omitempty"`
}

// Judgments of single answers.
const (
	Good = "good"
	Bad  = "bad"
)

// Answer is another answer to the prompt of a sample.
type Answer struct {
	Text string `json:"text"` // as in the file
	// Tokens is the whole sequence with the prompt, and Loss has its ranges with loss.
	Tokens []int32  `json:"tokens"`
	Loss   [][2]int `json:"loss"`
}

// LossTokens returns the number of tokens with loss, without those of Rejected.
func (s *Sample) LossTokens() int { return count(s.Loss) }

// LossTokens returns the number of tokens with loss.
func (a *Answer) LossTokens() int { return count(a.Loss) }

func count(ranges [][2]int) int {
	n := 0
	for _, r := range ranges {
		n += r[1] - r[0]
	}
	return n
}

// Longest returns the number of tokens of the longest sequence of a sample.
func (s *Sample) Longest() int {
	if s.Rejected == nil {
		return len(s.Tokens)
	}
	return max(len(s.Tokens), len(s.Rejected.Tokens))
}

// Check returns an error if a range is not within the tokens.
func (s *Sample) Check() error {
	if err := check(s.Loss, len(s.Tokens)); err != nil {
		return fmt.Errorf("sample of row %d: %w", s.Row, err)
	}
	if s.Rejected != nil {
		if err := check(s.Rejected.Loss, len(s.Rejected.Tokens)); err != nil {
			return fmt.Errorf("sample of row %d: rejected answer: %w", s.Row, err)
		}
	}
	if s.PromptTokens < 0 || s.PromptTokens > len(s.Tokens) {
		return fmt.Errorf("sample of row %d: prompt_tokens is %d, but the sample has %d tokens", s.Row, s.PromptTokens, len(s.Tokens))
	}
	return nil
}

func check(ranges [][2]int, tokens int) error {
	end := 0
	for _, r := range ranges {
		if r[0] < end || r[1] < r[0] || r[1] > tokens {
			return fmt.Errorf("loss range [%d,%d) is out of order or outside its %d tokens", r[0], r[1], tokens)
		}
		end = r[1]
	}
	return nil
}

// Summary is the output of preprocessing under OutputKey.
type Summary struct {
	Task        string   `json:"task"`
	InputColumn string   `json:"input_column"`
	LabelColumn string   `json:"label_column,omitempty"`
	Labels      []string `json:"labels,omitempty"` // only for classification; sorted, spelled as in Target

	Rows       int64 `json:"rows"` // data rows of the source file
	Train      int64 `json:"train"`
	Validation int64 `json:"validation"`
	Test       int64 `json:"test"`
	Parts      int64 `json:"parts,omitempty"` // samples that are not the first part of a divided text

	MaxTokens       int    `json:"max_tokens"`   // length of the longest sample
	TokenLimit      int    `json:"token_limit"`  // longer samples were dropped
	TotalTokens     int64  `json:"total_tokens"` // over all splits
	LossTokens      int64  `json:"loss_tokens"`  // tokens with loss
	TokenizerSHA256 string `json:"tokenizer_sha256"`
	Template        string `json:"template"` // empty for the task completion
	Instruction     string `json:"instruction,omitempty"`

	Dropped  map[string]int64 `json:"dropped"`            // rows by reason
	Redacted map[string]int64 `json:"redacted,omitempty"` // redacted personal data by kind
	Relabels int64            `json:"relabels,omitempty"` // rows with another spelling of their label
}

// Draw returns n random samples of list, in their order. The same seed and stream give the same samples.
func Draw(list []Sample, n int, seed, stream uint64) (out []Sample) {
	drawn := rand.New(rand.NewPCG(seed, stream)).Perm(len(list))[:n]
	slices.Sort(drawn)
	for _, i := range drawn {
		out = append(out, list[i])
	}
	return out
}
