package assistant

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
)

func TestEveryCauseIsComplete(t *testing.T) {
	owner := map[string]string{}
	for _, c := range causes() {
		if c.rank == 0 || c.message == "" || c.fix == "" || len(c.lines) == 0 {
			t.Errorf("%s needs a known rank, a message, a fix and a line", c.rule)
		}
		for _, e := range c.lines {
			if other := owner[e.String()]; other != "" {
				t.Errorf("%s and %s both have the line %s", other, c.rule, e)
			}
			owner[e.String()] = c.rule
			if e.MatchString("step 10 of 20") {
				t.Errorf("%s: the line %s matches an ordinary one", c.rule, e)
			}
		}
		if c.change != nil {
			if _, err := contract.ParseConfig(contract.Patch(c.change(Settings{})), true); err != nil {
				t.Errorf("%s: change: %v", c.rule, err)
			}
		}
	}
}

func TestWordsCanBeFound(t *testing.T) {
	for _, words := range []map[string][]string{stopWords, partNames} {
		for word, in := range words {
			if word != strings.ToLower(word) || strings.Contains(word, " ") || len(slices.Compact(slices.Clone(in))) != len(in) {
				t.Errorf("%q in %v: want one word in lower case, once in a list", word, in)
			}
		}
	}
	for word, parts := range partNames {
		if len(parts) > 1 {
			t.Errorf("%q has several parts: %v", word, parts)
		}
	}
	wellFormed := regexp.MustCompile(`^[A-Z][A-Z_]+$`)
	for _, code := range slices.Concat(codes.Get("vague"), codes.Get("warnings")) {
		if !wellFormed.MatchString(code) {
			t.Errorf("%q is not an error code", code)
		}
	}
}
