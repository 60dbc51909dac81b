package assistant

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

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
// It first tries the code with which a job finds them. If that cannot tell, or if a few rows mislead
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
	found := task{name: p.Task, input: p.Roles.Input.Column,
		target: p.Roles.Target.Column, rule: "columns", why: p.TaskWhy, sure: certainty(p)}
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
		return s.unfit(profile.Preference, &contract.Error{Code: "NO_PREFERENCE",
			Message: fmt.Sprintf("%q and %q are two answers to the same question, and no column says by its name which one is better", one.name, other.name),
			Hint:    "write the better answer of each row into a column chosen, and the other one into a column rejected"}), nil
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
	out := api.TaskAdvice{TaskType: found.name, Confidence: round2(found.sure),
		InputColumn: found.input, TargetColumn: found.target, Language: s.language(found)}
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
	first := api.AdviceFinding{Rule: found.rule,
		Message: fmt.Sprintf("the data are for %s: %s", describeTask(found.name), found.why), Confidence: out.Confidence,
		Evidence: api.AdviceEvidence{Columns: columns}, ConfigPatch: out.ConfigPatch}
	out.Findings = append([]api.AdviceFinding{first}, s.problems(found)...)
	for _, w := range p.Warnings {
		out.Findings = append(out.Findings,
			api.AdviceFinding{Rule: strings.ToLower(w.Code), Message: w.Message, Fix: w.Hint, Confidence: 0.9, Evidence: columnEvidence(w.Column)})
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
	out.Findings = []api.AdviceFinding{{Rule: "columns", Message: fmt.Sprintf("the data are for %s: %s", describeTask(p.Task), p.TaskWhy),
		Confidence: out.Confidence, Evidence: api.AdviceEvidence{Columns: columns}, ConfigPatch: out.ConfigPatch}}
	for _, f := range p.Faults {
		finding := api.AdviceFinding{Rule: strings.ToLower(f.Code), Message: "a job would fail: " + f.Message,
			Fix: f.Hint, Confidence: 0.95, Evidence: columnEvidence(f.Column)}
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
		f = api.AdviceFinding{Rule: strings.ToLower(refused.Code), Message: refused.Message,
			Fix: refused.Hint, Confidence: 0.9, Evidence: columnEvidence(refused.Column)}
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
