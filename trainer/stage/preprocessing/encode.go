package preprocessing

import (
	"errors"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/records"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer"
)

// encoder turns batches of records into samples. It is safe for concurrent use.
type encoder struct {
	survey   *survey
	model    *baseModel
	prompt   *prompter
	maxLabel int // tokens of the longest label; 0: there are no labels
	limit    int // maximum tokens per sample; 0: no limit
}

// encoded is an encoded batch, ready to write.
type encoded struct {
	rows    int64 // of the batch, including those left out
	lines   [splits][]byte
	samples [splits]int64
	byClass map[int]int64 // training samples by class

	tokens, loss int64
	parts        int64 // after the first of each divided text
	longest      int
	shortest     int // length of the shortest prompt; 0: there is none
	left         [reasons][]dropOut
	notes        notes
}

// reason is the reason why a sample is left out.
type reason uint8

const (
	tooLong reason = iota // more tokens than the limit
	noLoss                // no token to train on
	noRoom                // its prompt and the longest label exceed the model's context
	fits
)

// reasons is the number of reasons to leave a sample out.
const reasons = 3

// dropOut is a row that is left out.
type dropOut struct {
	row    int64
	tokens int // of the sample; for noRoom, of its prompt
}

// judge returns fits if a sample can be used, or the reason why it cannot.
func (e *encoder) judge(s *sample.Sample) (reason, dropOut) {
	switch {
	case e.limit > 0 && s.Longest() > e.limit:
		return tooLong, dropOut{s.Row, s.Longest()}
	case s.LossTokens() == 0, s.Rejected != nil && s.Rejected.LossTokens() == 0:
		return noLoss, dropOut{s.Row, len(s.Tokens)}
	case e.maxLabel > 0 && e.model.context > 0 && s.PromptTokens+e.maxLabel > e.model.context:
		return noRoom, dropOut{s.Row, s.PromptTokens}
	}
	return fits, dropOut{}
}

func (e *encoder) batch(batch []records.Record) (*encoded, error) {
	out := &encoded{rows: int64(len(batch)), byClass: map[int]int64{}}
	var s sample.Sample
	var mask []bool
	for i := range batch {
		r := &batch[i]
		where, class := e.survey.fate(r)
		if where == dropped {
			continue
		}
		s.Row, s.Input, s.Target = r.Row, r.Input, r.Target
		if e.survey.config.Task == "classification" {
			s.Target = e.survey.names[class]
		}
		if err := e.encode(r, &s, &mask, &out.notes); err != nil {
			return nil, badExample(e.survey.file, r.Row, err)
		}
		if n := s.PromptTokens; len(s.Loss) > 0 && (out.shortest == 0 || n < out.shortest) {
			out.shortest = n
		}
		if e.divides(r, &s) {
			out.notes.add(textsDivided, r.Row, true)
			parts := e.parts(&s)
			for _, part := range parts {
				out.add(&part, where, class)
			}
			out.parts += int64(len(parts) - 1)
			continue
		}
		if why, drop := e.judge(&s); why != fits {
			out.left[why] = append(out.left[why], drop)
			continue
		}
		out.add(&s, where, class)
	}
	return out, nil
}

func (out *encoded) add(s *sample.Sample, where fate, class int) {
	out.lines[where] = sample.Append(out.lines[where], s)
	out.samples[where]++
	out.tokens += int64(len(s.Tokens))
	out.loss += int64(s.LossTokens())
	if s.Rejected != nil {
		out.tokens += int64(len(s.Rejected.Tokens))
		out.loss += int64(s.Rejected.LossTokens())
	}
	out.longest = max(out.longest, s.Longest())
	if where == train {
		out.byClass[class]++
	}
}

// divides reports whether a sample is too long but can be divided: a text without a prompt, such as
// a chapter of a book, is learned piece by piece.
func (e *encoder) divides(r *records.Record, s *sample.Sample) bool {
	return e.survey.config.Task == "completion" && r.Input == "" && e.prompt.instruction == "" &&
		e.limit > s.PromptTokens && len(s.Tokens) > e.limit && len(s.Loss) == 1
}

// parts divides a text into samples of about the same length. Each begins with the tokens that the
// tokenizer puts before a text.
func (e *encoder) parts(s *sample.Sample) (out []sample.Sample) {
	before, text := s.Tokens[:s.PromptTokens], s.Tokens[s.PromptTokens:]
	most := e.limit - len(before)
	n := (len(text) + most - 1) / most
	for i := range n {
		part := text[i*len(text)/n : (i+1)*len(text)/n]
		out = append(out, sample.Sample{
			Row: s.Row, Target: e.model.encoder.Decode(part, false), PromptTokens: len(before),
			Tokens: slices.Concat(before, part), Loss: [][2]int{{len(before), len(before) + len(part)}},
		})
	}
	return out
}

func badExample(file string, row int64, err error) *contract.Error {
	fault := &contract.Error{Class: contract.ClassBadInput, Code: "BAD_EXAMPLE", File: file, Row: row,
		Message: err.Error(), Hint: "change or remove this row, or set template in the job's config to another chat template"}
	if costly := (*tokenizer.CostError)(nil); errors.As(err, &costly) {
		fault.Hint = "choose another base model, or remove this row"
	}
	if errors.Is(err, template.ErrNoToolCalls) {
		fault.Hint = "choose a base model whose chat template supports tools, such as Qwen2.5-0.5B-Instruct, or set template in the job's config to chatml"
	}
	return fault
}

// encode sets the tokens and the loss ranges of s and reuses its slices. mask is a buffer
// that the caller keeps between calls.
func (e *encoder) encode(r *records.Record, s *sample.Sample, mask *[]bool, n *notes) (err error) {
	defer tokenizer.Recover(&err)
	segments, err := e.prompt.segments(r, s.Target, n)
	if err != nil {
		return err
	}
	s.Tokens, *mask = template.AppendTokens(s.Tokens[:0], (*mask)[:0], e.model.encoder, template.Split(segments))
	s.Loss = ranges(s.Loss[:0], *mask)
	s.PromptTokens = len(s.Tokens)
	if n := len(s.Loss); n > 0 {
		s.PromptTokens = s.Loss[n-1][0] // in a conversation, the prompt ends at the last answer
	}
	n.add(charactersChanged, r.Row, !e.decodes(s))
	s.Rejected, s.Judged = nil, r.Judged
	if len(r.Rejected) == 0 {
		return nil
	}
	other, worse := withRejected(r), sample.Sample{}
	if err := e.encode(&other, &worse, mask, n); err != nil {
		return err
	}
	s.Rejected = &sample.Answer{Text: r.Rejected[len(r.Rejected)-1].Content, Tokens: worse.Tokens, Loss: worse.Loss}
	return nil
}

// withRejected returns the conversation with the rejected answer.
func withRejected(r *records.Record) records.Record {
	other := *r
	other.Messages, other.Rejected = slices.Concat(r.Messages[:r.Answer], r.Rejected), nil
	return other
}

// decodes reports whether the tokens of a sample stand for its texts. A tokenizer can compose
// characters or lack some, but no known one changes ASCII.
func (e *encoder) decodes(s *sample.Sample) bool {
	decoded := ""
	for _, text := range []string{s.Input, s.Target} {
		if isASCII(text) {
			continue
		}
		if decoded == "" {
			decoded = e.model.encoder.Decode(s.Tokens, false)
		}
		if !strings.Contains(decoded, strings.TrimSpace(text)) {
			return false
		}
	}
	return true
}

func isASCII(text string) bool {
	for i := range len(text) {
		if text[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

// ranges appends the runs of true in mask to out, as half-open ranges.
func ranges(out [][2]int, mask []bool) [][2]int {
	for i := 0; i < len(mask); i++ {
		if !mask[i] {
			continue
		}
		from := i
		for i < len(mask) && mask[i] {
			i++
		}
		out = append(out, [2]int{from, i})
	}
	return out
}
