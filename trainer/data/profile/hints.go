package profile

import (
	_ "embed"
	"slices"
	"strings"
	"unicode"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/lists"
)

// hints are common names for the column of a role. A strong name is clear; a weak one
// can also mean something else.
type hints struct {
	strong, weak []string
}

//go:embed columns.txt
var columnNamesText string

var columnNames = lists.MustParse(columnNamesText)

func hintsFor(role string) hints {
	return hints{columnNames.Get(role + " strong"), columnNames.Get(role + " weak")}
}

var textNames = hintsFor("text")

// taskHints returns the hints for a task's input and target column.
func taskHints(task string) (input, target hints) {
	switch task {
	case "qa", "summarization", "chat", "completion":
		return hintsFor(task + " input"), hintsFor(task + " target")
	case "extraction":
		return textNames, hintsFor("extraction target")
	case Preference:
		return hints{strong: askedNames}, hints{strong: slices.Concat(chosenNames, rejectedNames), weak: judgedNames}
	}
	return textNames, hintsFor("classification target")
}

// allHints are the hints of all tasks.
var allHints = func() (all []hints) {
	for _, task := range contract.Tasks {
		input, target := taskHints(task)
		all = append(all, input, target)
	}
	return all
}()

// metadataWords are words in the names of columns that hold metadata, such as ids and
// dates, and are neither text nor label.
var metadataWords = columnNames.Get("metadata")

// score returns how well a column's name fits: 1 for a strong name, 0.5 for a weak one,
// less if only one word of the name fits, and below 0 for metadata.
func (h hints) score(name string) float64 {
	words := nameWords(name)
	whole := strings.Join(words, "")
	switch {
	case slices.Contains(h.strong, whole):
		return 1
	case slices.Contains(h.weak, whole):
		return 0.5
	}
	best := 0.0
	for _, w := range words {
		switch {
		case slices.Contains(h.strong, w):
			best = max(best, 0.7)
		case slices.Contains(h.weak, w):
			best = max(best, 0.35)
		}
	}
	for _, w := range words {
		if slices.Contains(metadataWords, w) {
			best -= 0.7 // ticket_id, message_date
			break
		}
	}
	return best
}

// nameWords splits ticket_body, ticketBody and "Ticket body" into lower-case words.
func nameWords(name string) []string {
	var words []string
	var word []rune
	flush := func() {
		if len(word) > 0 {
			words = append(words, strings.ToLower(string(word)))
			word = nil
		}
	}
	lower := false
	for _, r := range name {
		if !unicode.IsLetter(r) && !unicode.IsDigit(r) {
			flush()
			lower = false
			continue
		}
		if unicode.IsUpper(r) && lower {
			flush()
		}
		lower = unicode.IsLower(r)
		word = append(word, r)
	}
	flush()
	return words
}
