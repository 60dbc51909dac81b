package profile

import (
	"fmt"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
)

// textPairs are names of two columns that only make sense together, as in data for inference between
// sentences and for paraphrases.
var textPairs = [][2]string{{"premise", "hypothesis"}, {"sentence1", "sentence2"},
	{"question1", "question2"}, {"text1", "text2"}, {"sentencea", "sentenceb"}, {"texta", "textb"}}

// refusePair returns an error if a classification has two texts and the config does not choose one.
func (f finder) refusePair() error {
	for _, pair := range textPairs {
		a, b := f.first(pair[0]), f.first(pair[1])
		if f.text >= 0 || a == nil || b == nil {
			continue
		}
		return &contract.Error{
			Class: contract.ClassBadInput, Code: "TWO_TEXTS", File: f.file, Row: 1, Field: "text_column",
			Message: fmt.Sprintf("a row has two texts, %q and %q, but a classification reads one column", a.Name, b.Name),
			Hint: fmt.Sprintf(`join them; with pandas: df["text"] = "%s: " + df["%s"] + "\n%s: " + df["%s"], then df.drop(columns=["%s", "%s"])`,
				title(a.Name), a.Name, title(b.Name), b.Name, a.Name, b.Name),
		}
	}
	return nil
}

// refuseChoices returns an error if the answers to questions choose from a column with options, which
// the model would not see.
func (f finder) refuseChoices() error {
	question, choices := f.first("question", "query", "prompt"), f.first("choices", "options")
	if question == nil || choices == nil || !choices.Nested || f.text >= 0 {
		return nil
	}
	return &contract.Error{
		Class: contract.ClassBadInput, Code: "MULTIPLE_CHOICE", File: f.file, Row: 1, Column: choices.Name,
		Message: "the answers choose from the options in this column, but the model would not see them",
		Hint: fmt.Sprintf(`add them to the questions: jq -c '.[%q] += "\n" + (.[%q] | tojson) | del(.[%q])' FILE > NEW.jsonl`,
			question.Name, choices.Name, choices.Name),
	}
}

func title(name string) string { return strings.ToUpper(name[:1]) + name[1:] }
