package jobconfig

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/oklog/ulid/v2"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/disk"
)

// Flags holds the flags that describe a job.
type Flags struct {
	Job          api.JobSpec
	ConfigFile   string
	PipelineFile string
	Sets         []string
	labels       []string
	Task         string
	TextColumn   string
	LabelColumn  string
	Model        string
	Watch        bool
	DryRun       bool
	Suggested    bool
	Base         *api.Job // job to repeat, with the settings above changed; nil for a new one
}

// Define adds the named flags to a command. Without names, it adds all flags that submit and rerun share.
func (s *Flags) Define(a *app.App, c *cobra.Command, names ...string) {
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.StringVar(&s.Job.DatasetID, "dataset", "", "a `file` to upload, - for standard input, or a dataset in the mesh")
	f.StringVar(&s.Job.Name, "name", "", "`name` of the job")
	f.IntVar(&s.Job.Priority, "priority", 0, "priority from -100 to 100; higher runs first")
	f.StringArrayVar(&s.labels, "label", nil, "label as `KEY=VALUE`; can be repeated")
	f.StringVar(&s.ConfigFile, "config", "", "`FILE` with the config as a JSON object, or - for standard input")
	f.StringArrayVar(&s.Sets, "set", nil, "config setting as `KEY=VALUE`; can be repeated")
	f.StringVar(&s.Task, "task", "", "task to train: "+strings.Join(contract.Tasks, ", "))
	f.StringVar(&s.TextColumn, "text-column", "", "`column` with the input (default: detected)")
	f.StringVar(&s.LabelColumn, "label-column", "", "`column` with the expected answer (default: detected)")
	f.StringVar(&s.Model, "model", "", "`name` of the base model")
	f.BoolVar(&s.Watch, "watch", false, "watch the job until it ends")
	f.BoolVar(&s.Suggested, "suggested", false, "use the base model and the settings that \"tunemesh ai suggest\" shows")
	f.BoolVar(&s.DryRun, "dry-run", false, "show what the job would do without submitting it")
	f.VisitAll(func(flag *pflag.Flag) {
		if len(names) == 0 || slices.Contains(names, flag.Name) {
			c.Flags().AddFlag(flag)
		}
	})
	// The completion of a flag that the command lacks is ignored.
	app.Choices(c, "task", contract.Tasks...)
	a.CompleteFlag(c, "model", app.Models)
	_ = c.MarkFlagFilename("config", "json")
	_ = c.RegisterFlagCompletionFunc("dataset", func(cmd *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		return a.Completions(cmd, nil, typed, app.Datasets), cobra.ShellCompDirectiveDefault // and files
	})
	_ = c.RegisterFlagCompletionFunc("set", func(_ *cobra.Command, _ []string, typed string) (out []string, _ cobra.ShellCompDirective) {
		for _, f := range contract.Fields() {
			if strings.HasPrefix(f.Path, typed) {
				out = append(out, f.Path+"=")
			}
		}
		return out, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
	})
}

// Spec builds the job from the flags and checks it before anything is sent.
func Spec(c *app.Call, s Flags) (api.JobSpec, error) {
	spec := s.Job
	spec.Workspace = cmp.Or(c.Workspace, spec.Workspace)
	if spec.DatasetID == "" && !s.DryRun {
		return spec, app.Usage(c.Cmd, "missing --dataset")
	}
	inputs := 0
	for _, path := range []string{spec.DatasetID, s.ConfigFile, s.PipelineFile} {
		if path == "-" {
			inputs++
		}
	}
	if inputs > 1 {
		return spec, app.Usage(c.Cmd, "only one of --dataset, --config and --pipeline can be standard input")
	}
	if spec.Priority < -100 || spec.Priority > 100 {
		return spec, app.Usage(c.Cmd, "invalid --priority %d: want -100 to 100", spec.Priority)
	}
	if spec.ID != "" {
		id, prefixed := strings.CutPrefix(spec.ID, api.JobPrefix)
		if _, err := ulid.ParseStrict(id); err != nil || !prefixed {
			return spec, app.Usage(c.Cmd, "invalid --id %q: want %s and a ULID: 26 digits and capital letters", app.Clip(spec.ID), api.JobPrefix)
		}
	}
	for _, label := range s.labels {
		key, value, ok := strings.Cut(label, "=")
		if !ok || key == "" {
			return spec, app.Usage(c.Cmd, "invalid --label %q: want KEY=VALUE", app.Clip(label))
		}
		if spec.Labels == nil {
			spec.Labels = map[string]string{}
		}
		spec.Labels[key] = value
	}
	var err error
	if spec.Config, err = Config(c, s); err != nil {
		return spec, err
	}
	if s.Base == nil {
		spec.Pipeline, err = readPipeline(c, s.PipelineFile)
	}
	if err != nil {
		return spec, err
	}
	return spec, CheckConfig(spec)
}

// Config returns the config that the flags give, or nil if it is empty.
func Config(c *app.Call, s Flags) (json.RawMessage, error) {
	conf := config{}
	if s.Base != nil && len(s.Base.Config) > 0 {
		var err error
		if conf, err = parseConfig(s.Base.Config, "the config of job "+s.Base.ID); err != nil {
			return nil, err
		}
	}
	if s.Base != nil && conf["model"] == nil && s.Base.Model != "" {
		conf["model"] = s.Base.Model // the mesh's default may have changed
	}
	if s.ConfigFile != "" {
		data, err := disk.ReadAll(c, s.ConfigFile)
		if err != nil {
			return nil, err
		}
		if conf, err = parseConfig(data, s.ConfigFile); err != nil {
			return nil, err
		}
	}
	for _, own := range [][2]string{{"task", s.Task}, {"text_column", s.TextColumn}, {"label_column", s.LabelColumn}, {"model", s.Model}} {
		if own[1] != "" {
			conf[own[0]] = own[1]
		}
	}
	for _, assignment := range s.Sets {
		if err := conf.set(assignment); err != nil {
			return nil, err
		}
	}
	return conf.document()
}

// readPipeline reads a pipeline and checks it by the same rules as the server.
func readPipeline(c *app.Call, path string) (*api.Pipeline, error) {
	if path == "" {
		return nil, nil
	}
	data, err := disk.ReadAll(c, path)
	if err != nil {
		return nil, err
	}
	var p api.Pipeline
	const example = `{"stages": [{"name": "dataset"}, ...], "edges": [{"from": "dataset", "to": "validation"}, ...]}`
	if err := decode(data, &p, path, "pipeline", "write a pipeline as "+example); err != nil {
		return nil, err
	}
	if faults := p.Normalize().Validate(); len(faults) > 0 {
		return nil, &app.Error{Code: app.ExitUsage, Title: app.Clip(path) + " is not a valid pipeline", Fields: faults}
	}
	return &p, nil
}
