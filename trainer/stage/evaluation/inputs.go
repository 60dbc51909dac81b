package evaluation

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// inputs holds everything that the evaluation of both models needs.
type inputs struct {
	config  contract.Config
	summary sample.Summary
	shape   model.Config
	tok     *tokenizer.Tokenizer
	stop    []int32
	split   string
	samples []sample.Sample
	leftOut int // samples left out because the longest label does not fit

	labels [][]int32 // classification: tokens of each label, including the end of the turn
	truth  []int     // classification: label of each sample

	unit  []int        // by sample: the first sample that is nearly the same; nil: all differ
	known map[int]bool // units that are nearly the same as a training sample
}

func readInputs(in contract.Input, c contract.Config, files tuned.Files, emit *contract.Emitter) (*inputs, error) {
	m := &inputs{config: c}
	if err := in.Previous(sample.OutputKey, &m.summary); err != nil {
		return nil, err
	}
	var err error
	if m.shape, err = tuned.Config(files.Base); err != nil {
		return nil, err
	}
	var sum string
	if m.tok, sum, err = tuned.Tokenizer(files.Base); err != nil {
		return nil, err
	}
	if want := m.summary.TokenizerSHA256; want != "" && want != sum {
		return nil, &contract.Error{Class: contract.ClassConfig, Code: "TOKENIZER_MISMATCH", Field: "model",
			Message: fmt.Sprintf("the samples were made with the tokenizer %.12s…, but the base model has %.12s…", want, sum),
			Hint:    "use the same base model for preprocessing and evaluation"}
	}
	if err := m.readSamples(in, emit); err != nil {
		return nil, err
	}
	var tmpl *template.Template
	_, eos, err := template.Source(files.Base)
	if err != nil {
		return nil, tuned.Unusable(err)
	}
	if m.summary.Template != "" {
		if tmpl, err = template.Open(files.Base, m.summary.Template); err != nil {
			return nil, tuned.Unusable(err)
		}
	}
	m.stop = tuned.Stops(m.tok, m.shape, tmpl, eos)
	if m.summary.Task == "classification" {
		if tmpl == nil {
			return nil, fmt.Errorf("evaluation: the output of preprocessing has no template")
		}
		if err := m.encodeLabels(tmpl); err != nil {
			return nil, err
		}
		return m, m.dropTooLong(emit)
	}
	return m, nil
}

// readSamples reads the test set. If that is empty, it uses the validation or training set and
// logs a warning.
func (m *inputs) readSamples(in contract.Input, emit *contract.Emitter) error {
	var missing error
	for _, name := range []string{sample.TestFile, sample.ValidationFile, sample.TrainFile} {
		f, err := in.FindName(name)
		if err != nil {
			missing = cmp.Or(missing, err)
			continue
		}
		if m.samples, err = sample.ReadFile(f.Path, 0); err != nil {
			return err
		}
		if len(m.samples) == 0 {
			continue
		}
		m.split = name
		if name != sample.TestFile {
			emit.Warn("NO_HELD_OUT", fmt.Sprintf("the test set is empty, so the evaluation uses %s, which was also used in training: the results say little about new data", name),
				map[string]any{"split": name, "hint": "add data, or raise preprocessing.test_fraction"})
		}
		if n := m.config.Evaluation.MaxSamples; n > 0 && n < len(m.samples) {
			m.samples = sample.Draw(m.samples, n, m.config.Seed, 0x74657374)
		}
		return m.check()
	}
	if missing != nil {
		return missing
	}
	return &contract.Error{Class: contract.ClassBadInput, Code: "NO_SAMPLES",
		Message: "there are no samples to evaluate with", Hint: "add data"}
}

func (m *inputs) check() error {
	for i := range m.samples {
		s := &m.samples[i]
		err := s.Check()
		switch {
		case err != nil:
		case len(s.Loss) == 0:
			err = fmt.Errorf("the sample has no token with loss")
		case s.PromptTokens >= len(s.Tokens) || s.PromptTokens < 1 && m.summary.Task != "completion":
			err = fmt.Errorf("the prompt has %d of the sample's %d tokens", s.PromptTokens, len(s.Tokens))
		case len(s.Tokens) > m.shape.MaxPositions:
			err = fmt.Errorf("the sample has %d tokens, but the model's context has %d", len(s.Tokens), m.shape.MaxPositions)
		}
		if err != nil {
			return &contract.Error{Class: contract.ClassBadInput, Code: "BAD_SAMPLE", File: m.split, Row: s.Row, Message: err.Error()}
		}
	}
	return nil
}

// completion returns the part of a sample that the model must generate after the prompt.
func completion(s *sample.Sample) []int32 {
	return s.Tokens[s.PromptTokens:s.Loss[len(s.Loss)-1][1]]
}

// encodeLabels tokenizes the labels as preprocessing does, and checks the result against the
// samples.
func (m *inputs) encodeLabels(tmpl *template.Template) error {
	index := make(map[string]int, len(m.summary.Labels))
	for i, label := range m.summary.Labels {
		segments, err := tmpl.Render([]template.Message{{Role: template.RoleUser, Content: "x"}, {Role: template.RoleAssistant, Content: label}})
		if err != nil {
			return fmt.Errorf("label %q: %w", label, err)
		}
		tokens, mask := template.Tokens(m.tok, segments)
		var ids []int32
		for j, id := range tokens {
			if mask[j] {
				ids = append(ids, id)
			}
		}
		index[label] = i
		m.labels = append(m.labels, ids)
	}
	for i := range m.samples {
		s := &m.samples[i]
		label, ok := index[s.Target]
		if !ok {
			return &contract.Error{Class: contract.ClassBadInput, Code: "UNKNOWN_LABEL", File: m.split, Row: s.Row,
				Message: fmt.Sprintf("unknown label %q: it is not in the output of preprocessing", s.Target)}
		}
		if !slices.Equal(completion(s), m.labels[label]) {
			return &contract.Error{Class: contract.ClassInternal, Code: "LABEL_TOKENS", File: m.split, Row: s.Row,
				Message: fmt.Sprintf("label %q has the tokens %v in the sample, but the tokenizer and the template give %v", s.Target, completion(s), m.labels[label])}
		}
		m.truth = append(m.truth, label)
	}
	return nil
}
