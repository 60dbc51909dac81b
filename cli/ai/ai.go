package ai

import (
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/disk"
	"github.com/tunemesh/tunemesh/cli/jobconfig"
	"github.com/tunemesh/tunemesh/internal/assistant"
	"github.com/tunemesh/tunemesh/internal/human"
)

// Command returns `tunemesh ai`.
func Command(a *app.App) *cobra.Command {
	group := &cobra.Command{
		Use: "ai", Aliases: []string{"assistant"}, SuggestFor: []string{"help-me", "advice", "advise", "explain", "why"},
		Short: "Ask the assistant about data, settings, curves and errors",
		Long: `Ask the assistant: which task some data are for, which base model and settings fit,
what the curve of a training run means, and why something failed. Rules find the
answers; nothing has to be installed.`,
		Example: `  tunemesh ai detect tickets.csv
  tunemesh ai suggest tickets.csv
  tunemesh ai explain nightly
  tunemesh ai diagnose train.log`,
	}
	group.AddCommand(aiDetect(a), aiSuggest(a), aiExplain(a), aiDiagnose(a))
	return group
}

func aiDetect(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "detect FILE|DATASET",
		Short: "Find the task that some data are for",
		Long: `Find the task that some data are for, the columns, their language, and problems in
the rows. A file is read on this machine and not sent anywhere. With --json:
api.TaskAdvice.`,
		Example: `  tunemesh ai detect reviews.jsonl
  tunemesh ai detect ds_3f2a9c41d07b8e65 --json | jq .task_type`,
		ValidArgsFunction: a.Complete(app.Datasets),
		RunE: a.Offline(func(c *app.Call) error {
			advice, err := detect(c, c.Args[0])
			return c.Result(advice, err, func() {
				f := c.Facts()
				f.Add("Task", advice.TaskType)
				f.Add("Input", advice.InputColumn)
				f.Add("Target", advice.TargetColumn)
				f.Add("Language", advice.Language)
				f.Print()
				if advice.TaskType != "" {
					c.Println()
				}
				printAdvice(c, advice.Advice)
			})
		}),
	}
}

// sampleBytes is how much of a file is read to guess its task, if a job cannot tell it.
const sampleBytes = 256 << 10

// detect finds the task of a file on this machine, or of a dataset in the mesh.
func detect(c *app.Call, name string) (api.TaskAdvice, error) {
	if !disk.Exists(name) {
		if err := c.Dial(); err != nil {
			return api.TaskAdvice{}, err
		}
		id, err := c.FindDataset(name)
		if err != nil {
			return api.TaskAdvice{}, err
		}
		return c.Mesh.DetectTask(c.Ctx, api.TaskRequest{DatasetID: id})
	}
	src, err := disk.OpenSaved(c, name, "")
	if err != nil {
		return api.TaskAdvice{}, err
	}
	head, err := io.ReadAll(io.LimitReader(src.Body, sampleBytes))
	if err != nil {
		return api.TaskAdvice{}, disk.FileFault(name, err)
	}
	out, err := assistant.Detect(c.Ctx, src.Name, head)
	if err != nil || c.Preview == nil {
		return out, err
	}
	p, err := c.Preview(c.Ctx, app.PreviewRequest{File: src.Path, Name: src.Name, Samples: 20})
	if c.Ctx.Err() != nil {
		return api.TaskAdvice{}, c.Ctx.Err()
	}
	if err != nil || p.Task == "" {
		return out, nil
	}
	return assistant.Better(assistant.OfPreview(p), out), nil
}

func aiSuggest(a *app.App) *cobra.Command {
	var s jobconfig.Flags
	minutes := 30
	c := &cobra.Command{
		Use:   "suggest FILE|DATASET",
		Short: "Suggest a base model and settings",
		Long: `Suggest a base model and settings for some data: from their amount and kind, the
nodes of the mesh, and earlier jobs on the same data. The answer says what the
training run would cost, and what other models would give up or gain. To submit a job
with these settings, add --suggested to job submit. With --json: api.ConfigAdvice.`,
		Example: `  tunemesh ai suggest tickets.csv
  tunemesh ai suggest ds_3f2a9c41d07b8e65 --max-minutes 120
  tunemesh job submit --dataset tickets.csv --suggested --watch`,
		RunE: a.Offline(func(c *app.Call) error {
			s.Job.DatasetID = c.Args[0]
			spec, err := jobconfig.Spec(c, s)
			if err != nil {
				return err
			}
			advice, err := suggest(c, spec, minutes)
			return c.Result(advice, err, func() { printSuggestion(c, advice) })
		}),
	}
	app.NaturalVar(c, &minutes, "max-minutes", minutes, "how long the training run may take")
	s.Define(a, c, "set", "task", "model")
	c.Flags().Lookup("set").Usage = "setting that is decided, as `KEY=VALUE`; can be repeated"
	c.Flags().Lookup("model").Usage += ", if it is decided"
	return c
}

// suggest requests the settings of a job. A file is read here and not uploaded.
func suggest(c *app.Call, spec api.JobSpec, minutes int) (api.ConfigAdvice, error) {
	if err := c.Dial(); err != nil {
		return api.ConfigAdvice{}, err
	}
	r := api.ConfigRequest{Config: spec.Config, MaxMinutes: minutes}
	if !disk.Exists(spec.DatasetID) {
		if err := jobconfig.ResolveNames(c, &spec, true); err != nil {
			return api.ConfigAdvice{}, err
		}
		r.DatasetID = spec.DatasetID
		return c.Mesh.SuggestConfig(c.Ctx, r)
	}
	if c.Preview != nil {
		p, err := c.Preview(c.Ctx,
			app.PreviewRequest{File: spec.DatasetID, Name: filepath.Base(spec.DatasetID), Config: spec.Config, Samples: 20})
		if err != nil {
			return api.ConfigAdvice{}, err
		}
		found := assistant.OfPreview(p)
		r.TaskType, r.Language, r.Data = found.TaskType, found.Language, &api.PlanData{Samples: p.Samples, Tokens: p.Tokens}
	}
	return c.Mesh.SuggestConfig(c.Ctx, r)
}

func printSuggestion(c *app.Call, a api.ConfigAdvice) {
	f := c.Facts()
	f.Add("Model", a.Model)
	f.Add("Epochs", fmt.Sprint(a.Epochs))
	f.Add("Rank", fmt.Sprint(a.Rank))
	f.AddIf(a.BatchSize > 0, "Batch size", fmt.Sprint(a.BatchSize))
	f.AddIf(a.LearningRate > 0, "Learning rate", fmt.Sprint(a.LearningRate))
	f.Add("Precision", a.Precision)
	f.AddIf(a.MemoryBytes > 0, "Memory", human.Memory(a.MemoryBytes))
	if a.Time != nil {
		f.Add("Time", Expected(*a.Time))
	}
	f.Print()
	c.Println()
	printAdvice(c, a.Advice)
	if len(a.Choices) > 1 {
		c.Heading("Other base models")
	}
	for _, m := range a.Choices[min(1, len(a.Choices)):] {
		c.Paragraph("  "+m.Model+": ", m.Note)
		if m.Pull != "" {
			c.Println("    " + m.Pull)
		}
	}
}

func aiExplain(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "explain JOB",
		Short: "Explain the curve of a training run",
		Long: `Explain the loss of a training run: whether the model has learned enough or too little,
whether it has memorized the rows, whether the learning rate is too high, and how it compares
with the previous job on the same data. With --json: api.Advice.`,
		Example:           "  tunemesh ai explain nightly",
		ValidArgsFunction: a.Complete(app.Jobs),
		RunE: a.Online(func(c *app.Call) error {
			advice, err := c.Mesh.ExplainMetrics(c.Ctx, api.MetricsRequest{JobID: c.Args[0]})
			return c.Result(advice, err, func() { printAdvice(c, advice) })
		}, app.Jobs),
	}
}

func aiDiagnose(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "diagnose JOB|FILE|-",
		Short: "Find out why a job or a program failed",
		Long: `Find out why a job failed, or a program of your own from its log. A log is read on
this machine and not sent anywhere. With --json: api.Advice.`,
		Example: `  tunemesh ai diagnose nightly
  tunemesh ai diagnose train.log
  python train.py 2>&1 | tunemesh ai diagnose -`,
		ValidArgsFunction: a.Complete(app.JobsIn(api.JobFailed)),
		RunE: a.Offline(func(c *app.Call) error {
			advice, err := diagnose(c, c.Args[0])
			return c.Result(advice, err, func() {
				if len(advice.Findings) == 0 {
					c.Println("Nothing in it looks like an error that the assistant knows.")
					return
				}
				printAdvice(c, advice)
			})
		}),
	}
}

func diagnose(c *app.Call, what string) (api.Advice, error) {
	if disk.Exists(what) {
		src, err := disk.Open(c, what, "")
		if err != nil {
			return api.Advice{}, err
		}
		log, err := io.ReadAll(src.Body)
		if err != nil {
			return api.Advice{}, disk.FileFault(what, err)
		}
		list := assistant.Diagnose(assistant.Lines(string(log)), nil, assistant.Settings{})
		return api.Advice{Text: assistant.Plain(list), Findings: list}, nil
	}
	if err := c.Dial(); err != nil {
		return api.Advice{}, err
	}
	id, err := c.Find(app.Jobs, what)
	if err != nil {
		return api.Advice{}, err
	}
	return c.Mesh.DiagnoseErrors(c.Ctx, api.ErrorsRequest{JobID: id})
}
