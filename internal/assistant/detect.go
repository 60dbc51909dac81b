package assistant

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/trainer/data/profile"
)

// task is what some data seem to be for.
type task struct {
	name, input, target string
	rule, why           string
	sure                float64
}

// Detect finds the task of some rows of a file, the columns, their language, and problems in the rows.
// It first asks the code with which a job finds them. If that cannot tell, or if a few rows mislead
// it, the values decide, and the advice sets the task explicitly.
func Detect(ctx context.Context, name string, data []byte) (api.TaskAdvice, error) {
	config := contract.Config{}.WithDefaults()
	p, err := profile.Parse(ctx, name, data, config)
	for range 3 { // the data may end within a row
		end := bytes.LastIndexByte(bytes.TrimRight(data, "\r\n"), '\n')
		if err == nil || end < 0 || !cutOff[contract.AsError(err).Code] {
			break
		}
		data = data[:end+1]
		p, err = profile.Parse(ctx, name, data, config)
	}
	if ctx.Err() != nil {
		return api.TaskAdvice{}, ctx.Err()
	}
	s := rowsOf(p, name, data)
	found := task{name: p.Task, input: p.Roles.Input.Column, target: p.Roles.Target.Column, rule: "columns", why: p.TaskWhy, sure: certainty(p)}
	if p.Roles.Messages.Column != "" {
		found.input = p.Roles.Messages.Column
	}
	var refused *contract.Error
	if errors.As(err, &refused) && remedied[refused.Code] && p.Task != "" && (refused.Code != "NESTED_VALUE" || p.Task == "qa") {
		return s.unfit(p.Task, refused), nil
	}
	if err != nil {
		found = task{}
	}
	if one, other := s.rivals(); one != nil && found.name != profile.Preference {
		return s.unfit(profile.Preference, &contract.Error{Code: "NO_PREFERENCE", Message: fmt.Sprintf("%q and %q are two answers to the same question, and no column says by its name which one is better", one.name, other.name),
			Hint: "write the better answer of each row into a column chosen, and the other one into a column rejected"}), nil
	}
	if better := s.correct(found); better.name != "" {
		c := config
		c.Task, c.LabelColumn = better.name, better.target
		_, fault := profile.Parse(ctx, name, data, c)
		if errors.As(fault, &refused) && refused.Code == "TWO_TEXTS" {
			return s.unfit(better.name, refused), nil
		}
		c.TextColumn = better.input
		if _, fault = profile.Parse(ctx, name, data, c); fault == nil { // a job would accept it
			found = better
		}
	}
	if found.name == "" {
		return unclear(refused, err), nil
	}
	out := api.TaskAdvice{TaskType: found.name, Confidence: round2(found.sure), InputColumn: found.input, TargetColumn: found.target, Language: s.language(found)}
	settings := map[string]any{"task": found.name}
	if found.rule != "columns" { // otherwise a job finds them itself
		for key, column := range map[string]string{"text_column": found.input, "label_column": found.target} {
			if column != "" {
				settings[key] = column
			}
		}
	}
	out.ConfigPatch = contract.Patch(settings)
	columns := slices.DeleteFunc([]string{found.input, found.target}, func(c string) bool { return c == "" })
	first := api.AdviceFinding{Rule: found.rule, Message: fmt.Sprintf("the data are for %s: %s", describeTask(found.name), found.why), Confidence: out.Confidence,
		Evidence: api.AdviceEvidence{Columns: columns}, ConfigPatch: out.ConfigPatch}
	out.Findings = append([]api.AdviceFinding{first}, s.problems(found)...)
	for _, w := range p.Warnings {
		out.Findings = append(out.Findings, api.AdviceFinding{Rule: strings.ToLower(w.Code), Message: w.Message, Fix: w.Hint, Confidence: 0.9, Evidence: columnEvidence(w.Column)})
	}
	out.Text = Plain(out.Findings)
	return out, nil
}

// cutOff are errors of a file whose last row is incomplete.
var cutOff = map[string]bool{"TRUNCATED": true, "BAD_QUOTE": true, "BAD_JSON": true, "RAGGED_ROW": true}

// remedied are errors of data whose task is clear, with a hint that makes them fit for it. Another task or
// other columns would hide that the model does not see all it needs.
var remedied = map[string]bool{"TWO_TEXTS": true, "MULTIPLE_CHOICE": true, "PYTHON_VALUES": true, "NESTED_VALUE": true}

// unfit returns the advice for data whose task is clear, but which a job cannot read as they are.
func (s *sample) unfit(task string, e *contract.Error) api.TaskAdvice {
	out := unclear(e, nil)
	out.TaskType, out.Confidence = task, 0.9
	var texts []string
	for _, c := range s.columns {
		if c.isText() {
			texts = append(texts, c.cells...)
		}
	}
	out.Language = Language(texts)
	out.Findings[0].Message = fmt.Sprintf("the data are for %s, but a job would fail: %s", describeTask(task), e.Message)
	out.Text = Plain(out.Findings)
	return out
}

// Better returns the better advice on the same data: whole is what a job makes of all rows, head what the
// first rows show. Their values can tell more than the names of the columns, with which a job begins.
func Better(whole, head api.TaskAdvice) api.TaskAdvice {
	if head.TaskType != "" && head.Findings[0].Rule != "columns" || whole.TaskType == "" && head.TaskType != "" {
		return head
	}
	return whole
}

// OfPreview returns the task of a whole dataset, which a job's own stages have read.
func OfPreview(p *contract.Preview) api.TaskAdvice {
	var out api.TaskAdvice
	if p.Task == "" && len(p.Faults) > 0 {
		f := p.Faults[0]
		return unclear(&contract.Error{Code: f.Code, Message: f.Message, Hint: f.Hint, Row: f.Row, Column: f.Column}, nil)
	}
	out.TaskType, out.Confidence, out.InputColumn, out.TargetColumn = p.Task, 0.95, p.InputColumn, p.LabelColumn
	var texts []string
	for _, shown := range p.Shown {
		for _, piece := range shown.Pieces {
			texts = append(texts, piece.Text)
		}
	}
	out.Language = Language(texts)
	out.ConfigPatch = contract.Patch(map[string]any{"task": p.Task})
	columns := slices.DeleteFunc([]string{p.InputColumn, p.LabelColumn, p.ContextColumn}, func(c string) bool { return c == "" })
	out.Findings = []api.AdviceFinding{{Rule: "columns", Message: fmt.Sprintf("the data are for %s: %s", describeTask(p.Task), p.TaskWhy), Confidence: out.Confidence, Evidence: api.AdviceEvidence{Columns: columns}, ConfigPatch: out.ConfigPatch}}
	for _, f := range p.Faults {
		finding := api.AdviceFinding{Rule: strings.ToLower(f.Code), Message: "a job would fail: " + f.Message, Fix: f.Hint, Confidence: 0.95, Evidence: columnEvidence(f.Column)}
		if f.Row > 0 {
			finding.Evidence.Rows = []int64{f.Row}
		}
		out.Findings = append(out.Findings, finding)
	}
	for _, code := range sortedKeys(p.Findings) {
		f := api.AdviceFinding{Rule: code, Confidence: 0.95}
		for _, r := range p.FoundRows {
			for _, one := range r.Findings {
				if one.Code == code {
					if len(f.Evidence.Rows) == 0 {
						f.Message = fmt.Sprintf("%s: row %d %s", human.Plural(int(p.Findings[code]), "row"), r.Row, one.Message)
					}
					f.Evidence.Rows = few(append(f.Evidence.Rows, r.Row))
				}
			}
		}
		if f.Message != "" {
			out.Findings = append(out.Findings, f)
		}
	}
	out.Text = Plain(out.Findings)
	return out
}

func columnEvidence(name string) api.AdviceEvidence {
	if name == "" {
		return api.AdviceEvidence{}
	}
	return api.AdviceEvidence{Columns: []string{name}}
}

// unclear returns the advice for data without a task.
func unclear(refused *contract.Error, err error) api.TaskAdvice {
	f := api.AdviceFinding{Rule: "unreadable", Message: fmt.Sprint(err), Confidence: 0.9}
	if refused != nil {
		f = api.AdviceFinding{Rule: strings.ToLower(refused.Code), Message: refused.Message, Fix: refused.Hint, Confidence: 0.9, Evidence: columnEvidence(refused.Column)}
		if refused.Row > 0 {
			f.Evidence.Rows = []int64{refused.Row}
		}
	}
	out := api.TaskAdvice{Advice: api.Advice{Findings: []api.AdviceFinding{f}}}
	out.Text = Plain(out.Findings)
	return out
}

// certainty returns how sure a profile is of its columns.
func certainty(p profile.Profile) float64 {
	if p.Roles.Messages.Column != "" {
		return 0.98
	}
	sum, n := 0.0, 0.0
	for _, r := range []profile.Role{p.Roles.Input, p.Roles.Target} {
		if r.Column != "" {
			sum, n = sum+r.Confidence, n+1
		}
	}
	if n == 0 {
		return 0.5
	}
	return min(0.5+0.5*sum/n, 0.97)
}

//go:embed data/columns.txt
var partNamesText string

// partNames maps words in the names of columns to the part that such a column plays.
var partNames = byEntry(partNamesText)

// part returns the part that a column plays by its name, or "". Compounds such as Kundenfrage and
// subcategory are what their last part is.
func (c *column) part() string {
	for w := range strings.FieldsFuncSeq(strings.ToLower(c.name), func(r rune) bool { return strings.ContainsRune(" _-./()", r) }) {
		if p := partNames[w]; p != nil {
			return p[0]
		}
		for _, end := range sortedKeys(partNames) {
			if utf8.RuneCountInString(end) >= 5 && strings.HasSuffix(w, end) {
				return partNames[end][0]
			}
		}
	}
	return ""
}

// correct returns the task that the values show, if the names of the columns did not tell it or the
// few rows of a sample mislead. Its name is empty if found is right.
func (s *sample) correct(found task) task {
	if found.name == "" {
		return s.guess()
	}
	in, out := s.column(found.input), s.column(found.target)
	switch found.name {
	case "qa", "chat", "summarization", "completion":
		if in != nil && out != nil && in != out && out.isLabel() && out.words <= 2.5 && out.distinct <= max(2, out.filled/2) && in.distinct > out.distinct {
			return task{"classification", in.name, out.name, "repeated_answers", fmt.Sprintf("%q has only %d different values in %d rows", out.name, out.distinct, out.filled), 0.8}
		}
	}
	if found.name != "completion" || in != nil && out != nil {
		return task{}
	}
	// The whole texts would be learned, although another column says what to make of them.
	text := out
	if text == nil {
		text = in
	}
	if text == nil {
		return task{}
	}
	for _, c := range s.columns {
		if c == text || c.filled*10 < s.rows*8 || c.isKey() {
			continue
		}
		if share(text, c, quotes) > 0.7 || !profile.Metadata(c.name) && (c.isLabel() || c.json > 0.8 || c.isText()) {
			return s.guess()
		}
	}
	return task{}
}

// guess finds the task from the values alone.
func (s *sample) guess() task {
	var texts, labels, objects, spans []*column
	for _, c := range s.columns {
		switch {
		case c.name == "" || c.filled*2 < s.rows || c.isKey():
		case c.json > 0.8:
			if !profile.Metadata(c.name) && !strings.HasPrefix(strings.ToLower(c.name), "meta") {
				objects = append(objects, c)
			}
		case c.part() == "label" && c.distinct >= 2 && c.words <= 4:
			labels = append(labels, c)
		case c.isText() || c.part() != "" && c.part() != "label" && c.part() != "headline":
			texts = append(texts, c)
		case c.isLabel() && !profile.Metadata(c.name):
			labels = append(labels, c)
		case c.words > 0 && c.numeric < 0.5:
			spans = append(spans, c)
		}
	}
	// The longest text is the input, except that a question is always one.
	slices.SortStableFunc(texts, func(a, b *column) int { return int(b.words*10) - int(a.words*10) })
	if len(texts) == 0 {
		return task{}
	}
	main := texts[0]
	switch {
	case len(objects) == 1 && (len(labels) == 0 || share(main, objects[0], copies) > 0.5):
		return task{"extraction", main.name, objects[0].name, "json_answers", fmt.Sprintf("%q has JSON values", objects[0].name), 0.85}
	case len(texts) >= 2:
		if t := s.pair(texts); t.name != "" && (len(labels) == 0 || t.sure >= 0.8) {
			return t
		}
	}
	if len(labels) > 0 {
		best, score := labels[0], 0.0
		for _, c := range labels { // of two that fit equally well, the answer usually stands further right
			n := c.likeLabels()
			if s.rows >= leastRows && len(labels) > 1 {
				n += 10 * learnable(main.cells[:min(s.rows, readRows)], c.cells[:min(s.rows, readRows)])
			}
			if c == labels[0] || n >= score {
				best, score = c, n
			}
		}
		return task{"classification", main.name, best.name, "repeated_values", fmt.Sprintf("%q has %d different short values in %d rows", best.name, best.distinct, best.filled), 0.8}
	}
	spans = slices.DeleteFunc(spans, func(c *column) bool { return c.part() == "headline" })
	for _, c := range spans {
		if quoted := share(main, c, quotes); quoted > 0.7 {
			return task{"extraction", main.name, c.name, "quoted_answers", fmt.Sprintf("%.0f %% of the values in %q are parts of the texts in %q", 100*quoted, c.name, main.name), 0.75}
		}
	}
	spans = slices.DeleteFunc(spans, func(c *column) bool { return profile.Metadata(c.name) })
	if len(texts) == 1 && len(spans) == 1 && main.questions > 0.6 {
		return task{"qa", main.name, spans[0].name, "questions", fmt.Sprintf("%q has questions, and %q short answers", main.name, spans[0].name), 0.8}
	}
	if len(texts) == 1 && len(spans) == 0 {
		return task{"completion", "", main.name, "only_text", fmt.Sprintf("%q is the only column with text", main.name), 0.8}
	}
	return task{}
}

// rivals returns two columns with answers to the same question, such as response_a and response_b, or nil.
func (s *sample) rivals() (one, other *column) {
	for i, a := range s.columns {
		for _, b := range s.columns[i+1:] {
			n := len(a.name) - 1
			if n < 3 || len(b.name) != n+1 || a.name[:n] != b.name[:n] || !a.isText() || !b.isText() {
				continue
			}
			if slices.ContainsFunc(s.columns, func(c *column) bool { return c != a && c != b && c.isText() }) {
				return a, b
			}
		}
	}
	return nil, nil
}

// readRows is how many rows are enough to see which labels follow from the texts.
const readRows = 1000

// likeLabels scores how much short values that repeat look like labels rather than like counts or codes.
func (c *column) likeLabels() float64 {
	score := 0.0
	if c.part() == "label" {
		score += 4
	}
	if c.numeric < 0.5 {
		score++
	}
	if c.codes > 0.5 {
		score -= 2
	}
	return score
}

// pair finds the task of several columns with texts.
func (s *sample) pair(texts []*column) task {
	var question, answer, summary, user, reply *column
	for _, c := range texts {
		switch {
		case c.part() == "user":
			user = c
		case c.part() == "reply":
			reply = c
		case c.part() == "question" || question == nil && c.questions > 0.6:
			question = c
		case c.part() == "answer":
			answer = c
		case c.part() == "summary":
			summary = c
		}
	}
	main := texts[0]
	if summary != nil && summary != main {
		return task{"summarization", main.name, summary.name, "local_names", fmt.Sprintf("%q is a summary by its name", summary.name), 0.9}
	}
	if user != nil && reply != nil {
		return task{"chat", user.name, reply.name, "local_names", fmt.Sprintf("%q and %q are the sides of a conversation by their names", user.name, reply.name), 0.9}
	}
	if question != nil {
		if answer == nil { // the other column, or of two the shorter one: the longer one is the context
			for _, c := range texts {
				if c != question {
					answer = c
				}
			}
		}
		return task{"qa", question.name, answer.name, "questions", fmt.Sprintf("%.0f %% of the values in %q are questions", 100*question.questions, question.name), 0.85}
	}
	for _, c := range texts[1:] {
		if said := share(main, c, repeats); said > 0.5 {
			return task{"summarization", main.name, c.name, "shorter_text", fmt.Sprintf("%q says in fewer words what %q says, in %.0f %% of the rows", c.name, main.name, 100*said), 0.8}
		}
	}
	if len(texts) == 2 {
		first, second := texts[0], texts[1]
		if slices.Index(s.columns, first) > slices.Index(s.columns, second) {
			first, second = second, first
		}
		return task{"chat", first.name, second.name, "two_texts", fmt.Sprintf("each text in %q has a reply in %q", first.name, second.name), 0.6}
	}
	return task{}
}

// language returns the language of the texts that a model learns from.
func (s *sample) language(t task) string {
	var texts []string
	for _, name := range []string{t.input, t.target} {
		if c := s.column(name); c != nil && (c.words >= 3 || len(texts) == 0) {
			texts = append(texts, c.cells...)
		}
	}
	return Language(texts)
}

func describeTask(name string) string {
	switch name {
	case "qa":
		return "question answering (qa)"
	case "chat":
		return "a chat model (chat)"
	case profile.Preference:
		return "learning which answers are better (preference)"
	case "completion":
		return "continuing texts (completion)"
	}
	return name
}

func round2(x float64) float64 { return float64(int(x*100+0.5)) / 100 }
