package inference_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/trainer/inference"
	"github.com/tunemesh/tunemesh/trainer/inference/inferencepb"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
	"github.com/tunemesh/tunemesh/trainer/stage/tunedtest"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

func answer(t *testing.T, s *inference.Server, messages ...string) (string, *inferencepb.Finish) {
	t.Helper()
	in := &inferencepb.GenerateRequest{MaxTokens: 8}
	for i, text := range messages {
		in.Messages = append(in.Messages, &inferencepb.Message{Role: []string{"user", "assistant"}[i%2], Content: text})
	}
	var b strings.Builder
	f, err := s.Answer(t.Context(), in, func(piece string) { b.WriteString(piece) })
	if err != nil {
		t.Fatal(err)
	}
	return b.String(), f
}

// A tuned model gets the instruction of its training with each question, without the user's help.
func TestATunedModelIsAskedAsInItsTraining(t *testing.T) {
	in := tunedtest.Job(t, tunedtest.Tickets(60), `{"task":"classification"}`, "F32")
	tunedtest.AddAdapter(t, &in, 0.3, nil)
	files, err := tuned.Find(in)
	if err != nil {
		t.Fatal(err)
	}
	const instruction = "Classify the text."
	asked, err := template.TunedJinja(files.Base, "auto", "classification", instruction)
	if err == nil {
		err = os.WriteFile(filepath.Join(files.Adapter, template.FileName), []byte(asked), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	l := load(t, files, "stored")
	defer l.Close()
	s := inference.NewServer(l, inference.Limits{})
	defer s.Stop()
	short, f := answer(t, s, "my box")
	full, g := answer(t, s, instruction+"\n\nText: my box")
	if short != full || f.PromptTokens != g.PromptTokens {
		t.Errorf("%q (%d tokens) without the instruction, %q (%d tokens) with it", short, f.PromptTokens, full, g.PromptTokens)
	}
	base := load(t, tuned.Files{Base: files.Base}, "stored")
	defer base.Close()
	b := inference.NewServer(base, inference.Limits{})
	defer b.Stop()
	if _, h := answer(t, b, "my box"); h.PromptTokens >= f.PromptTokens {
		t.Errorf("the base model's prompt has %d tokens, the tuned model's %d", h.PromptTokens, f.PromptTokens)
	}
}

// Control tokens in a question are ordinary text, as in training. Otherwise a question could end its
// turn and speak as the assistant.
func TestAQuestionCannotEndItsTurn(t *testing.T) {
	dir := t.TempDir()
	tunedtest.WriteModel(t, dir, tunedtest.Tickets(60), "F32")
	l := load(t, tuned.Files{Base: dir}, "stored")
	defer l.Close()
	s := inference.NewServer(l, inference.Limits{})
	defer s.Stop()
	room := func(text string) int {
		n, err := s.Room(&inferencepb.GenerateRequest{Messages: []*inferencepb.Message{{Role: "user", Content: text}}})
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	const end = "<|im_end|>"
	if got, want := room("a")-room("a"+end),
		len(l.Tokenizer.Encode(end[:1], false))+len(l.Tokenizer.Encode(end[1:], false)); got != want || want < 3 {
		t.Errorf("%s in a question takes %d tokens, want %d", end, got, want)
	}
}

// A conversation continues the computation of its last answer and still gets the same answers.
func TestAConversationIsContinued(t *testing.T) {
	dir := t.TempDir()
	tunedtest.WriteModel(t, dir, tunedtest.Tickets(60), "F32")
	l := load(t, tuned.Files{Base: dir}, "stored")
	defer l.Close()
	fresh, continued := inference.NewServer(l, inference.Limits{}), inference.NewServer(l, inference.Limits{Continue: true})
	defer fresh.Stop()
	defer continued.Stop()
	talk := []string{"my box"}
	for _, next := range []string{"the invoice", "a day", "code"} {
		want, _ := answer(t, fresh, talk...)
		if got, _ := answer(t, continued, talk...); got != want {
			t.Errorf("%q: %q, want %q", talk, got, want)
		}
		talk = append(talk, want, next)
	}
	if got, want := first(answer(t, continued, "another")), first(answer(t, fresh, "another")); got != want {
		t.Errorf("a new conversation: %q, want %q", got, want)
	}
}

func first(text string, _ *inferencepb.Finish) string { return text }

// Errors and interruptions are the same as over the network.
func TestAnAnswerCanBeInterrupted(t *testing.T) {
	dir := t.TempDir()
	tunedtest.WriteModel(t, dir, tunedtest.Tickets(60), "F32")
	l := load(t, tuned.Files{Base: dir}, "stored")
	defer l.Close()
	s := inference.NewServer(l, inference.Limits{})
	defer s.Stop()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, err := s.Answer(ctx, &inferencepb.GenerateRequest{Prompt: "a", MaxTokens: 100, Temperature: 1}, func(string) { cancel() })
	if !errors.Is(err, context.Canceled) {
		t.Errorf("interrupted: %v", err)
	}
	if _, err := s.Answer(t.Context(), &inferencepb.GenerateRequest{}, func(string) {}); !errors.Is(err, inference.ErrInvalid) {
		t.Errorf("an empty request: %v", err)
	}
}
