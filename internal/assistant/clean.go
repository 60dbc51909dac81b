package assistant

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/profile"
)

// Proposal is a change of one row that would make a data file better.
type Proposal struct {
	Rule       string  `json:"rule"` // near_duplicate, wrong_label or outlier
	Row        int64   `json:"row"`  // in the file, counted from 1; a header is row 1
	Reason     string  `json:"reason"`
	Confidence float64 `json:"confidence"`
	Text       string  `json:"text"`  // the beginning, with personal data replaced
	Label      string  `json:"label"` // as in the file
	// Better is the label that the row should have. If it is empty, the row should go.
	Better string `json:"better,omitempty"`
}

// Clean proposes changes of the rows of a file. Nothing is changed.
func Clean(ctx context.Context, name string, data []byte, config contract.Config) (profile.Profile, []Proposal, error) {
	p, err := profile.Parse(ctx, name, data, config.WithDefaults())
	if err != nil {
		return p, nil, err
	}
	s := rowsOf(p, name, data)
	in, out := s.column(p.Roles.Input.Column), s.column(p.Roles.Target.Column)
	if in == nil {
		in, out = out, nil
	}
	if in == nil {
		return p, nil, &contract.Error{Class: contract.ClassBadInput, Code: "NO_TEXT", File: name,
			Message: "there is no column with single texts to compare", Hint: "conversations cannot be cleaned yet; tunemesh dataset check lists their problems"}
	}
	propose := func(rule string, i int, sure float64, better, format string, args ...any) Proposal {
		q := Proposal{Rule: rule, Row: s.numbers[i], Reason: fmt.Sprintf(format, args...),
			Confidence: round2(sure), Text: profile.Example(in.cells[i]), Better: better}
		if out != nil {
			q.Label = profile.Example(out.cells[i])
		}
		return q
	}
	var list []Proposal
	gone := map[int]bool{}
	for _, d := range nearDuplicates(in.cells) {
		if ctx.Err() != nil {
			return p, nil, ctx.Err()
		}
		if out != nil && !strings.EqualFold(out.cells[d.row], out.cells[d.of]) && p.Task != "classification" {
			continue // two answers to one question are no duplicates
		}
		gone[d.row] = true
		list = append(list,
			propose("near_duplicate", d.row, d.alike, "", "says nearly the same as row %d (%.0f %% alike)", s.numbers[d.of], 100*d.alike))
	}
	if p.Task == "classification" && out != nil {
		for _, w := range doubtfulLabels(in.cells, out.cells) {
			if !gone[w.row] {
				list = append(list,
					propose("wrong_label", w.row, w.sure, w.better, "is probably %q: a classifier that was trained on the other rows is %.0f %% sure", w.better, 100*w.sure))
			}
		}
	}
	for _, o := range outliers(in.cells) {
		if !gone[o.row] {
			list = append(list, propose("outlier", o.row, 0.6, "", "%s", o.why))
		}
	}
	slices.SortStableFunc(list, func(a, b Proposal) int { return int(a.Row - b.Row) })
	return p, list, nil
}

type outlier struct {
	row int
	why string
}

// outliers finds texts that are unlike all others: much longer, or hardly any words.
func outliers(texts []string) (out []outlier) {
	var lengths, letters []float64
	for _, t := range texts {
		if t != "" {
			lengths, letters = append(lengths, float64(len(t))), append(letters, letterShare(t))
		}
	}
	if len(lengths) < 20 {
		return nil
	}
	long, usual := median(lengths), median(letters)
	for i, t := range texts {
		switch n := float64(len(t)); {
		case t == "":
		case n > 15*long && n > 2000:
			out = append(out, outlier{i, fmt.Sprintf("is %.0f times as long as a usual text", n/long)})
		case usual > 0.6 && letterShare(t) < 0.35 && len(t) > 8:
			out = append(out, outlier{i, "has hardly any words"})
		}
	}
	return out
}

// letterShare returns the share of letters and spaces in a text.
func letterShare(text string) float64 {
	n, all := 0, 0
	for _, r := range text {
		all++
		if r == ' ' || r > 127 || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' {
			n++
		}
	}
	return float64(n) / float64(max(all, 1))
}
