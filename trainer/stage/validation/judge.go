package validation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/trainer/data/profile"
	"github.com/tunemesh/tunemesh/trainer/data/records"
	"github.com/tunemesh/tunemesh/trainer/data/table"
)

// imbalance is the ratio of the largest to the smallest class above which there is a
// warning.
const imbalance = 10

// few is the number of usable rows below which a model can only memorize them. This is just
// a warning, because trying the pipeline with three rows is fine.
const few = 10

// rare is the number of rows below which a class is too small to train and evaluate.
const rare = 5

func (c *counter) judge(p profile.Profile) {
	r := &c.report
	r.Length, r.PII = c.length.lengths(), c.pii.Map()
	input, target := p.Roles.Input.Column, p.Roles.Target.Column
	if m := p.Roles.Messages.Column; m != "" {
		input, target = m, m
	} else if input == "" { // whole texts, or whole conversations as answers
		input = target
	}
	c.missing(input, target, p.OneFormat())
	if c.config.Task == "classification" {
		c.judgeClasses(target)
	}
	c.judgeRows(input, target)
	if n := r.ExactDuplicates + r.NormalizedDuplicates; n > 0 {
		keep := "preprocessing keeps only the first of each"
		if c.config.Preprocessing.KeepDuplicates {
			keep = "preprocessing keeps them, because preprocessing.keep_duplicates is set"
		}
		spelling := ""
		switch r.NormalizedDuplicates {
		case 0:
		case n:
			spelling = " with other white space around the text"
		default:
			spelling = fmt.Sprintf(", %d of them with other white space around the text", r.NormalizedDuplicates)
		}
		message := fmt.Sprintf("%s%s (%s of all rows); %s",
			human.Many(n, "row is a duplicate", "rows are duplicates"), spelling, percent(n, r.Rows), keep)
		c.find(Finding{Code: CodeDuplicates, Column: input, Count: n, Rows: c.duplicates, Message: message})
	}
	if n := r.ConflictingLabels; n > 0 {
		c.find(Finding{Code: CodeConflicts, Column: target, Count: n, Rows: c.conflicts, Message: human.Many(n, "row has", "rows have") +
			" the same text as an earlier row but another label", Hint: "decide which label is right"})
	}
	c.judgeTexts(input, target)
	c.judgeUnused(p)
}

// judgeRows reports an error for fewer usable rows than the config requires, and warns if there are few.
func (c *counter) judgeRows(input, target string) {
	r, least := &c.report, c.config.Validation.MinRows
	columns := fmt.Sprintf("%q", input)
	if target != input {
		columns += fmt.Sprintf(" and %q", target)
	}
	usable := fmt.Sprintf("%d of %d rows are usable (with %s, without duplicates)", r.Usable, r.Rows, columns)
	switch {
	case r.Usable < least && least > 1:
		c.find(Finding{Code: CodeFewRows, Error: true, Column: input, Count: r.Usable,
			Message: fmt.Sprintf("%s; validation.min_rows requires %d", usable, least), Hint: "add data, or lower validation.min_rows"})
	case r.Usable < least:
		c.find(Finding{Code: CodeFewRows, Error: true, Column: input, Count: r.Usable, Message: usable, Hint: "add data"})
	case r.Usable < few:
		c.find(Finding{Code: CodeFewRows, Column: input, Count: r.Usable, Message: usable +
			": enough to try the pipeline, but too few to train a useful model", Hint: "add data; 100 rows per class are a good start"})
	}
}

func (c *counter) find(f Finding) { c.report.Findings = append(c.report.Findings, f) }

// missing reports rows without a text or an answer. hint says what to do if that is known.
func (c *counter) missing(input, target, hint string) {
	r := &c.report
	for _, m := range []struct {
		column string
		count  int64
		rows   examples
	}{{input, r.MissingInput, c.noInput}, {target, r.MissingTarget, c.noTarget}} {
		if m.count == 0 || m.column == "" {
			continue
		}
		f := Finding{Code: CodeMissing, Column: m.column, Count: m.count, Rows: m.rows,
			Message: fmt.Sprintf("%s missing values in column '%s': %d of %d rows", percent(m.count, r.Rows), m.column, m.count, r.Rows)}
		if float64(m.count) > c.config.Validation.MaxMissingFraction*float64(r.Rows) {
			f.Error = true
			f.Message += fmt.Sprintf(", more than validation.max_missing_fraction allows (%g)", c.config.Validation.MaxMissingFraction)
			f.Hint = cmp.Or(hint, "fill in the values, delete the rows, choose another column, or raise validation.max_missing_fraction")
		} else {
			f.Message += "; the rows are left out"
			f.Hint = hint
		}
		c.find(f)
		if input == target {
			return
		}
	}
}

func (c *counter) tooManyClasses(row int64) error {
	return &contract.Error{
		Class: contract.ClassBadInput, Code: CodeManyClasses, Row: row,
		Message: fmt.Sprintf("the column has more than %d different labels (validation.max_classes)", c.config.Validation.MaxClasses),
		Hint:    "set label_column to the column with the labels, choose another task, or raise validation.max_classes",
	}
}

func (c *counter) judgeClasses(target string) {
	classes := slices.Clone(c.classes.All)
	slices.SortFunc(classes, func(a, b records.Class) int { return cmp.Or(cmp.Compare(b.Rows, a.Rows), cmp.Compare(a.Key, b.Key)) })
	var variants, rareOnes []string
	var variantRows, rareRows int64
	var firstRare examples
	for _, k := range classes {
		name, others := k.Name(), k.Variants()
		c.report.Classes = append(c.report.Classes, ClassReport{Label: name, Rows: k.Rows, Variants: others[:min(len(others), 10)]})
		if len(others) > 0 {
			variants = append(variants, fmt.Sprintf("%s (also %s)", table.Quoted(name), quoted(others)))
			variantRows += k.Rows - k.Spellings[name]
		}
		if k.Rows < rare {
			rareOnes = append(rareOnes, fmt.Sprintf("%s (%d)", table.Quoted(name), k.Rows))
			rareRows += k.Rows
			firstRare.add(k.FirstRow)
		}
	}
	if len(classes) == 1 {
		c.find(Finding{
			Code: CodeOneClass, Error: true, Column: target, Count: classes[0].Rows, Rows: []int64{c.firstTarget},
			Message: fmt.Sprintf("all rows have the same label, %s, so there is nothing to classify", table.Quoted(classes[0].Name())),
			Hint:    "set label_column to the column with the labels, or add rows of other classes",
		})
		return
	}
	if len(variants) > 0 {
		c.find(Finding{Code: CodeVariants, Column: target, Count: variantRows,
			Message: fmt.Sprintf("%s differently: %s; preprocessing uses the most frequent spelling, unless preprocessing.exact_labels is set",
				human.Many(variantRows, "row spells its label", "rows spell their label"), table.List(variants))})
	}
	if len(rareOnes) > 0 {
		c.find(Finding{Code: CodeRareClass, Column: target, Count: rareRows, Rows: firstRare,
			Message: fmt.Sprintf("classes with fewer than %d rows: %s", rare, table.List(rareOnes)), Hint: "add rows or merge classes"})
	}
	if n := len(classes); n > 1 && classes[0].Rows > imbalance*classes[n-1].Rows {
		c.find(Finding{Code: CodeImbalance, Column: target, Count: classes[0].Rows,
			Message: fmt.Sprintf("the largest class, %s, has %d rows, but the smallest, %s, has only %d", table.Quoted(classes[0].Name()),
				classes[0].Rows, table.Quoted(classes[n-1].Name()), classes[n-1].Rows),
			Hint: "add rows to the small classes, and judge the tuned model by F1 instead of accuracy"})
	}
}

func (c *counter) judgeTexts(input, target string) {
	r := &c.report
	if c.shortRows > 0 {
		c.find(Finding{Code: CodeShort, Column: input, Count: c.shortRows, Rows: c.short,
			Message: fmt.Sprintf("%s fewer than %d characters", human.Many(c.shortRows, "text has", "texts have"), shortLength)})
	}
	if c.longRows > 0 && !c.whole { // whole texts are divided
		c.find(Finding{Code: CodeLong, Column: input, Count: c.longRows, Rows: c.long,
			Message: fmt.Sprintf("%s more than %d characters; texts that do not fit into the model's context are left out",
				human.Many(c.longRows, "text has", "texts have"), longLength)})
	}
	if c.garbledRows > 0 {
		c.find(Finding{Code: CodeGarbled, Column: input, Count: c.garbledRows, Rows: c.garbled,
			Message: human.Many(c.garbledRows, "row has", "rows have") +
				" garbled letters, such as Ã¤ for ä: the file was converted to UTF-8 twice",
			Hint: "export the data again as UTF-8, or undo one conversion: iconv -f UTF-8 -t WINDOWS-1252 FILE > NEW"})
	}
	if r.Untidy > 0 {
		c.find(Finding{Code: CodeUntidy, Column: target, Count: r.Untidy, Rows: c.untidy,
			Message: human.Many(r.Untidy, "label has", "labels have") + " stray white space or invisible characters; preprocessing removes them"})
	}
	if r.PIIRows > 0 {
		c.find(c.personal(input))
	}
	if c.keepPIIRows > 0 {
		c.find(Finding{Code: CodePII, Column: target, Count: c.keepPIIRows, Rows: c.keepPII,
			Message: fmt.Sprintf("%d rows keep the personal data in their target, although preprocessing.pii is redact: the model must learn to copy it", c.keepPIIRows),
			Hint:    "delete the fields with personal data from the target if the model need not extract them"})
	}
}

// personal describes the personal data in the texts and names the setting that decides what
// happens to it.
func (c *counter) personal(input string) Finding {
	r := &c.report
	var kinds []string
	for kind, n := range r.PII {
		kinds = append(kinds, fmt.Sprintf("%d %s", n, kind))
	}
	slices.Sort(kinds)
	f := Finding{Code: CodePII, Column: input, Count: r.PIIRows, Rows: c.withPII,
		Message: fmt.Sprintf("%s personal data (%s); ", human.Many(r.PIIRows, "row contains", "rows contain"), strings.Join(kinds, ", "))}
	if c.config.Preprocessing.PII == "redact" {
		f.Message += "preprocessing replaces it with placeholders, because " +
			cmp.Or(c.config.Preprocessing.PIIReason, "preprocessing.pii is redact")
		if len(c.public) > 0 {
			f.Message += "; what most rows have is not taken for personal: " + quoted(c.public)
		}
		f.Hint = "`tunemesh dataset redact` also finds names of people"
		return f
	}
	f.Message += "it stays in the training data; preprocessing.pii=redact replaces it with placeholders"
	if c.config.Task == "extraction" {
		f.Message += ", except what the targets repeat"
	}
	f.Hint = "set preprocessing.pii to redact, or to keep for no warning; `tunemesh dataset redact` also finds names of people"
	return f
}

func percent(n, of int64) string { return fmt.Sprintf("%.3g%%", 100*float64(n)/float64(max(of, 1))) }

func quoted(names []string) string {
	var list []string
	for _, n := range names {
		list = append(list, table.Quoted(n))
	}
	return human.List(list, 5)
}
