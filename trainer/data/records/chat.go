package records

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/clean"
)

// Message is a message of a conversation. It has the fields of template.Message.
type Message struct {
	Role       string // system, user, assistant or tool
	Content    string
	Reasoning  string
	ToolCalls  string // a JSON list as in OpenAI's API, with the arguments as objects
	ToolCallID string
	Name       string
	Skip       bool // an answer that is not trained on
}

const (
	system    = "system"
	user      = "user"
	assistant = "assistant"
	tool      = "tool"
)

// chat puts the conversation of a row together: the messages of one column, or a question and an
// answer with their history.
func (s *Source) chat(in *raw, out *Record) error {
	roles := s.Profile.Roles
	c := conversation{file: s.Profile.File, row: in.row}
	c.column = roles.History.Column
	err := c.history(in.history)
	switch c.column = roles.Messages.Column; {
	case err != nil:
	case c.column == "":
		question := in.input
		if clean.Blank(question) || !clean.Blank(in.context) {
			question = strings.TrimPrefix(question+"\n\n"+in.context, "\n\n")
		}
		if clean.Blank(question) || clean.Blank(in.target) {
			out.Input, out.Target = question, in.target
			return nil // a value is missing
		}
		c.messages = append(c.messages, Message{Role: user, Content: question}, Message{Role: assistant, Content: in.target})
	case clean.Blank(in.messages) || empty(json.RawMessage(in.messages)):
		return nil // a value is missing
	default:
		if err = c.list(in.messages); err == nil {
			err = c.answer(roles.Target.Column, in.target)
		}
	}
	if err != nil {
		return err
	}
	c.system(in.system)
	c.column = roles.Tools.Column
	if out.Tools, err = c.tools(in.tools); err != nil {
		return err
	}
	if c.messages[0].Role == assistant {
		c.messages[0].Skip = true
		c.ignore("the first message, because it answers nothing")
	}
	out.Messages, out.Unused = c.messages, c.unused
	return nil
}

// conversation is a conversation while it is parsed.
type conversation struct {
	file     string
	row      int64
	column   string // the column of the current value
	messages []Message
	unused   []string
}

func (c *conversation) bad(format string, args ...any) *contract.Error {
	return &contract.Error{
		Class: contract.ClassBadInput, Code: "BAD_MESSAGES", File: c.file, Row: c.row, Column: c.column, Message: fmt.Sprintf(format, args...),
		Hint: `write a conversation as [{"role":"user","content":"..."},{"role":"assistant","content":"..."}]`,
	}
}

// ignore records a part of the conversation that has no effect.
func (c *conversation) ignore(what string) { c.unused = append(c.unused, what) }

// history adds earlier turns: a list of pairs of a question and its answer, as in LLaMA-Factory's
// Alpaca format, or a list of messages.
func (c *conversation) history(text string) error {
	if clean.Blank(text) {
		return nil
	}
	var pairs [][]string
	if json.Unmarshal([]byte(text), &pairs) != nil {
		return c.list(text)
	}
	for i, pair := range pairs {
		if len(pair) != 2 {
			return c.bad("turn %d of %d has %d texts, want a question and its answer", i+1, len(pairs), len(pair))
		}
		c.messages = append(c.messages, Message{Role: user, Content: pair[0]}, Message{Role: assistant, Content: pair[1]})
	}
	return nil
}

// answer adds the answer from a column of its own, if the conversation ends with a question.
func (c *conversation) answer(column, text string) error {
	last := len(c.messages) - 1
	if last >= 0 && c.messages[last].Role == assistant {
		if !clean.Blank(text) && strings.TrimSpace(text) != strings.TrimSpace(c.messages[last].Content) {
			c.ignore(fmt.Sprintf("the column %q, because the conversation has its own last answer", column))
		}
		return nil
	}
	if clean.Blank(text) {
		for last >= 0 && c.messages[last].Role != assistant {
			last--
		}
		if last < 0 {
			return c.bad("no message is from the assistant, so there is no answer to train on")
		}
		c.messages = c.messages[:last+1]
		c.ignore("what follows the last answer")
		return nil
	}
	if strings.HasPrefix(strings.TrimSpace(text), `[{`) {
		c.column = column
		return c.list(text)
	}
	var one struct{ Role, From string }
	if json.Unmarshal([]byte(text), &one) == nil && one.Role+one.From != "" {
		c.column = column
		return c.list("[" + text + "]")
	}
	c.messages = append(c.messages, Message{Role: assistant, Content: text})
	return nil
}

// system adds the system message from a column of its own. Most templates take only one system
// message, so all at the beginning become one.
func (c *conversation) system(text string) {
	var texts []string
	if !clean.Blank(text) {
		texts = append(texts, text)
	}
	for len(c.messages) > 0 && c.messages[0].Role == system {
		if first := c.messages[0].Content; !clean.Blank(first) && first != text {
			texts = append(texts, first)
		}
		c.messages = c.messages[1:]
	}
	if len(texts) > 0 {
		c.messages = append([]Message{{Role: system, Content: strings.Join(texts, "\n\n")}}, c.messages...)
	}
}

// answer returns the index of the last answer trained on. If none is trained on, it returns the
// index of the last answer, or -1.
func (r *Record) answer() int {
	last := -1
	for i := len(r.Messages) - 1; i >= 0; i-- {
		if r.Messages[i].Role != assistant {
			continue
		}
		if !r.Messages[i].Skip {
			return i
		}
		last = max(last, i)
	}
	return last
}

// last sets Input and Target of a conversation: the last answer trained on, and the question
// before it.
func (r *Record) last() {
	at := r.answer()
	if at < 0 {
		return
	}
	r.Target = r.Messages[at].Content
	for i := at; i >= 0; i-- {
		if r.Messages[i].Role == user {
			r.Input = r.Messages[i].Content
			return
		}
	}
}

// calls reports whether the last answer trained on calls tools.
func (r *Record) calls() bool {
	at := r.answer()
	return at >= 0 && r.Messages[at].ToolCalls != ""
}
