package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/assistant"
	"github.com/tunemesh/tunemesh/internal/human"
)

// adviser is the part of the API for the assistant. *client.Client implements it.
type adviser interface {
	DetectTask(ctx context.Context, r api.TaskRequest) (api.TaskAdvice, error)
	SuggestConfig(ctx context.Context, r api.ConfigRequest) (api.ConfigAdvice, error)
	ExplainMetrics(ctx context.Context, r api.MetricsRequest) (api.Advice, error)
	DiagnoseErrors(ctx context.Context, r api.ErrorsRequest) (api.Advice, error)
	Answer(ctx context.Context, id string, fn func(api.AnswerPiece) error) error
}

func (a *app) aiCommand() *cobra.Command {
	group := &cobra.Command{
		Use: "ai", Aliases: []string{"assistant"}, SuggestFor: []string{"help-me", "advice", "advise", "explain", "why"},
		Short: "Ask the assistant about data, settings, curves and errors",
		Long: `Ask the assistant: which task some data are for, which base model and settings fit,
what the curve of a training means, and why something failed. Rules find the
answers; nothing has to be installed.`,
		Example: `  tunemesh ai detect tickets.csv
  tunemesh ai suggest tickets.csv
  tunemesh ai explain nightly
  tunemesh ai diagnose train.log`,
	}
	group.AddCommand(a.aiDetect(), a.aiSuggest(), a.aiExplain(), a.aiDiagnose())
	return group
}

func (a *app) aiDetect() *cobra.Command {
	return &cobra.Command{
		Use:   "detect FILE|DATASET",
		Short: "Find the task that some data are for",
		Long: `Find the task that some data are for, the columns, their language, and problems in
the rows. A file is read on this machine and not sent anywhere. With --json:
api.TaskAdvice.`,
		Example: `  tunemesh ai detect reviews.jsonl
  tunemesh ai detect ds_3f2a9c41d07b8e65 --json | jq .task_type`,
		Args:              exactArgs("FILE"),
		ValidArgsFunction: a.complete(datasetIDs),
		RunE: a.offline(func(c *call) error {
			advice, err := c.detect(c.args[0])
			if err != nil {
				return err
			}
			if c.json {
				return c.printJSON(advice)
			}
			f := facts{c: c}
			f.add("Task", advice.TaskType)
			f.add("Input", advice.InputColumn)
			f.add("Target", advice.TargetColumn)
			f.add("Language", advice.Language)
			f.print()
			if advice.TaskType != "" {
				fmt.Fprintln(c.out)
			}
			return c.printAdvice(advice.Advice, "")
		}),
	}
}

// sampleBytes is how much of a file is read to guess its task, if a job cannot tell it.
const sampleBytes = 256 << 10

// detect finds the task of a file on this machine, or of a dataset in the mesh.
func (c *call) detect(name string) (api.TaskAdvice, error) {
	if _, err := os.Stat(name); err != nil && name != "-" {
		mesh, err := c.adviser()
		if err != nil {
			return api.TaskAdvice{}, err
		}
		id, err := c.find(datasetKind, name)
		if isNotFound(err) {
			return api.TaskAdvice{}, noData(name)
		}
		if err != nil {
			return api.TaskAdvice{}, err
		}
		return mesh.DetectTask(c.ctx, api.TaskRequest{DatasetID: id})
	}
	src, err := openSource(name, "", c.cmd.InOrStdin())
	if err != nil {
		return api.TaskAdvice{}, err
	}
	defer func() { src.close() }()
	dir, err := os.MkdirTemp("", "tunemesh-detect-")
	if err != nil {
		return api.TaskAdvice{}, err
	}
	defer os.RemoveAll(dir)
	if err := src.save(dir); err != nil {
		return api.TaskAdvice{}, err
	}
	f, err := os.Open(src.path)
	if err != nil {
		return api.TaskAdvice{}, fileFault(name, err)
	}
	defer f.Close()
	head, err := io.ReadAll(io.LimitReader(f, sampleBytes))
	if err != nil {
		return api.TaskAdvice{}, fileFault(name, err)
	}
	out, err := assistant.Detect(c.ctx, src.name, head)
	if err != nil || c.Preview == nil {
		return out, err
	}
	p, err := c.Preview(c.ctx, PreviewRequest{File: src.path, Name: src.name, Samples: 20})
	if c.ctx.Err() != nil {
		return api.TaskAdvice{}, c.ctx.Err()
	}
	if err != nil || p.Task == "" {
		return out, nil
	}
	return assistant.Better(assistant.OfPreview(p), out), nil
}

func (a *app) aiSuggest() *cobra.Command {
	var s submission
	minutes := 30
	c := &cobra.Command{
		Use:   "suggest FILE|DATASET",
		Short: "Suggest a base model and settings",
		Long: `Suggest a base model and settings for some data: from their amount and kind, the
machines of the mesh, and earlier jobs on the same data. The answer says what the
training would cost, and what other models would give up or gain. To submit a job
with these settings, add --suggested to job submit. With --json: api.ConfigAdvice.`,
		Example: `  tunemesh ai suggest tickets.csv
  tunemesh ai suggest ds_3f2a9c41d07b8e65 --max-minutes 120
  tunemesh job submit --dataset tickets.csv --suggested --watch`,
		Args: exactArgs("FILE"),
		RunE: a.offline(func(c *call) error {
			s.spec.DatasetID = c.args[0]
			spec, err := c.spec(s)
			if err != nil {
				return err
			}
			advice, err := c.suggest(spec, minutes)
			if err != nil {
				return err
			}
			if c.json {
				return c.printJSON(advice)
			}
			return c.printSuggestion(advice)
		}),
	}
	naturalVar(c, &minutes, "max-minutes", minutes, "how long the training may take")
	c.Flags().StringArrayVar(&s.sets, "set", nil, "setting that is decided, as `KEY=VALUE`; can be repeated")
	c.Flags().StringVar(&s.task, "task", "", "task to train: "+strings.Join(contract.Tasks, ", "))
	c.Flags().StringVar(&s.model, "model", "", "`name` of the base model, if it is decided")
	_ = c.RegisterFlagCompletionFunc("task", fixed(contract.Tasks...))
	_ = c.RegisterFlagCompletionFunc("model", a.complete(modelNames))
	return c
}

// suggest asks for the settings of a job. A file is read here and not uploaded.
func (c *call) suggest(spec api.JobSpec, minutes int) (api.ConfigAdvice, error) {
	mesh, err := c.adviser()
	if err != nil {
		return api.ConfigAdvice{}, err
	}
	r := api.ConfigRequest{Config: spec.Config, MaxMinutes: minutes}
	if _, err := os.Stat(spec.DatasetID); err != nil {
		if err := c.resolveNames(&spec, true); err != nil {
			return api.ConfigAdvice{}, err
		}
		r.DatasetID = spec.DatasetID
		return mesh.SuggestConfig(c.ctx, r)
	}
	if c.Preview != nil {
		p, err := c.Preview(c.ctx, PreviewRequest{File: spec.DatasetID, Name: filepath.Base(spec.DatasetID), Config: spec.Config, Samples: 20})
		if err != nil {
			return api.ConfigAdvice{}, err
		}
		found := assistant.OfPreview(p)
		r.TaskType, r.Language, r.Data = found.TaskType, found.Language, &api.PlanData{Samples: p.Samples, Tokens: p.Tokens}
	}
	return mesh.SuggestConfig(c.ctx, r)
}

func (c *call) printSuggestion(a api.ConfigAdvice) error {
	f := facts{c: c}
	f.add("Model", a.Model)
	f.add("Epochs", fmt.Sprint(a.Epochs))
	f.add("Rank", fmt.Sprint(a.Rank))
	if a.BatchSize > 0 {
		f.add("Batch size", fmt.Sprint(a.BatchSize))
	}
	if a.LearningRate > 0 {
		f.add("Learning rate", fmt.Sprint(a.LearningRate))
	}
	f.add("Precision", a.Precision)
	if a.MemoryBytes > 0 {
		f.add("Memory", human.Memory(a.MemoryBytes))
	}
	if a.Time != nil {
		f.add("Time", expected(*a.Time))
	}
	f.print()
	fmt.Fprintln(c.out)
	if err := c.printAdvice(a.Advice, ""); err != nil {
		return err
	}
	if len(a.Choices) > 1 {
		fmt.Fprintf(c.out, "\n%s\n", c.scr.Style.Bold("Other base models"))
	}
	for _, m := range a.Choices[min(1, len(a.Choices)):] {
		fmt.Fprintln(c.out, format.Indent("  "+m.Model+": ", format.Clean(m.Note), c.scr.Width))
		if m.Pull != "" {
			fmt.Fprintln(c.out, "    "+m.Pull)
		}
	}
	return nil
}

func (a *app) aiExplain() *cobra.Command {
	return &cobra.Command{
		Use:   "explain JOB",
		Short: "Explain the curve of a training",
		Long: `Explain the loss of a training: whether the model has learned enough, too little or
the rows by heart, whether the learning rate is too high, and how it compares with
the run before on the same data. With --json: api.Advice.`,
		Example:           "  tunemesh ai explain nightly",
		Args:              exactArgs("JOB"),
		ValidArgsFunction: a.complete(jobIDs),
		RunE: a.online(naming(func(c *call) error {
			mesh, err := c.adviser()
			if err != nil {
				return err
			}
			advice, err := mesh.ExplainMetrics(c.ctx, api.MetricsRequest{JobID: c.args[0]})
			if err != nil {
				return err
			}
			if c.json {
				return c.printJSON(advice)
			}
			return c.printAdvice(advice, "")
		}, jobKind)),
	}
}

func (a *app) aiDiagnose() *cobra.Command {
	return &cobra.Command{
		Use:   "diagnose JOB|FILE|-",
		Short: "Find out why a job or a program failed",
		Long: `Find out why a job failed, or a program of your own from its log. A log is read on
this machine and not sent anywhere. With --json: api.Advice.`,
		Example: `  tunemesh ai diagnose nightly
  tunemesh ai diagnose train.log
  python train.py 2>&1 | tunemesh ai diagnose -`,
		Args:              exactArgs("JOB"),
		ValidArgsFunction: a.complete(jobIDsIn(api.JobFailed)),
		RunE: a.offline(func(c *call) error {
			advice, err := c.diagnose(c.args[0])
			if err != nil {
				return err
			}
			if c.json {
				return c.printJSON(advice)
			}
			if len(advice.Findings) == 0 {
				fmt.Fprintln(c.out, "Nothing in it looks like an error that the assistant knows.")
				return nil
			}
			return c.printAdvice(advice, "")
		}),
	}
}

func (c *call) diagnose(what string) (api.Advice, error) {
	if _, err := os.Stat(what); err == nil || what == "-" {
		src, err := openSource(what, "", c.cmd.InOrStdin())
		if err != nil {
			return api.Advice{}, err
		}
		defer src.close()
		log, err := io.ReadAll(src.body)
		if err != nil {
			return api.Advice{}, fileFault(what, err)
		}
		list := assistant.Diagnose(assistant.Lines(string(log)), nil, assistant.Settings{})
		return api.Advice{Text: assistant.Plain(list), Findings: list}, nil
	}
	mesh, err := c.adviser()
	if err != nil {
		return api.Advice{}, err
	}
	id, err := c.find(jobKind, what)
	if err != nil {
		return api.Advice{}, err
	}
	return mesh.DiagnoseErrors(c.ctx, api.ErrorsRequest{JobID: id})
}

// adviser connects to the mesh and returns its assistant.
func (c *call) adviser() (adviser, error) {
	if c.mesh == nil {
		if err := c.dial(); err != nil {
			return nil, err
		}
	}
	mesh, ok := c.mesh.(adviser)
	if !ok {
		return nil, errors.New("this mesh has no assistant")
	}
	return mesh, nil
}

// answerTime is how long a command waits for the wording of a language model.
const answerTime = 20 * time.Second

// printAdvice prints the findings. If a language model words them, its sentences come first. job is the
// job to which the advice can be applied.
func (c *call) printAdvice(a api.Advice, job string) error {
	if a.AnswerID != "" {
		c.printAnswer(a.AnswerID)
	} else if a.WordedBy != "" {
		fmt.Fprintf(c.out, "%s\n\n", format.Indent("", format.Clean(a.Text), c.scr.Width))
	}
	for i, f := range a.Findings {
		c.printFinding(i+1, f, job)
	}
	return nil
}

func (c *call) printAnswer(id string) {
	ctx, cancel := context.WithTimeout(c.ctx, answerTime)
	defer cancel()
	mesh, err := c.adviser()
	if err != nil {
		return
	}
	said := false
	_ = mesh.Answer(ctx, id, func(p api.AnswerPiece) error {
		if p.Sentence != "" {
			fmt.Fprintln(c.out, format.Indent("", format.Clean(p.Sentence), c.scr.Width))
			said = true
		}
		return nil
	})
	if said {
		fmt.Fprintln(c.out)
	}
}

// printFinding prints a finding with what it rests on and what to do.
func (c *call) printFinding(number int, f api.AdviceFinding, job string) {
	head := fmt.Sprintf("  %d. ", number)
	fmt.Fprintln(c.out, format.Indent(head, format.Clean(assistant.Sentence(f.Message)), c.scr.Width))
	indent := strings.Repeat(" ", len(head))
	if f.Fix != "" {
		fmt.Fprintln(c.out, format.Indent(indent, format.Clean(assistant.Sentence(f.Fix)), c.scr.Width))
	}
	switch {
	case len(f.ConfigPatch) > 0 && job != "":
		fmt.Fprintf(c.out, "%sApply it: tunemesh job rerun %s --apply %d\n", indent, job, number)
	case len(f.ConfigPatch) > 0:
		fmt.Fprintln(c.out, indent+"Settings: "+format.Clean(string(f.ConfigPatch)))
	}
	fmt.Fprintln(c.out, c.scr.Style.Faint(indent+restsOn(f)))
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
func (c *call) adviceOn(job api.JobDetail) ([]api.AdviceFinding, error) {
	mesh, ok := c.mesh.(adviser)
	if !ok {
		return nil, nil
	}
	var out []api.AdviceFinding
	failed, trained := false, false
	for _, s := range job.Stages {
		failed = failed || s.Error != nil && !s.State.Done()
		trained = trained || s.Kind == api.KindTraining && s.StartedAt != nil
	}
	if failed {
		a, err := mesh.DiagnoseErrors(c.ctx, api.ErrorsRequest{JobID: job.ID})
		if err != nil {
			return nil, err
		}
		out = append(out, a.Findings...)
	}
	if trained {
		a, err := mesh.ExplainMetrics(c.ctx, api.MetricsRequest{JobID: job.ID})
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

// printAdviceOn prints the findings about a job. A mesh without them is no error.
func (c *call) printAdviceOn(job api.JobDetail) {
	list, err := c.adviceOn(job)
	if err != nil || len(list) == 0 {
		return
	}
	fmt.Fprintf(c.out, "\n%s\n", c.scr.Style.Bold("Advice"))
	for i, f := range list {
		c.printFinding(i+1, f, cmp.Or(job.Name, job.ID))
	}
}

// applied returns a job's config with an advice of `job show` in effect.
func (c *call) applied(job api.JobDetail, number int) (api.JobDetail, error) {
	list, err := c.adviceOn(job)
	if err != nil {
		return job, err
	}
	if number < 1 || number > len(list) {
		return job, invalid("see the advice with tunemesh job show "+job.ID, "there is no advice %d on this job: it has %d", number, len(list))
	}
	f := list[number-1]
	if len(f.ConfigPatch) == 0 {
		return job, invalid(f.Fix, "advice %d changes no setting: %s", number, f.Message)
	}
	fmt.Fprintf(c.err, "Changed: %s\n", format.Clean(string(f.ConfigPatch)))
	job.Config, err = api.MergePatch(job.Config, f.ConfigPatch)
	return job, err
}
