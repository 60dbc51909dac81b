package assistant

import (
	"fmt"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/trainer/data/pii"
)

// problems finds rows of a sample that would harm a training run. The rules have the names that a job's
// validation uses for the same problems in the whole file.
func (s *sample) problems(t task) []api.AdviceFinding {
	in, out := s.column(t.input), s.column(t.target)
	if in == nil {
		in, out = out, nil
	}
	if in == nil {
		return nil
	}
	rows := map[string][]int64{}
	firstWith, labelOf := map[string]int{}, map[string]string{}
	spellings := map[string]map[string]bool{}
	for i := range s.rows {
		text, target := in.cells[i], ""
		if out != nil {
			target = out.cells[i]
		}
		note := func(rule string) { rows[rule] = append(rows[rule], s.numbers[i]) }
		if text == "" || out != nil && target == "" {
			note("missing_values")
			continue
		}
		key := strings.ToLower(strings.Join(strings.Fields(text), " "))
		if _, seen := firstWith[key]; seen {
			if out != nil && !strings.EqualFold(labelOf[key], target) && t.name == "classification" {
				note("conflicting_labels")
			} else if out == nil || strings.EqualFold(labelOf[key], target) {
				note("duplicate_rows")
			}
		}
		firstWith[key], labelOf[key] = i, target
		if len(pii.Find(nil, text)) > 0 || t.name != "extraction" && len(pii.Find(nil, target)) > 0 {
			note("pii_found")
		}
		if strings.ContainsRune(text+target, '\uFFFD') || strings.Contains(text+target, "Ã¤") ||
			strings.Contains(text+target, "Ã©") || strings.Contains(text+target, "â€") {
			note("garbled_texts")
		}
		if t.name == "classification" {
			plain := strings.Map(func(r rune) rune {
				if strings.ContainsRune(" -_", r) {
					return -1
				}
				return r
			}, strings.ToLower(target))
			if spellings[plain] == nil {
				spellings[plain] = map[string]bool{}
			}
			spellings[plain][target] = true
		}
	}
	var list []api.AdviceFinding
	for _, p := range []struct{ rule, message, fix string }{
		{"missing_values", "%s of the sample without a text or a target, which a job leaves out",
			"fill in the missing values, or delete the rows"},
		{"conflicting_labels", "%s of the sample with the same text as an earlier row, but another label", "decide on one label for each text"},
		{"duplicate_rows", "%s of the sample repeated, which a job leaves out", ""},
		{"pii_found", "%s of the sample with personal data such as e-mail addresses",
			"set preprocessing.pii to redact, unless the model must learn them"},
		{"garbled_texts", "%s of the sample with broken characters", "save the file again, as UTF-8"},
	} {
		if n := len(rows[p.rule]); n > 0 {
			f := api.AdviceFinding{Rule: p.rule, Message: "there " + areIs(n) + " " + fmt.Sprintf(p.message, human.Plural(n, "row")),
				Fix: p.fix, Confidence: 0.9, Evidence: api.AdviceEvidence{Rows: few(rows[p.rule])}}
			if p.rule == "pii_found" {
				f.ConfigPatch = contract.Patch(map[string]any{"preprocessing.pii": "redact"})
			}
			list = append(list, f)
		}
	}
	for _, plain := range sortedKeys(spellings) {
		if names := sortedKeys(spellings[plain]); len(names) > 1 {
			list = append(list, api.AdviceFinding{Rule: "label_variants",
				Message:    fmt.Sprintf("a label is spelled in several ways: %s; a job takes them as one", strings.Join(names, ", ")),
				Confidence: 0.85, Evidence: api.AdviceEvidence{Columns: []string{out.name}}})
		}
	}
	if t.name == "classification" && len(spellings) == 1 && s.rows >= 5 {
		list = append(list,
			api.AdviceFinding{Rule: "one_class", Message: "all rows of the sample have the same label, so there is nothing to tell apart",
				Fix:        "check that the file is not sorted by label, or choose another label_column",
				Confidence: 0.6, Evidence: api.AdviceEvidence{Columns: []string{out.name}}})
	}
	return list
}

func areIs(n int) string {
	if n == 1 {
		return "is"
	}
	return "are"
}
