package talk

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"unicode"

	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/human"
)

// conversation is a conversation with one or two models.
type conversation struct {
	c      *app.Call
	f      chatFlags
	models []app.Talker
	past   [][]app.ChatMessage // of each model, since their answers differ
}

// clear starts a new conversation.
func (t *conversation) clear() {
	t.past = make([][]app.ChatMessage, len(t.models))
	for i := range t.past {
		t.past[i] = t.beginning()
	}
}

// beginning returns the messages before the first question.
func (t *conversation) beginning() []app.ChatMessage {
	if t.f.system == "" {
		return nil
	}
	return []app.ChatMessage{{Role: "system", Content: t.f.system}}
}

// run reads questions until the end of the input.
func (t *conversation) run(name string) error {
	// Ctrl-C must stop only the current answer, but it has also ended the command's context.
	ctx, stop := signal.NotifyContext(context.WithoutCancel(t.c.Ctx), syscall.SIGTERM)
	defer stop()
	in := newInput(t.c)
	if in.terminal() {
		text := "Ctrl-C stops an answer, Ctrl-D ends the conversation."
		if t.models[0].SingleQuestions() {
			text += " The model was trained on single questions, so it does not see earlier ones."
		}
		t.c.Remark("", format.Clean(name)+" is ready. "+text)
	}
	for {
		line, err := in.read(ctx)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		switch strings.TrimSpace(line) {
		case "":
			continue
		case "/clear":
			t.clear()
			continue
		}
		answering, done := signal.NotifyContext(ctx, os.Interrupt)
		err = t.ask(answering, line)
		stopped := answering.Err() != nil
		done()
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil, stopped:
		case in.terminal():
			app.Report(t.c.Err, err) // the next question may work
		default:
			return err
		}
	}
}

// ask shows the answer of each model. A stopped answer stays in the conversation as far as it came.
func (t *conversation) ask(ctx context.Context, question string) error {
	answers := map[string]any{"question": question}
	for i, m := range t.models {
		name := []string{"answer", "base_answer"}[i]
		if m.SingleQuestions() {
			t.past[i] = t.beginning()
		}
		messages := append(t.past[i], app.ChatMessage{Role: "user", Content: question})
		var text strings.Builder
		w := &answerWriter{out: t.c.Out, scr: t.c.Screen}
		if t.c.JSON {
			w.out = io.Discard
		}
		if len(t.models) > 1 {
			w.label = []string{"tuned  ", "base   "}[i]
		}
		w.wait()
		a, err := m.Answer(ctx, app.Conversation{Messages: messages, Temperature: t.f.temperature, MaxTokens: t.f.maxTokens}, func(piece string) {
			text.WriteString(piece)
			w.write(piece)
		})
		w.end()
		if text.Len() > 0 || err == nil {
			t.past[i] = append(messages, app.ChatMessage{Role: "assistant", Content: text.String()})
		}
		if err != nil {
			return err
		}
		answers[name] = text.String()
		t.note(a)
	}
	if t.c.JSON {
		e := json.NewEncoder(t.c.Out)
		e.SetEscapeHTML(false)
		return e.Encode(answers)
	}
	return nil
}

// note tells what is special about an answer.
func (t *conversation) note(a app.Answer) {
	say := func(text string) {
		fmt.Fprintln(t.c.Err, format.Indent("", t.c.ScreenOf(t.c.Err).Style.Faint("("+text+")"), t.c.ScreenOf(t.c.Err).Width))
	}
	if a.Forgotten > 0 {
		say(fmt.Sprintf("the conversation is longer than the model's context: it no longer saw the first %s", human.Plural(a.Forgotten, "message")))
	}
	if a.CutOff {
		say(fmt.Sprintf("cut off after %s; see --max-tokens", human.Plural(a.Tokens, "token")))
	}
}

// answerWriter prints an answer as it arrives.
type answerWriter struct {
	out     io.Writer
	scr     app.Screen
	label   string
	waiting bool
	begun   bool
}

// wait shows in a terminal that the model is computing.
func (w *answerWriter) wait() {
	if w.scr.Terminal {
		fmt.Fprint(w.out, w.scr.Style.Bold(w.label)+w.scr.Style.Faint("..."))
		w.waiting = true
	}
}

func (w *answerWriter) write(piece string) {
	if w.waiting {
		fmt.Fprint(w.out, "\r"+app.ClearRight)
		w.waiting = false
	}
	if !w.begun {
		w.begun = true
		piece = strings.TrimLeftFunc(piece, unicode.IsSpace)
		fmt.Fprint(w.out, w.scr.Style.Bold(w.label))
	}
	if w.scr.Terminal { // the text must not control the terminal
		piece = strings.Map(func(r rune) rune {
			if unicode.IsControl(r) && r != '\n' && r != '\t' {
				return '\uFFFD'
			}
			return r
		}, piece)
	}
	fmt.Fprint(w.out, piece)
}

func (w *answerWriter) end() {
	w.write("")
	fmt.Fprintln(w.out)
}
