package assistant

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/trainer/data/pii"
)

// Facts returns what a language model may say: the findings as plain lines, without personal data.
func Facts(findings []api.AdviceFinding) string {
	var b strings.Builder
	for i, f := range findings {
		if i == 3 {
			break // a small model gets lost in more
		}
		fmt.Fprintf(&b, "- %s", Sentence(f.Message))
		if f.Fix != "" { // without a label, which small models repeat
			fmt.Fprintf(&b, " %s", Sentence(f.Fix))
		}
		b.WriteString("\n") // the settings stand beside the text; small models would repeat their JSON
	}
	var counts pii.Counts
	return pii.Redact(b.String(), &counts)
}

// number matches a number as people write it.
var number = regexp.MustCompile(`\d+(?:[.,]\d+)*(?:[eE][-+]?\d+)?`)

// numberWords are numbers in words, which could also be made up.
var numberWords = map[string]string{
	"two": "2", "three": "3", "four": "4", "five": "5", "six": "6", "seven": "7", "eight": "8", "nine": "9",
	"ten": "10", "eleven": "11", "twelve": "12", "twenty": "20", "thirty": "30", "hundred": "100", "thousand": "1000",
	"twice": "double", "double": "double", "half": "halve", "halve": "halve", "third": "third", "quarter": "quarter",
}

// opposites are words that reverse advice.
var opposites = [][]string{
	{"raise", "increase", "higher", "larger", "bigger", "grow"},
	{"lower", "reduce", "decrease", "smaller", "halve", "shrink"},
	{"newer", "newest", "latest", "upgrade", "update"},
	{"older", "oldest", "downgrade"},
}

// Faithful returns an error if a sentence says nothing, or something that the facts do not: a number, a
// setting, or the opposite of the advice.
func Faithful(sentence, facts string) error {
	if !strings.ContainsFunc(sentence, unicode.IsLetter) {
		return fmt.Errorf("%.20q says nothing", sentence)
	}
	known := map[string]bool{}
	for _, n := range number.FindAllString(facts, -1) {
		known[plainNumber(n)] = true
	}
	facts = strings.ToLower(facts)
	for _, n := range number.FindAllString(sentence, -1) {
		if !known[plainNumber(n)] {
			return fmt.Errorf("the number %s is not among the facts", n)
		}
	}
	words := strings.FieldsFunc(strings.ToLower(sentence), func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '_' && r != '.'
	})
	for _, w := range words {
		w = strings.Trim(w, ".")
		if n := numberWords[w]; n != "" && !known[n] && !strings.Contains(facts, w) && !strings.Contains(facts, n) {
			return fmt.Errorf("the number %q is not among the facts", w)
		}
		if strings.ContainsAny(w, "_") && !strings.Contains(facts, w) {
			return fmt.Errorf("%q is not among the facts", w)
		}
	}
	for _, group := range opposites {
		said := func(text string) bool {
			return slices.ContainsFunc(group, func(w string) bool { return strings.Contains(text, w) })
		}
		if said(strings.ToLower(sentence)) && !said(facts) {
			return fmt.Errorf("the facts say nothing like %q", group[0])
		}
	}
	return nil
}

// plainNumber writes a number without separators of thousands and without zeros at its end.
func plainNumber(n string) string {
	if i := strings.LastIndexByte(n, ','); i >= 0 && len(n)-i == 4 {
		n = strings.ReplaceAll(n, ",", "")
	}
	n = strings.ReplaceAll(n, ",", ".")
	if strings.Contains(n, ".") && !strings.ContainsAny(n, "eE") {
		n = strings.TrimRight(strings.TrimRight(n, "0"), ".")
	}
	return n
}
