package template

import "strings"

// Writes tells which optional parts of a conversation a template writes. It ignores the others,
// or fails.
type Writes struct {
	Tools     bool // the list of tools
	ToolCalls bool // the assistant's calls and their results
	Reasoning bool // the reasoning of the last answer
}

// Writes returns the optional parts that the template writes. The built-in templates write none.
func (t *Template) Writes() Writes {
	if t.own == nil {
		return Writes{}
	}
	return t.own.writes
}

// probe renders short conversations to find out what the template writes.
func (o *own) probe() Writes {
	const name = "zqTOOLqz"
	user := Message{Role: RoleUser, Content: probeUser}
	wrote := func(tools string, messages ...Message) bool {
		text, err := o.text(messages, tools, false)
		return err == nil && strings.Contains(text, name)
	}
	return Writes{
		Tools: wrote(`[{"type":"function","function":{"name":"`+name+`","description":"x","parameters":{"type":"object","properties":{}}}}]`,
			user),
		ToolCalls: wrote("", user,
			Message{Role: RoleAssistant, ToolCalls: `[{"id":"call00000","type":"function","function":{"name":"` + name + `","arguments":{}}}]`},
			Message{Role: RoleTool, Content: "x", Name: name, ToolCallID: "call00000"}, Message{Role: RoleAssistant, Content: probeAnswer}),
		Reasoning: wrote("", user, Message{Role: RoleAssistant, Content: probeAnswer, Reasoning: name}),
	}
}
