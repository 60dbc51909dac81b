package template

import (
	"fmt"
	"slices"
	"strings"
)

// Encoder is the part of a tokenizer that Tokens needs. *tokenizer.Tokenizer implements it.
type Encoder interface {
	AppendNext(ids []int32, before, text string) []int32
	Prefix() []int32
}

// Tokens encodes the segments separately, because a server also encodes a prompt without the
// answer. The result starts with the tokenizer's prefix (bos), which is not duplicated if the
// text already begins with it. loss[i] reports whether ids[i] counts in the loss.
func Tokens(enc Encoder, segments []Segment) (ids []int32, loss []bool) {
	return AppendTokens(nil, nil, enc, segments)
}

// AppendTokens is like Tokens, but appends to ids and loss, which must have equal lengths.
func AppendTokens(ids []int32, loss []bool, enc Encoder, segments []Segment) ([]int32, []bool) {
	begin, prefix, before := len(ids), enc.Prefix(), ""
	ids = append(ids, prefix...)
	for i, s := range segments {
		from := len(ids)
		ids, before = enc.AppendNext(ids, before, s.Text), s.Text
		if first := ids[from:]; i == 0 && len(first) >= len(prefix) && slices.Equal(first[:len(prefix)], prefix) {
			ids, from = slices.Delete(ids, begin, from), begin // the text starts with the prefix
		}
		loss = marked(loss, from, false)
		loss = marked(loss, len(ids), s.Loss)
	}
	return ids, marked(loss, len(ids), false)
}

// marked extends loss to the given length with the value is.
func marked(loss []bool, to int, is bool) []bool {
	for len(loss) < to {
		loss = append(loss, is)
	}
	return loss
}

// Completion returns the segments of a sample without a chat: the prompt, and the completion
// with its end token, which counts in the loss.
func Completion(prompt, completion, eos string) []Segment {
	return appendText(appendText(nil, prompt, false), completion+eos, true)
}

// Classification returns a conversation that asks for one of labels. If label is "", it has
// only the question.
func Classification(text string, labels []string, label string) []Message {
	instruction := fmt.Sprintf("Classify the text. Answer with one of these labels and nothing else: %s.", strings.Join(labels, ", "))
	return task(instruction, "Text: "+text, label)
}

// Summarization returns a conversation that asks for a summary of text.
func Summarization(text, summary string) []Message {
	return task("Summarize the text.", "Text: "+text, summary)
}

// QA returns a conversation with a question about a context, which may be "".
func QA(context, question, answer string) []Message {
	if context == "" {
		return task("Answer the question.", "Question: "+question, answer)
	}
	return task("Answer the question from the context.", "Context: "+context+"\n\nQuestion: "+question, answer)
}

// Extraction returns a conversation that asks for the information in text as JSON.
func Extraction(text, answer string) []Message {
	return task("Extract the information from the text. Answer with JSON and nothing else.", "Text: "+text, answer)
}

// task puts the instruction into the user's message. Small models follow it better there than
// in a system message, and every template supports user messages.
func task(instruction, input, answer string) []Message {
	out := []Message{{Role: RoleUser, Content: instruction + "\n\n" + input}}
	if answer != "" {
		out = append(out, Message{Role: RoleAssistant, Content: answer})
	}
	return out
}
