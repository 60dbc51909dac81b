package ai

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/assistant"
	"github.com/tunemesh/tunemesh/internal/human"
)

// answerTime is how long a command waits for the wording of a language model.
const answerTime = 20 * time.Second

// printAdvice prints the findings. If a language model words them, its sentences come first. job is the
// job to which the advice can be applied.
func printAdvice(c *app.Call, a api.Advice, job string) error {
	if a.AnswerID != "" {
		printAnswer(c, a.AnswerID)
	} else if a.WordedBy != "" {
		fmt.Fprintf(c.Out, "%s\n\n", format.Indent("", format.Clean(a.Text), c.Screen.Width))
	}
	for i, f := range a.Findings {
		printFinding(c, i+1, f, job)
	}
	return nil
}

func printAnswer(c *app.Call, id string) {
	ctx, cancel := context.WithTimeout(c.Ctx, answerTime)
	defer cancel()
	said := false
	_ = c.Mesh.Answer(ctx, id, func(p api.AnswerPiece) error {
		if p.Sentence != "" {
			fmt.Fprintln(c.Out, format.Indent("", format.Clean(p.Sentence), c.Screen.Width))
			said = true
		}
		return nil
	})
	if said {
		fmt.Fprintln(c.Out)
	}
}

// printFinding prints a finding with what it rests on and what to do.
func printFinding(c *app.Call, number int, f api.AdviceFinding, job string) {
	head := fmt.Sprintf("  %d. ", number)
	fmt.Fprintln(c.Out, format.Indent(head, format.Clean(assistant.Sentence(f.Message)), c.Screen.Width))
	indent := strings.Repeat(" ", len(head))
	if f.Fix != "" {
		fmt.Fprintln(c.Out, format.Indent(indent, format.Clean(assistant.Sentence(f.Fix)), c.Screen.Width))
	}
	switch {
	case len(f.ConfigPatch) > 0 && job != "":
		fmt.Fprintf(c.Out, "%sApply it: tunemesh job rerun %s --apply %d\n", indent, job, number)
	case len(f.ConfigPatch) > 0:
		fmt.Fprintln(c.Out, indent+"Settings: "+format.Clean(string(f.ConfigPatch)))
	}
	fmt.Fprintln(c.Out, c.Screen.Style.Faint(indent+restsOn(f)))
}

// restsOn names the rule of a finding, how sure it is, and its evidence.
func restsOn(f api.AdviceFinding) string {
	parts := []string{fmt.Sprintf("rule %s, %.0f %% sure", f.Rule, 100*f.Confidence)}
	e := f.Evidence
	for _, one := range []struct {
		name  string
		count int
		list  string
	}{
		{"event", len(e.Events), fmt.Sprint(e.Events)}, {"step", len(e.Steps), fmt.Sprint(e.Steps)}, {"line", len(e.Lines), fmt.Sprint(e.Lines)},
		{"row", len(e.Rows), fmt.Sprint(e.Rows)}, {"column", len(e.Columns), strings.Join(e.Columns, ", ")}, {"job", len(e.Jobs), strings.Join(e.Jobs, ", ")},
	} {
		if one.count == 0 {
			continue
		}
		if one.count > 1 {
			one.name += "s"
		}
		parts = append(parts, one.name+" "+strings.ReplaceAll(strings.Trim(one.list, "[]"), " ", map[bool]string{true: " ", false: ", "}[one.name[0] == 'c' || one.name[0] == 'j']))
	}
	return "(" + format.Clean(strings.Join(parts, "; ")) + ")"
}

// adviceOn returns the findings about a job: why it failed, and what its curve means. Their numbers are
// those of --apply.
func adviceOn(c *app.Call, job api.JobDetail) ([]api.AdviceFinding, error) {
	var out []api.AdviceFinding
	failed, trained := false, false
	for _, s := range job.Stages {
		failed = failed || s.Error != nil && !s.State.Done()
		trained = trained || s.Kind == api.KindTraining && s.StartedAt != nil
	}
	if failed {
		a, err := c.Mesh.DiagnoseErrors(c.Ctx, api.ErrorsRequest{JobID: job.ID})
		if err != nil {
			return nil, err
		}
		out = append(out, a.Findings...)
	}
	if trained {
		a, err := c.Mesh.ExplainMetrics(c.Ctx, api.MetricsRequest{JobID: job.ID})
		if err != nil {
			return nil, err
		}
		diagnosed := out
		for _, f := range a.Findings { // the curve of a training that diverged says the same as its error
			same := func(d api.AdviceFinding) bool {
				return len(f.ConfigPatch) > 0 && string(d.ConfigPatch) == string(f.ConfigPatch) && slices.Equal(d.Evidence.Events, f.Evidence.Events)
			}
			if !slices.ContainsFunc(diagnosed, same) {
				out = append(out, f)
			}
		}
	}
	return out, nil
}

// PrintAdviceOn prints the findings about a job. A mesh without them is no error.
func PrintAdviceOn(c *app.Call, job api.JobDetail) {
	list, err := adviceOn(c, job)
	if err != nil || len(list) == 0 {
		return
	}
	fmt.Fprintf(c.Out, "\n%s\n", c.Screen.Style.Bold("Advice"))
	for i, f := range list {
		printFinding(c, i+1, f, cmp.Or(job.Name, job.ID))
	}
}

// Applied returns a job's config with an advice of `job show` in effect.
func Applied(c *app.Call, job api.JobDetail, number int) (api.JobDetail, error) {
	list, err := adviceOn(c, job)
	if err != nil {
		return job, err
	}
	if number < 1 || number > len(list) {
		return job, app.Invalid("see the advice with tunemesh job show "+job.ID, "there is no advice %d on this job: it has %d", number, len(list))
	}
	f := list[number-1]
	if len(f.ConfigPatch) == 0 {
		return job, app.Invalid(f.Fix, "advice %d changes no setting: %s", number, f.Message)
	}
	fmt.Fprintf(c.Err, "Changed: %s\n", format.Clean(string(f.ConfigPatch)))
	job.Config, err = api.MergePatch(job.Config, f.ConfigPatch)
	return job, err
}

// Expected describes the expected duration of a training and how sure it is.
func Expected(t api.PlanTime) string {
	span := func(seconds float64) string { return human.Duration(time.Duration(seconds * float64(time.Second))) }
	cost := ""
	if t.GPUHours > 0 {
		cost = fmt.Sprintf(", %.1f GPU-hours", max(t.GPUHours, 0.1))
	}
	return fmt.Sprintf("about %s of training (%s to %s)%s: %s tokens at %s a second, %s", span(t.Seconds), span(t.AtLeast), span(t.AtMost), cost,
		human.Count(t.Tokens), human.Count(int64(t.TokensPerSec)), t.Basis)
}
