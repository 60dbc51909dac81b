package preprocessing

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/clean"
	"github.com/tunemesh/tunemesh/trainer/data/records"
	"github.com/tunemesh/tunemesh/trainer/data/table"
)

// excerpt is how many characters of a text a finding shows.
const excerpt = 200

// finder lists the rows that a job would leave out or change, and those that need a look.
type finder struct {
	survey *survey
	most   int // rows to list; 0 for none
	seen   map[clean.Sum]firstRow
	counts map[string]int64
	rows   []contract.PreviewRow
}

// firstRow is the first of several equal rows.
type firstRow struct {
	row   int64
	class int
}

func newFinder(s *survey, most int) *finder {
	return &finder{survey: s, most: most, seen: map[clean.Sum]firstRow{}, counts: map[string]int64{}, rows: []contract.PreviewRow{}}
}

// look adds the findings of a batch. Batches come in the order of the file.
func (f *finder) look(batch []records.Record, b *estimated) {
	if f.most == 0 {
		return
	}
	left := map[int64]contract.PreviewFinding{}
	for _, part := range []*encoded{b.drawn, b.long} {
		for why, list := range part.left {
			for _, d := range list {
				left[d.row] = leftOutFinding(reason(why), d)
			}
		}
	}
	for i := range batch {
		r := &batch[i]
		list := f.findings(r)
		if lost, ok := left[r.Row]; ok {
			list = append(list, lost)
		}
		if len(list) == 0 {
			continue
		}
		for _, found := range list {
			f.counts[found.Code]++
		}
		if len(f.rows) < f.most {
			f.rows = append(f.rows,
				contract.PreviewRow{Row: r.Row, LeftOut: slices.ContainsFunc(list, func(p contract.PreviewFinding) bool { return p.LeftOut }),
					Input: short(r.Input), Target: short(r.Target), Findings: list})
		}
	}
}

func leftOutFinding(why reason, d dropOut) contract.PreviewFinding {
	switch why {
	case tooLong:
		return contract.PreviewFinding{Code: "too_long", LeftOut: true,
			Message: fmt.Sprintf("has %d tokens, more than a sample may have", d.tokens)}
	case noRoom:
		return contract.PreviewFinding{Code: "too_long", LeftOut: true,
			Message: fmt.Sprintf("has %d tokens, which leaves no room for the longest label", d.tokens)}
	}
	return contract.PreviewFinding{Code: "nothing_to_learn", LeftOut: true, Message: "has no token to train on"}
}

func (f *finder) findings(r *records.Record) (list []contract.PreviewFinding) {
	add := func(code string, leftOut bool, format string, args ...any) {
		list = append(list, contract.PreviewFinding{Code: code, LeftOut: leftOut, Message: fmt.Sprintf(format, args...)})
	}
	if r.PII.Total() > 0 {
		var kinds []string
		for kind, n := range r.PII.Map() {
			kinds = append(kinds, fmt.Sprintf("%d %s", n, kind))
		}
		slices.Sort(kinds)
		what := "stays in the training data"
		if f.survey.config.Preprocessing.PII == "redact" {
			what = "is replaced with placeholders"
		}
		add("personal_data", false, "contains personal data (%s), which %s", strings.Join(kinds, ", "), what)
	}
	if clean.Garbled(r.Input) || clean.Garbled(r.Target) {
		add("garbled", false, "has garbled letters, such as Ã¤ for ä")
	}
	if r.Untidy {
		add("whitespace", false, "has stray white space or invisible characters in its label, which are removed")
	}
	if r.NoInput || r.NoTarget {
		what := "text"
		if !r.NoInput {
			what = "answer"
		}
		add("missing", true, "has no %s", what)
		return list
	}
	class := 0
	if f.survey.config.Task == "classification" {
		class, _ = f.survey.classes.Index(r.Target)
	}
	before, again := f.seen[r.Key]
	if !again {
		f.seen[r.Key] = firstRow{r.Row, class}
		return list
	}
	if before.class != class {
		add("conflicting_label", false, "has the text of row %d, but that has the label %s",
			before.row, table.Quoted(f.survey.names[before.class]))
	}
	keep := f.survey.config.Preprocessing.KeepDuplicates
	add("duplicate", !keep, "is a duplicate of row %d", before.row)
	return list
}

// short returns the beginning of a text.
func short(text string) string {
	if utf8.RuneCountInString(text) <= excerpt {
		return text
	}
	return string([]rune(text)[:excerpt]) + "…"
}
