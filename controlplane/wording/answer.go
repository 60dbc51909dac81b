package wording

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"

	"github.com/tunemesh/tunemesh/internal/assistant"
)

// Answer is what a model says, sentence by sentence.
type Answer struct {
	ID, Model string

	mu        sync.Mutex
	sentences []string
	ended, ok bool
	changed   chan struct{} // closed and replaced with each change
}

// Text returns the whole answer. ok is false while it is in the making, and if it was refused.
func (a *Answer) Text() (text string, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return strings.Join(a.sentences, " "), a.ended && a.ok
}

// Ended reports whether nothing more will come.
func (a *Answer) Ended() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.ended
}

// Follow calls fn for each sentence until the answer has ended. It reports whether the answer is good.
func (a *Answer) Follow(ctx context.Context, fn func(sentence string) error) (ok bool, err error) {
	for said := 0; ; {
		a.mu.Lock()
		next, ended, good, changed := a.sentences[said:], a.ended, a.ok, a.changed
		a.mu.Unlock()
		for _, s := range next {
			if err := fn(s); err != nil {
				return false, err
			}
		}
		if said += len(next); ended {
			return good, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
}

// extend adds the sentences that are complete in what the model has said so far.
func (a *Answer) extend(text, facts string) error {
	sentences := sentencesIn(text)
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range sentences[min(len(a.sentences), len(sentences)):] {
		s = strings.TrimSpace(s)
		if err := assistant.Faithful(s, facts); err != nil {
			return fmt.Errorf("%w: %w", errMadeUp, err)
		}
		a.sentences = append(a.sentences, s)
		a.notify()
	}
	return nil
}

// complete checks the whole answer against its form.
func (a *Answer) complete(text string) error {
	var whole struct {
		Sentences []string `json:"sentences"`
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(&whole); err != nil {
		return fmt.Errorf("%w: the answer is not in the required form: %w", errMadeUp, err)
	}
	if n := len(whole.Sentences); n < 1 || n > 4 || strings.TrimSpace(strings.Join(whole.Sentences, "")) == "" {
		return fmt.Errorf("%w: the answer has %d sentences, want 1 to 4", errMadeUp, n)
	}
	return nil
}

func (a *Answer) end(ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ended, a.ok = true, ok
	a.notify()
}

// notify wakes those who follow the answer. The caller holds mu.
func (a *Answer) notify() {
	close(a.changed)
	a.changed = make(chan struct{})
}

// sentencesIn returns the complete strings of the list in a document that may have no end yet.
func sentencesIn(text string) (out []string) {
	d := json.NewDecoder(strings.NewReader(text))
	depth := 0
	for {
		token, err := d.Token()
		if err != nil {
			return out
		}
		switch t := token.(type) {
		case json.Delim:
			if t == '[' {
				depth++
			} else if t == ']' {
				return out
			}
		case string:
			if depth > 0 {
				out = append(out, t)
			}
		}
	}
}
