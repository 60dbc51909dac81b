package profile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/table"
)

// Preference is the task that learns which answers are better than others.
const Preference = "preference"

// Names of the columns of preference data in TRL's, LLaMA-Factory's and OpenAI's formats.
var (
	chosenNames   = []string{"chosen", "chosenresponse", "chosenanswer", "preferredoutput", "preferred"}
	rejectedNames = []string{"rejected", "rejectedresponse", "rejectedanswer", "nonpreferredoutput", "nonpreferred", "dispreferred"}
	askedNames    = []string{"prompt", "question", "instruction", "query", "input", "user", "human"}
	judgedNames   = []string{"completion", "response", "answer", "output", "reply"}
	markNames     = []string{"label", "ktotag", "desirable"}
)

// saysTrueOrFalse reports whether a column has only true and false.
func saysTrueOrFalse(c *Column) bool {
	return c.Filled > 0 && !c.MoreValues && c.Distinct <= 2 && !slices.ContainsFunc(c.Examples, func(v string) bool {
		return !strings.EqualFold(v, "true") && !strings.EqualFold(v, "false")
	})
}

// judgment returns the column that tells good answers from bad ones, or nil.
func judgment(columns []Column) *Column {
	for i := range columns {
		if c := &columns[i]; slices.Contains(markNames, plainName(c.Name)) && saysTrueOrFalse(c) {
			return c
		}
	}
	return nil
}

// preferenceTask reports whether the columns hold preference data, and why.
func (f finder) preferenceTask() (why string, ok bool) {
	if chosen, rejected := f.target(chosenNames...), f.first(rejectedNames...); chosen != nil && rejected != nil && !chosen.Numeric {
		return fmt.Sprintf("%q and %q have a better and a worse answer", chosen.Name, rejected.Name), true
	}
	mark := judgment(f.columns)
	if mark == nil || f.label >= 0 {
		return "", false
	}
	if _, answer := f.pair(askedNames, judgedNames); answer == nil && f.conversation() < 0 {
		return "", false
	}
	return fmt.Sprintf("%q tells good answers from bad ones", mark.Name), true
}

// preferenceRoles finds the columns with the prompts, the answers and what was said about them.
func (f finder) preferenceRoles() (Roles, error) {
	role := func(c *Column) Role {
		if c == nil {
			return Role{}
		}
		return Role{c.Name, 0.9, "its name matches"}
	}
	roles := Roles{System: f.extra(systemNames...), Tools: f.extra("tools", "functions"), Rejected: role(f.first(rejectedNames...))}
	answers := chosenNames
	if roles.Rejected.Column == "" {
		roles.Judgment, answers = role(judgment(f.columns)), judgedNames
	}
	if roles.Rejected.Column == "" && roles.Judgment.Column == "" {
		return Roles{}, f.noPreference("no column has rejected answers, or says true or false about each answer")
	}
	roles.Target = role(f.first(answers...))
	if f.label >= 0 {
		roles.Target = Role{f.names[f.label], 1, "named in the config"}
	}
	// The prompt is a text, a list of messages, or, in OpenAI's format, an object with such a list. The
	// answers can also be whole conversations, which need no prompt.
	asked := f.first(askedNames...)
	if f.text >= 0 {
		asked = &f.columns[f.text]
	}
	if i := f.prompts(roles); i >= 0 {
		asked = &f.columns[i]
	}
	switch {
	case asked == nil || asked.Name == roles.Target.Column:
	case asked.Nested || asked.chat:
		roles.Messages = Role{asked.Name, 1, "has messages"}
	default:
		roles.Input = role(asked)
	}
	if roles.Target.Column == "" && (roles.Messages.Column == "" || roles.Rejected.Column != "") {
		return Roles{}, f.noPreference("no column has the answers")
	}
	return roles, nil
}

// prompts returns the column with conversations that are not answers, or -1.
func (f finder) prompts(roles Roles) int {
	if f.text >= 0 {
		return -1
	}
	for i := range f.columns {
		c := &f.columns[i]
		if c.chat && c.Name != roles.Target.Column && c.Name != roles.Rejected.Column &&
			slices.Contains([]string{"messages", "conversations", "conversation", "prompt"}, plainName(c.Name)) {
			// A dataset with whole conversations as answers can repeat the chosen one as messages.
			if answer := f.first(roles.Target.Column); answer == nil || !answer.whole || plainName(c.Name) == "prompt" {
				return i
			}
		}
	}
	return -1
}

func (f finder) noPreference(message string) error {
	return &contract.Error{
		Class: contract.ClassBadInput, Code: "NO_PREFERENCE", File: f.file, Row: 1, Field: "task",
		Message: message + "; the columns are: " + table.List(f.names),
		Hint:    "call the columns prompt, chosen and rejected, or prompt, completion and label with true or false; or choose another task",
	}
}

// preference warns of preference data from which only the answers are learned, because the config
// chose another task.
func (p *Profile) preference() (out []Warning) {
	if p.Task == Preference {
		return nil
	}
	const only = "to learn which answers are better, set the task to preference"
	if c := p.rejected(); c != nil && !p.Roles.use(c.Name) {
		out = append(out, Warning{Code: "PREFERENCE_DATA", Column: c.Name,
			Message: fmt.Sprintf("the file has chosen and rejected answers: the chosen ones are learned, %q is not used", c.Name), Hint: only})
	}
	if c := p.marks(); c != nil {
		out = append(out, Warning{Code: "PREFERENCE_DATA", Column: c.Name,
			Message: fmt.Sprintf("%q tells good answers from bad ones, but all of them are learned", c.Name), Hint: only})
	}
	return out
}

// rejected returns the column with the rejected answers of preference data, or nil.
func (p *Profile) rejected() *Column {
	named := func(names []string) *Column {
		if i := slices.IndexFunc(p.Columns, func(c Column) bool { return slices.Contains(names, plainName(c.Name)) }); i >= 0 {
			return &p.Columns[i]
		}
		return nil
	}
	if named(chosenNames) == nil {
		return nil
	}
	return named(rejectedNames)
}

// marks returns the column that tells good answers from bad ones, if the task learns answers, or nil.
func (p *Profile) marks() *Column {
	if p.Task != "chat" && p.Task != "completion" && p.Task != "qa" || p.Roles.Input.Column == "" && p.Roles.Messages.Column == "" {
		return nil
	}
	if c := judgment(p.Columns); c != nil && !p.Roles.use(c.Name) {
		return c
	}
	return nil
}
