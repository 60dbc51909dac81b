package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/oklog/ulid/v2"
	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/human"
)

// submission holds the flags of job submit.
type submission struct {
	spec         api.JobSpec
	configFile   string
	pipelineFile string
	sets         []string
	labels       []string
	task         string
	textColumn   string
	labelColumn  string
	model        string
	watch        bool
	dryRun       bool
	suggested    bool
	base         *api.Job // job to repeat, with the settings above changed; nil for a new one
}

func (a *app) jobSubmit() *cobra.Command {
	var s submission
	c := &cobra.Command{
		Use:   "submit --dataset FILE|DATASET",
		Short: "Submit a job",
		Long: `Submit a job that tunes a model on a dataset. If --dataset is a file, it is uploaded first.

The config is read from --config FILE. --task, --text-column, --label-column and --model override
it, and each --set KEY=VALUE overrides those. A VALUE is a number, true, false, null, text, JSON in
[...] or {...}, or a comma-separated list for a setting that takes a list. docs/config.md lists all
settings.

The command first reads the data as the job will, and submits nothing if the job would fail on them.

With --dry-run nothing is uploaded or submitted. The command checks the data and shows the automatic
settings with their reasons, the memory that the training needs, and which nodes can run it. If the
job does not fit on any node, it shows the closest settings that would.

With --json: api.JobDetail; with --dry-run, api.JobPlan; with --watch, the output of job watch.
With --watch, the exit code is that of job watch.`,
		Example: `  tunemesh job submit --dataset tickets.csv --watch
  tunemesh job submit --dataset ds_3f2a9c41d07b8e65 --text-column body --label-column queue
  tunemesh job submit --dataset tickets.csv --set training.rank=16 --set training.epochs=5
  tunemesh job submit --dataset tickets.csv --set training.target_modules=q_proj,v_proj
  tunemesh job submit --dry-run --set training.method=full
  tunemesh job submit --dataset more.csv --set training.init_adapter=job_01JDCK3V5W8M2N4P6Q7R8S9T0V
  tunemesh job submit --dataset tickets.csv --config job.json --pipeline dag.json --name nightly`,
		Args: noArgs,
		RunE: a.offline(func(c *call) error { return c.submit(s) }),
	}
	s.flags(c)
	c.Flags().StringVar(&s.spec.ID, "id", "", "`ULID` for the job; submitting the same job again with the same id has no effect")
	c.Flags().StringVar(&s.pipelineFile, "pipeline", "", "`FILE` with a custom pipeline as JSON, or - for standard input")
	a.completeSubmit(c)
	return c
}

// flags defines the flags that submit and rerun share.
func (s *submission) flags(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&s.spec.DatasetID, "dataset", "", "a `file` to upload, - for standard input, or a dataset in the mesh")
	f.StringVar(&s.spec.Name, "name", "", "`name` of the job")
	f.IntVar(&s.spec.Priority, "priority", 0, "priority from -100 to 100; higher runs first")
	f.StringArrayVar(&s.labels, "label", nil, "label as `KEY=VALUE`; can be repeated")
	f.StringVar(&s.configFile, "config", "", "`FILE` with the config as a JSON object, or - for standard input")
	f.StringArrayVar(&s.sets, "set", nil, "config setting as `KEY=VALUE`; can be repeated")
	f.StringVar(&s.task, "task", "", "task to train: "+strings.Join(contract.Tasks, ", "))
	f.StringVar(&s.textColumn, "text-column", "", "`column` with the input (default: detected)")
	f.StringVar(&s.labelColumn, "label-column", "", "`column` with the expected answer (default: detected)")
	f.StringVar(&s.model, "model", "", "`name` of the base model")
	f.BoolVar(&s.watch, "watch", false, "watch the job until it ends")
	f.BoolVar(&s.suggested, "suggested", false, "use the base model and the settings that \"tunemesh ai suggest\" shows")
	f.BoolVar(&s.dryRun, "dry-run", false, "show what the job would do without submitting it")
}

func (a *app) completeSubmit(c *cobra.Command) {
	_ = c.RegisterFlagCompletionFunc("task", fixed(contract.Tasks...))
	_ = c.RegisterFlagCompletionFunc("model", a.complete(modelNames))
	_ = c.RegisterFlagCompletionFunc("dataset", func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		return a.completions(cmd, nil, typed, datasetIDs), cobra.ShellCompDirectiveDefault // and files
	})
	_ = c.RegisterFlagCompletionFunc("set", func(_ *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		var out []string
		for _, f := range contract.Fields() {
			if strings.HasPrefix(f.Path, typed) {
				out = append(out, f.Path+"=")
			}
		}
		return out, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
	})
	for _, name := range []string{"config", "pipeline"} {
		_ = c.MarkFlagFilename(name, "json") // rerun has no --pipeline
	}
}

var datasetID = regexp.MustCompile(`^ds_[0-9a-f]{16}$`)

func (c *call) submit(s submission) error {
	spec, err := c.spec(s)
	if err != nil {
		return err
	}
	if s.suggested {
		if err := c.takeSuggestion(&spec); err != nil {
			return err
		}
	}
	if s.dryRun {
		return c.plan(spec)
	}
	src, err := c.datasetFile(spec.DatasetID)
	if err != nil {
		return err
	}
	if src != nil {
		defer func() { src.close() }()
	}
	if src != nil && c.Preview != nil {
		dir, err := os.MkdirTemp("", "tunemesh-submit-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		if err := src.save(dir); err != nil {
			return err
		}
	}
	if err := c.dial(); err != nil {
		return err
	}
	if err := c.resolveNames(&spec, src == nil); err != nil {
		return err
	}
	if err := c.applyPolicy(&spec); err != nil {
		return err
	}
	if err := c.checkJob(spec, src); err != nil {
		return err
	}
	if !s.suggested && !c.json && len(s.sets) == 0 && s.configFile == "" && s.base == nil {
		c.shortAdvice(spec, src)
	}
	if src != nil {
		d, err := c.upload(src)
		if err != nil {
			return err
		}
		if !c.json {
			fmt.Fprintf(c.err, "Uploaded %s as %s (%s)\n", format.Clean(d.Name), d.ID, human.Bytes(d.Size))
		}
		spec.DatasetID = d.ID
	}
	if spec.ID == "" {
		spec.ID = api.JobPrefix + ulid.Make().String()
	}
	job, err := c.mesh.SubmitJob(c.ctx, spec)
	if err != nil {
		return unsure(err, spec)
	}
	switch {
	case s.watch:
		return c.watch(job.ID)
	case c.json:
		return c.printJSON(job)
	}
	fmt.Fprintf(c.out, "Job %s is %s.\n", job.ID, job.State)
	fmt.Fprintf(c.err, "Watch it: tunemesh job watch %s\n", job.ID)
	return nil
}

// unsure adds a hint on how to safely repeat a submission that may have succeeded.
func unsure(err error, spec api.JobSpec) error {
	var p *api.Problem
	if errors.As(err, &p) && p.Outcome != "unknown" {
		return err
	}
	f := *explain(err)
	f.cause = err
	f.hint = fmt.Sprintf("the job may or may not have been submitted; repeat the command with --dataset %s --id %s to submit it only once", spec.DatasetID, spec.ID)
	return &f
}

// spec builds the job from the flags and checks it before anything is sent.
func (c *call) spec(s submission) (api.JobSpec, error) {
	spec := s.spec
	if c.workspace != "" {
		spec.Workspace = c.workspace
	}
	if spec.DatasetID == "" && !s.dryRun {
		return spec, usage(c.cmd, "missing --dataset")
	}
	inputs := 0
	for _, path := range []string{spec.DatasetID, s.configFile, s.pipelineFile} {
		if path == "-" {
			inputs++
		}
	}
	if inputs > 1 {
		return spec, usage(c.cmd, "only one of --dataset, --config and --pipeline can be standard input")
	}
	if spec.Priority < -100 || spec.Priority > 100 {
		return spec, usage(c.cmd, "invalid --priority %d: want -100 to 100", spec.Priority)
	}
	if spec.ID != "" {
		id, prefixed := strings.CutPrefix(spec.ID, api.JobPrefix)
		if _, err := ulid.ParseStrict(id); err != nil || !prefixed {
			return spec, usage(c.cmd, "invalid --id %q: want %s and a ULID: 26 digits and capital letters", clip(spec.ID), api.JobPrefix)
		}
	}
	for _, label := range s.labels {
		key, value, ok := strings.Cut(label, "=")
		if !ok || key == "" {
			return spec, usage(c.cmd, "invalid --label %q: want KEY=VALUE", clip(label))
		}
		if spec.Labels == nil {
			spec.Labels = map[string]string{}
		}
		spec.Labels[key] = value
	}
	var err error
	if spec.Config, err = c.config(s); err != nil {
		return spec, err
	}
	if s.base == nil {
		spec.Pipeline, err = c.pipeline(s.pipelineFile)
	}
	if err != nil {
		return spec, err
	}
	return spec, checkConfig(spec)
}

// checkConfig finds mistakes in a config before anything is uploaded, by the server's rules.
func checkConfig(spec api.JobSpec) error {
	custom := spec.Pipeline != nil && slices.ContainsFunc(spec.Pipeline.Stages, func(n api.StageSpec) bool { return n.Kind == api.KindCustom })
	conf, err := contract.ParseConfig(spec.Config, !custom)
	var faults []contract.FieldError
	var field contract.FieldError
	switch {
	case errors.As(err, &field):
		faults = []contract.FieldError{field}
	case err != nil:
		return invalid("", "%s", err)
	default:
		faults = conf.WithDefaults().Validate()
	}
	if len(faults) == 0 {
		return nil
	}
	return badConfig(faults...)
}

func badConfig(faults ...contract.FieldError) error {
	f := &failure{code: ExitUsage, title: "the config is not valid", hint: "docs/config.md lists all settings"}
	for _, e := range faults {
		f.fields = append(f.fields, api.FieldError{Field: e.Field, Message: e.Message})
	}
	return f
}

// resolveNames replaces names in a job's spec by ids: of its dataset, if it is in the mesh, its base
// model and the adapter that it continues.
func (c *call) resolveNames(spec *api.JobSpec, uploaded bool) error {
	if uploaded && spec.DatasetID != "" {
		id, err := c.find(datasetKind, spec.DatasetID)
		if isNotFound(err) {
			return noData(spec.DatasetID)
		}
		if err != nil {
			return err
		}
		spec.DatasetID = id
	}
	if len(spec.Config) == 0 {
		return nil
	}
	conf, err := parseConfig(spec.Config, "the config")
	if err != nil {
		return err
	}
	changed := false
	for _, r := range []struct {
		at   map[string]any
		key  string
		kind kind
	}{{conf, "model", modelKind}, {section(conf, "training"), "init_adapter", jobKind}} {
		word, _ := r.at[r.key].(string)
		if word == "" {
			continue
		}
		id, err := c.find(r.kind, word)
		if isNotFound(err) {
			continue // the server knows what to choose from
		}
		if err != nil {
			return err
		}
		changed = changed || id != word
		r.at[r.key] = id
	}
	if changed {
		spec.Config, err = conf.document()
	}
	return err
}

// noData returns the error for a name that is neither a file nor a dataset.
func noData(name string) error {
	return invalid("check the path, or list the uploaded datasets with `tunemesh dataset list`", "%s is neither a file nor a dataset in the mesh", clip(name))
}

// section returns an object in a config, or nil.
func section(conf config, name string) map[string]any {
	m, _ := conf[name].(map[string]any)
	return m
}

func (c *call) config(s submission) (json.RawMessage, error) {
	conf := config{}
	if s.base != nil && len(s.base.Config) > 0 {
		var err error
		if conf, err = parseConfig(s.base.Config, "the config of job "+s.base.ID); err != nil {
			return nil, err
		}
	}
	if s.base != nil && conf["model"] == nil && s.base.Model != "" {
		conf["model"] = s.base.Model // the mesh's default may have changed
	}
	if s.configFile != "" {
		data, err := c.readAll(s.configFile)
		if err != nil {
			return nil, err
		}
		if conf, err = parseConfig(data, s.configFile); err != nil {
			return nil, err
		}
	}
	for _, own := range [][2]string{{"task", s.task}, {"text_column", s.textColumn}, {"label_column", s.labelColumn}, {"model", s.model}} {
		if own[1] != "" {
			conf[own[0]] = own[1]
		}
	}
	for _, assignment := range s.sets {
		if err := conf.set(assignment); err != nil {
			return nil, err
		}
	}
	return conf.document()
}

// pipeline reads a pipeline and checks it by the same rules as the server.
func (c *call) pipeline(path string) (*api.Pipeline, error) {
	if path == "" {
		return nil, nil
	}
	data, err := c.readAll(path)
	if err != nil {
		return nil, err
	}
	d := json.NewDecoder(strings.NewReader(string(data)))
	d.DisallowUnknownFields()
	var p api.Pipeline
	err = d.Decode(&p)
	if err == nil {
		if _, more := d.Token(); more != io.EOF {
			return nil, invalid("", "%s contains more than one JSON value", clip(path))
		}
	}
	if err != nil {
		return nil, invalid("write a pipeline as {\"stages\": [{\"name\": \"dataset\"}, ...], \"edges\": [{\"from\": \"dataset\", \"to\": \"validation\"}, ...]}", "%s is not a valid pipeline: %s", clip(path), jsonFault(data, err))
	}
	if faults := p.Normalize().Validate(); len(faults) > 0 {
		return nil, &failure{code: ExitUsage, title: clip(path) + " is not a valid pipeline", fields: faults}
	}
	return &p, nil
}

// datasetFile opens the file given by --dataset. It returns nil if there is no such file; then it
// may be a dataset in the mesh.
func (c *call) datasetFile(dataset string) (*source, error) {
	if dataset != "-" {
		if _, err := os.Stat(dataset); os.IsNotExist(err) {
			return nil, nil
		}
	}
	return openSource(dataset, "", c.cmd.InOrStdin())
}
