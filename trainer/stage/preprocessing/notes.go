package preprocessing

import (
	"fmt"

	"github.com/tunemesh/tunemesh/api/contract"
)

// note is something about a row that the user must know.
type note uint8

const (
	controlTokens note = iota
	alreadyRendered
	wordsJoined
	toolsUnused
	reasoningUnused
	textChanged
	charactersChanged
	textsDivided
	allNotes
)

// notes counts the rows with each note and keeps the first one.
type notes [allNotes]struct {
	count       int64
	first, last int64 // rows
}

func (n *notes) add(k note, row int64, is bool) {
	if !is || n == nil || n[k].last == row {
		return
	}
	n[k].last = row
	if n[k].count++; n[k].first == 0 {
		n[k].first = row
	}
}

// merge adds the notes on later rows.
func (n *notes) merge(later *notes) {
	for k := range n {
		if n[k].count += later[k].count; n[k].first == 0 {
			n[k].first = later[k].first
		}
	}
}

// announce logs a warning for each note.
func (n *notes) announce(emit *contract.Emitter) {
	for k, text := range [allNotes]struct{ code, message, hint string }{
		controlTokens: {"SPECIAL_TOKENS_IN_TEXT", "control tokens of the model in the texts, such as the end of a turn, are trained on as ordinary text", ""},
		alreadyRendered: {"ALREADY_RENDERED", "texts are already written with a chat template; their control tokens are kept, and the model also learns the questions",
			"to train on the answers only, use messages and the task chat"},
		wordsJoined: {"NO_SPACE", "there is no space between a prompt and its completion, which are joined as they are", "begin the completions with a space"},
		toolsUnused: {"TOOLS_UNUSED", "the model does not see the list of tools, because its chat template does not write it",
			"choose a base model whose template supports tools"},
		reasoningUnused: {"REASONING_UNUSED", "reasoning_content is not learned, because the model's chat template does not write it",
			"choose a base model whose template supports reasoning, or put the reasoning into the content"},
		textChanged: {"MESSAGE_CHANGED", "the model's chat template leaves out or changes messages",
			"tunemesh dataset preview shows the text that is trained on"},
		textsDivided: {"TEXTS_DIVIDED", "texts are longer than the token limit and are divided into several samples", ""},
		charactersChanged: {"CHARACTERS_CHANGED", "the model's tokenizer changes characters or does not know them",
			"choose a base model with a byte-level tokenizer"},
	} {
		if n[k].count == 0 {
			continue
		}
		where := fmt.Sprintf("row %d", n[k].first)
		if n[k].count > 1 {
			where = fmt.Sprintf("%d rows, the first is row %d", n[k].count, n[k].first)
		}
		fields := map[string]any{"count": n[k].count, "rows": []int64{n[k].first}}
		if text.hint != "" {
			fields["hint"] = text.hint
		}
		emit.Warn(text.code, text.message+" ("+where+")", fields)
	}
}
