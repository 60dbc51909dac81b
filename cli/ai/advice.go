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

// printAdvice prints the findings. If a language model words them, its sentences come first.
func printAdvice(c *app.Call, a api.Advice) {
	if a.AnswerID != "" {
		printAnswer(c, a.AnswerID)
	} else if a.WordedBy != "" {
		c.Printf("%s\n\n", format.Indent("", format.Clean(a.Text), c.Screen.Width))
	}
	for i, f := range a.Findings {
		printFinding(c, i+1, f, "")
	}
}

func printAnswer(c *app.Call, id string) {
	ctx, cancel := context.WithTimeout(c.Ctx, answerTime)
	defer cancel()
	said := false
	_ = c.Mesh.Answer(ctx, id, func(p api.AnswerPiece) error {
		if p.Sentence != "" {
			c.Paragraph("", p.Sentence)
			said = true
		}
		return nil
	})
	if said {
		c.Println()
	}
}

// printFinding prints a finding with what it rests on and what to do.
func printFinding(c *app.Call, number int, f api.AdviceFinding, job string) {
	head := fmt.Sprintf("  %d. ", number)
	c.Paragraph(head, assistant.Sentence(f.Message))
	indent := strings.Repeat(" ", len(head))
	if f.Fix != "" {
		c.Paragraph(indent, assistant.Sentence(f.Fix))
	}
	switch {
	case len(f.ConfigPatch) > 0 && job != "":
		c.Printf("%sApply it: tunemesh job rerun %s --apply %d\n", indent, job, number)
	case len(f.ConfigPatch) > 0:
		c.Println(indent + "Settings: " + format.Clean(string(f.ConfigPatch)))
	}
	c.Println(c.Screen.Style.Faint(indent + restsOn(f)))
}

// restsOn names the rule of a finding, how sure it is, and its evidence.
func restsOn(f api.AdviceFinding) string {
	parts := []string{fmt.Sprintf("rule %s, %.0f %% sure", f.Rule, 100*f.Confidence)}
	e := f.Evidence
	add := func(name string, count int, list string) {
		if count > 0 {
			parts = append(parts, name+app.If(count > 1, "s ", " ")+list)
		}
	}
	numbers := func(list any) string { return strings.ReplaceAll(strings.Trim(fmt.Sprint(list), "[]"), " ", ", ") }
	add("event", len(e.Events), numbers(e.Events))
	add("step", len(e.Steps), numbers(e.Steps))
	add("line", len(e.Lines), numbers(e.Lines))
	add("row", len(e.Rows), numbers(e.Rows))
	add("column", len(e.Columns), strings.Join(e.Columns, ", "))
	add("job", len(e.Jobs), strings.Join(e.Jobs, ", "))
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
		for _, f := range a.Findings { // the curve of a training run that diverged says the same as its error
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

// PrintAdviceOn prints the findings about a job. It is not an error if there are none.
func PrintAdviceOn(c *app.Call, job api.JobDetail) {
	list, err := adviceOn(c, job)
	if err != nil || len(list) == 0 {
		return
	}
	c.Heading("Advice")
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
		return job, app.Invalid("see the advice with tunemesh job show "+job.ID,
			"there is no advice %d on this job: it has %d", number, len(list))
	}
	f := list[number-1]
	if len(f.ConfigPatch) == 0 {
		return job, app.Invalid(f.Fix, "advice %d changes no setting: %s", number, f.Message)
	}
	fmt.Fprintf(c.Err, "Changed: %s\n", format.Clean(string(f.ConfigPatch)))
	job.Config, err = api.MergePatch(job.Config, f.ConfigPatch)
	return job, err
}

// Expected describes the expected duration of a training run and how sure it is.
func Expected(t api.PlanTime) string {
	span := func(seconds float64) string { return human.Duration(time.Duration(seconds * float64(time.Second))) }
	cost := ""
	if t.GPUHours > 0 {
		cost = fmt.Sprintf(", %.1f GPU-hours", max(t.GPUHours, 0.1))
	}
	return fmt.Sprintf("about %s of training (%s to %s)%s: %s tokens at %s a second, %s",
		span(t.Seconds), span(t.AtLeast), span(t.AtMost), cost,
		human.Count(t.Tokens), human.Count(int64(t.TokensPerSec)), t.Basis)
}

// TakeSuggestion changes the settings of a job as the assistant suggests. Settings that the user has
// chosen stay.
func TakeSuggestion(c *app.Call, spec *api.JobSpec) error {
	if spec.DatasetID == "-" {
		return app.Invalid("save the data in a file first", "--suggested cannot read standard input")
	}
	advice, err := suggest(c, *spec, 0)
	if err != nil {
		return err
	}
	if len(advice.ConfigPatch) == 0 {
		return nil
	}
	c.Remark("Suggested: ", advice.Text)
	spec.Config, err = api.MergePatch(advice.ConfigPatch, spec.Config)
	return err
}

// ShortAdvice says in one line if the assistant would choose other settings than the automatic ones. It
// never delays or prevents a job for long: without a response, it says nothing.
func ShortAdvice(c *app.Call, r api.ConfigRequest) {
	advice, err := c.Mesh.SuggestConfig(c.Ctx, r)
	if err != nil {
		return
	}
	var parts []string
	reason := ""
	for _, f := range advice.Findings {
		if f.Setting == nil || f.Rule == "early_stopping" {
			continue
		}
		if parts = append(parts, f.Setting.Field+"="+f.Setting.Value); len(parts) == 1 && f.Rule != "usual_data" && f.Rule != "unknown_size" {
			reason = f.Setting.Reason
		}
	}
	if reason != "" {
		c.Remark("Advice: ", fmt.Sprintf("%s would fit better: %s. Use it with --suggested.", strings.Join(parts, ", "), reason))
	}
}
