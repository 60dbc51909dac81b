package wording

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	ollama "github.com/ollama/ollama/api"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/assistant"
)

// Config says which model words the answers.
type Config struct {
	URL     string // of an Ollama server, http://HOST:11434
	Model   string // DefaultModel if empty
	Timeout time.Duration
	Log     *slog.Logger
}

// DefaultModel has a permissive license (Apache 2.0). Of the models tried, it is the smallest that kept
// the findings right; the one with 360M parameters mixed up settings and commands.
const DefaultModel = "smollm2:1.7b"

const (
	defaultTimeout = 30 * time.Second
	keptAnswers    = 500
	maxFailures    = 3 // in a row; then the server is left alone
	rest           = time.Minute
	maxAnswer      = 8 << 10 // bytes
)

// Writer words findings, one request at a time. It keeps the answers, so that the same findings are
// worded once. A nil Writer words nothing.
type Writer struct {
	c      Config
	client *ollama.Client
	turn   chan struct{}

	life context.Context
	end  context.CancelFunc
	work sync.WaitGroup

	mu       sync.Mutex
	answers  map[string]*Answer
	order    []string // of the answers, the oldest first
	failures int
	until    time.Time // no requests before
}

// New returns a Writer. Close ends its requests.
func New(c Config) (*Writer, error) {
	u, err := url.Parse(c.URL)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, fmt.Errorf("the address of Ollama is %q, want http://HOST:11434", c.URL)
	}
	c.Model, c.Timeout = cmp.Or(c.Model, DefaultModel), cmp.Or(c.Timeout, defaultTimeout)
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	w := &Writer{c: c, client: ollama.NewClient(u, &http.Client{}), turn: make(chan struct{}, 1), answers: map[string]*Answer{}}
	w.life, w.end = context.WithCancel(context.Background())
	return w, nil
}

// Close stops all requests and waits for them.
func (w *Writer) Close() {
	w.end()
	w.work.Wait()
}

// Word returns the answer for some findings, which may still be in the making, or nil if the model is
// not to be asked now.
func (w *Writer) Word(findings []api.AdviceFinding) *Answer {
	if w == nil || len(findings) == 0 {
		return nil
	}
	facts := assistant.Facts(findings)
	sum := sha256.Sum256([]byte(w.c.Model + "\x00" + facts))
	id := hex.EncodeToString(sum[:12])
	w.mu.Lock()
	defer w.mu.Unlock()
	if a := w.answers[id]; a != nil {
		return a
	}
	if time.Now().Before(w.until) || w.life.Err() != nil {
		return nil
	}
	a := &Answer{ID: id, Model: w.c.Model, changed: make(chan struct{})}
	w.answers[id] = a
	w.order = append(w.order, id)
	if len(w.order) > keptAnswers {
		delete(w.answers, w.order[0])
		w.order = w.order[1:]
	}
	w.work.Go(func() { w.ask(a, facts) })
	return a
}

// Reword replaces the text of the advice with the model's wording if it is ready. Otherwise it names the pending
// answer, which the client can follow.
func (w *Writer) Reword(a *api.Advice) {
	answer := w.Word(a.Findings)
	if answer == nil {
		return
	}
	if text, ok := answer.Text(); ok {
		a.Text, a.WordedBy = text, answer.Model
	} else if !answer.Ended() {
		a.AnswerID = answer.ID
	}
}

// Answer returns the answer with an id, or nil.
func (w *Writer) Answer(id string) *Answer {
	if w == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.answers[id]
}

// errMadeUp means that the model said something that is not among the facts.
var errMadeUp = errors.New("the model made something up")

// form is the JSON schema of an answer.
var form = json.RawMessage(`{"type":"object","properties":{"sentences":{"type":"array","items":{"type":"string"},"minItems":1,"maxItems":4}},"required":["sentences"]}`)

const instruction = `You explain findings about the training of a language model to a person who is new to it.
Say the findings again in two to four short, friendly sentences. Begin with the most important one, and say what to do about it.
Use only what the findings say. Add no numbers, no reasons and no advice of your own.`

// ask lets the model word the facts.
func (w *Writer) ask(a *Answer, facts string) {
	ctx, cancel := context.WithTimeout(w.life, w.c.Timeout)
	defer cancel()
	select {
	case w.turn <- struct{}{}:
		defer func() { <-w.turn }()
	case <-ctx.Done():
		w.finish(a, ctx.Err())
		return
	}
	stream := true
	var text strings.Builder
	err := w.client.Chat(ctx, &ollama.ChatRequest{
		Model: w.c.Model, Stream: &stream, Format: form, Options: map[string]any{"temperature": 0, "num_predict": 300},
		Messages: []ollama.Message{{Role: "system", Content: instruction}, {Role: "user", Content: "Findings:\n" + facts}},
	}, func(r ollama.ChatResponse) error {
		text.WriteString(r.Message.Content)
		if text.Len() > maxAnswer {
			return fmt.Errorf("%w: the answer has no end", errMadeUp)
		}
		return a.extend(text.String(), facts)
	})
	if err == nil {
		err = a.complete(text.String())
	}
	w.finish(a, err)
}

// finish ends an answer. After several failures in a row, the server is left alone for a while.
func (w *Writer) finish(a *Answer, err error) {
	a.end(err == nil)
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case err == nil:
		w.failures = 0
		return
	case errors.Is(err, errMadeUp): // it would say the same again, so the refusal is kept
		w.c.Log.Info("refused the wording of a model", "model", w.c.Model, "reason", err)
		return
	}
	w.c.Log.Info("no wording from Ollama", "url", w.c.URL, "model", w.c.Model, "error", err)
	delete(w.answers, a.ID)
	if w.failures++; w.failures >= maxFailures {
		w.failures, w.until = 0, time.Now().Add(rest)
	}
}
