package ner

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Kind says what a name stands for.
type Kind string

// Kinds of names.
const (
	Person       Kind = "person"
	Place        Kind = "place"
	Organization Kind = "organization"
)

// kinds maps the labels that published models use.
var kinds = map[string]Kind{"PER": Person, "PERSON": Person, "LOC": Place,
	"LOCATION": Place, "GPE": Place, "ORG": Organization, "ORGANIZATION": Organization}

// Name is a name in a text, as a half-open range of bytes.
type Name struct {
	Kind       Kind
	Start, End int
}

// Model finds names. It is not safe for concurrent use.
type Model struct {
	vocabulary *vocabulary
	bert       *bert
	labels     []label
}

type label struct {
	kind   Kind // empty for all that is no name
	begins bool // another name of the same kind than the word before
}

// Check says whether a folder, which may lack the weights, has a model that Open can read.
func Check(dir string) error {
	_, _, err := readShape(dir)
	return err
}

func readShape(dir string) (s shape, labels []label, err error) {
	raw, err := os.ReadFile(filepath.Join(dir, "config.json"))
	if err != nil {
		return s, nil, err
	}
	if err := json.Unmarshal(raw, &s); err != nil {
		return s, nil, fmt.Errorf("config.json: %w", err)
	}
	if s.ModelType != "bert" || !slices.Contains(s.Arch, "BertForTokenClassification") || s.Act != "gelu" {
		return s, nil, fmt.Errorf("this is %s (%s): only BERT models for token classification can find names",
			strings.Join(s.Arch, ", "), s.ModelType)
	}
	if s.Hidden <= 0 || s.Heads <= 0 || s.Hidden%s.Heads != 0 || s.Layers <= 0 || s.Inner <= 0 || s.Positions <= 2 || s.Vocab <= 0 {
		return s, nil, errors.New("config.json: the sizes of the model are missing or do not fit together")
	}
	found := false
	for i := range len(s.Labels) {
		position, name, _ := strings.Cut(s.Labels[strconv.Itoa(i)], "-")
		l := label{kinds[strings.ToUpper(name)], position == "B"}
		labels = append(labels, l)
		found = found || l.kind != ""
	}
	if !found {
		return s, nil, errors.New("config.json: no label stands for persons, places or organizations")
	}
	return s, labels, nil
}

// Open reads a model from a folder with config.json, vocab.txt and model.safetensors.
func Open(dir string) (*Model, error) {
	s, labels, err := readShape(dir)
	if err != nil {
		return nil, err
	}
	var tokenizer struct {
		Lower *bool `json:"do_lower_case"`
	}
	raw, err := os.ReadFile(filepath.Join(dir, "tokenizer_config.json"))
	if err == nil {
		err = json.Unmarshal(raw, &tokenizer)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("tokenizer_config.json: %w", err)
	}
	v, err := readVocabulary(filepath.Join(dir, "vocab.txt"), tokenizer.Lower == nil || *tokenizer.Lower)
	if err != nil {
		return nil, err
	}
	if len(v.ids) > s.Vocab {
		return nil, fmt.Errorf("vocab.txt has %d tokens, and the model knows %d", len(v.ids), s.Vocab)
	}
	b, err := readBERT(filepath.Join(dir, "model.safetensors"), s)
	if err != nil {
		return nil, err
	}
	return &Model{v, b, labels}, nil
}

// batchTokens is how many tokens are computed at once. From there on, more make it no faster.
const batchTokens = 512

// part is a piece of a text that the model can see at once.
type part struct {
	text   int
	words  []word
	tokens []int32
}

// Find returns the names in each text, in order and without overlap. progress is called with the number
// of finished texts.
func (m *Model) Find(ctx context.Context, texts []string, progress func(done int)) ([][]Name, error) {
	var parts []part
	for i, text := range texts {
		parts = append(parts, m.parts(i, text)...)
	}
	found := make([][]Name, len(texts))
	for from := 0; from < len(parts); {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		var batch [][]int32
		to, tokens := from, 0
		for to < len(parts) && (to == from || tokens+len(parts[to].tokens) <= batchTokens) {
			batch, tokens = append(batch, parts[to].tokens), tokens+len(parts[to].tokens)
			to++
		}
		scores := m.bert.scores(batch)
		for _, p := range parts[from:to] {
			n := len(p.tokens) * len(m.labels)
			found[p.text] = append(found[p.text], m.names(texts[p.text], p, scores[:n])...)
			scores = scores[n:]
		}
		from = to
		progress(parts[to-1].text)
	}
	progress(len(texts))
	return found, nil
}

// parts divides a text where it is too long for the model.
func (m *Model) parts(text int, content string) (out []part) {
	p := part{text: text, tokens: []int32{m.vocabulary.cls}}
	end := func() {
		if len(p.words) > 0 {
			p.tokens = append(p.tokens, m.vocabulary.sep)
			out = append(out, p)
		}
		p = part{text: text, tokens: []int32{m.vocabulary.cls}}
	}
	for _, w := range m.vocabulary.words(content) {
		if len(w.tokens)+2 > m.bert.Positions {
			w.tokens = []int32{m.vocabulary.unknown}
		}
		if len(p.tokens)+len(w.tokens)+1 > m.bert.Positions {
			end()
		}
		p.words, p.tokens = append(p.words, w), append(p.tokens, w.tokens...)
	}
	end()
	return out
}

// names joins neighboring words of one kind, also across a hyphen or an apostrophe. The first token of a
// word decides, as in the training of these models.
func (m *Model) names(text string, p part, scores []float32) (out []Name) {
	at := 1
	for _, w := range p.words {
		row := scores[at*len(m.labels) : (at+1)*len(m.labels)]
		at += len(w.tokens)
		l := m.label(row)
		if l.kind == "" {
			continue
		}
		if n := len(out) - 1; n >= 0 && out[n].Kind == l.kind && joined(text[out[n].End:w.start], l.begins) {
			out[n].End = w.end
		} else {
			out = append(out, Name{l.kind, w.start, w.end})
		}
	}
	return out
}

// leastChance is how sure the model must be. A person who is missed is worse than a word too many: with
// dslim/bert-base-NER, 0.9 would miss 18 of 98 first names in short greetings, and 0.5 misses 5. In 160
// support tickets, it was at least 99 % sure of all places, and less than 90 % of most words that are neither
// place nor organization.
var leastChance = map[Kind]float32{Person: 0.5, Place: 0.9, Organization: 0.9}

// label returns the most likely label of a word, or that of no name if the kind is not sure.
func (m *Model) label(scores []float32) label {
	chances := slices.Clone(scores)
	softmax(chances, 1)
	best := m.labels[slices.Index(chances, slices.Max(chances))]
	sure := float32(0)
	for i, l := range m.labels {
		if l.kind == best.kind {
			sure += chances[i]
		}
	}
	if sure < leastChance[best.kind] {
		return label{}
	}
	return best
}

// joined reports whether two words with this text between them are one name. begins says that the model
// takes the second one for another name.
func joined(between string, begins bool) bool {
	switch between {
	case "", "-", "'", "’":
		return true
	}
	return !begins && strings.TrimSpace(between) == ""
}
