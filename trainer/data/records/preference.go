package records

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/clean"
	"github.com/tunemesh/tunemesh/trainer/data/profile"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
)

// preference puts a prompt together with its better and its worse answer, or with one answer and what
// was said about it.
func (s *Source) preference(in *raw, out *Record) error {
	roles, paired := s.Profile.Roles, s.Profile.Roles.Rejected.Column != ""
	if clean.Blank(in.input + in.messages + in.target + in.rejected) {
		return nil // an empty row
	}
	for _, part := range []struct {
		role profile.Role
		text string
	}{{roles.Input, in.input}, {roles.Messages, in.messages}, {roles.Target, in.target},
		{roles.Rejected, in.rejected}, {roles.Judgment, in.judgment}} {
		if part.role.Column != "" && (clean.Blank(part.text) || empty(json.RawMessage(part.text))) {
			return s.incomplete(in.row, part.role.Column, "the value is missing")
		}
	}
	c := conversation{file: s.Profile.File, row: in.row, column: roles.Messages.Column}
	tools := in.tools
	if in.input != "" {
		c.messages = []Message{{Role: user, Content: in.input}}
	} else if err := c.prompt(in.messages, &tools); err != nil {
		return err
	}
	answer, err := c.reply(roles.Target.Column, in.target)
	if err != nil {
		return err
	}
	var worse []Message
	if paired {
		if worse, err = c.reply(roles.Rejected.Column, in.rejected); err != nil {
			return err
		}
	}
	prompt, answer, worse := c.divide(answer, worse, paired)
	if prompt == nil {
		return s.incomplete(in.row, roles.Target.Column, "there is no prompt that ends before an answer of the assistant")
	}
	for i := range prompt {
		prompt[i].Skip = prompt[i].Role == assistant // only the answers are compared
	}
	for _, list := range [][]Message{answer, worse} {
		for i := range list {
			list[i].Skip = false
		}
	}
	if paired && reflect.DeepEqual(answer, worse) {
		c.ignore("a pair whose answers are the same")
	}
	c.messages = slices.Concat(prompt, answer)
	c.system(in.system)
	c.column = roles.Tools.Column
	if out.Tools, err = c.tools(tools); err != nil {
		return err
	}
	out.Messages, out.Answer, out.Rejected, out.Unused = c.messages, len(c.messages)-len(answer), worse, c.unused
	if !paired {
		switch strings.ToLower(strings.TrimSpace(in.judgment)) {
		case "true":
			out.Judged = sample.Good
		case "false":
			out.Judged = sample.Bad
		default:
			return s.incomplete(in.row, roles.Judgment.Column,
				fmt.Sprintf("the value is %.20q, want true for a good answer or false for a bad one", in.judgment))
		}
	}
	return nil
}

func (s *Source) incomplete(row int64, column, message string) error {
	return &contract.Error{
		Class: contract.ClassBadInput, Code: "INCOMPLETE_PREFERENCE", File: s.Profile.File, Row: row, Column: column, Message: message,
		Hint: "complete this row or delete it: each row needs a prompt with a better and a worse answer, or with one answer and true or false",
	}
}

// prompt adds the messages before the answers. OpenAI's format has them in an object, together with the
// tools.
func (c *conversation) prompt(text string, tools *string) error {
	if clean.Blank(text) {
		return nil
	}
	var input struct{ Messages, Tools json.RawMessage }
	if json.Unmarshal([]byte(text), &input) == nil && len(input.Messages) > 0 {
		text = string(input.Messages)
		if clean.Blank(*tools) {
			*tools = string(input.Tools)
		}
	}
	return c.list(text)
}

// reply returns the messages of an answer: a text, a message or a list of messages.
func (c *conversation) reply(column, text string) ([]Message, error) {
	if column == "" {
		return nil, nil
	}
	trimmed := strings.TrimSpace(text)
	if strings.HasPrefix(trimmed, "{") {
		trimmed = "[" + trimmed + "]"
	}
	var list []struct{ Role, From *string }
	if json.Unmarshal([]byte(trimmed), &list) != nil || len(list) == 0 || list[0].Role == nil && list[0].From == nil {
		if whole := transcript(text); whole != nil {
			return whole, nil
		}
		return []Message{{Role: assistant, Content: text}}, nil
	}
	answer := conversation{file: c.file, row: c.row, column: column}
	err := answer.list(trimmed)
	for _, part := range answer.unused {
		if part != emptyAnswer { // it is compared like any other
			c.ignore(part)
		}
	}
	return answer.messages, err
}

// transcript reads a conversation that is written as one text, as in Anthropic's HH-RLHF. It returns nil
// for any other text.
func transcript(text string) (list []Message) {
	const human, machine = "\n\nHuman:", "\n\nAssistant:"
	if !strings.HasPrefix(text, human) {
		return nil
	}
	for text != "" {
		m, rest := Message{Role: user}, strings.TrimPrefix(text, human)
		if strings.HasPrefix(text, machine) {
			m.Role, rest = assistant, strings.TrimPrefix(text, machine)
		}
		end := len(rest)
		for _, next := range []string{human, machine} {
			if i := strings.Index(rest, next); i >= 0 {
				end = min(end, i)
			}
		}
		m.Content, text = strings.TrimPrefix(rest[:end], " "), rest[end:]
		list = append(list, m)
	}
	return list
}

// divide separates the prompt from the answers. If the answers are whole conversations, the prompt is
// what they have in common. It returns nil if there is no prompt or no answer.
func (c *conversation) divide(answer, worse []Message, paired bool) (prompt, a, b []Message) {
	if answer == nil { // the answer is the end of the prompt's conversation
		answer, c.messages = c.messages, nil
	}
	if len(answer) == 0 || paired && len(worse) == 0 {
		return nil, nil, nil
	}
	if answer[0].Role == assistant && (!paired || worse[0].Role == assistant) {
		if len(c.messages) == 0 {
			return nil, nil, nil
		}
		return c.messages, answer, worse
	}
	n := 0
	if !paired {
		n = len(answer) - 1
		for n > 0 && answer[n].Role != assistant {
			n--
		}
		if n < len(answer)-1 {
			c.ignore("what follows the last answer")
			answer = answer[:n+1]
		}
	} else {
		for n < min(len(answer), len(worse)) && reflect.DeepEqual(answer[n], worse[n]) {
			n++
		}
		// Equal answers and equal beginnings of answers belong to the answers.
		for n > 0 && (n >= len(answer) || n >= len(worse) || answer[n].Role != assistant || worse[n].Role != assistant) {
			n--
		}
	}
	if n == 0 {
		return nil, nil, nil
	}
	for _, m := range c.messages { // a prompt of its own should only repeat the beginning
		if !slices.ContainsFunc(answer[:n], func(known Message) bool {
			return strings.TrimSpace(known.Content) == strings.TrimSpace(m.Content)
		}) {
			c.ignore("the prompt, because the answers are whole conversations without it")
			break
		}
	}
	if paired {
		worse = worse[n:]
	}
	return slices.Clone(answer[:n]), answer[n:], worse
}
