package rest

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/oklog/ulid/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/secrets"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/tracing"
)

// jobID matches the id of a job. Job ids become parts of object keys and file names, and sorting by id
// sorts by age.
var jobID = regexp.MustCompile(`^job_[0-7][0-9A-HJKMNP-TV-Z]{25}$`)

// keyedID derives the id of a job from the caller and the Idempotency-Key. A repeated request
// has the same id and therefore returns the existing job, on every server and at any time.
func keyedID(caller, key string) string {
	sum := sha256.Sum256([]byte("tunemesh job\x00" + caller + "\x00" + key))
	var id ulid.ULID
	copy(id[:], sum[:])
	return api.JobPrefix + id.String()
}

type submitIn struct {
	Key  string `header:"Idempotency-Key" maxLength:"256" doc:"if the spec has no id: repeating a request with the same key returns the same job; a key cannot be reused with another body"`
	Body api.JobSpec
}

// settleJob decides to which workspace a job belongs. It returns a view of this workspace.
func (s *Server) settleJob(ctx context.Context, spec *api.JobSpec) (state.View, error) {
	view := s.view(ctx)
	d, err := view.Dataset(spec.DatasetID)
	known, home := err == nil, state.HomeOf(d.Workspace)
	if spec.Workspace == "" && known {
		spec.Workspace = home
	}
	workspace, err := s.workspaceFor(ctx, spec.Workspace)
	if err != nil {
		return view, err
	}
	if known && home != workspace {
		return view, problem.Field("workspace", "is %s, but dataset %s belongs to %s: upload the file to %s too, or leave the workspace out", workspace, d.ID, home, workspace)
	}
	spec.Workspace = state.StoredHome(workspace)
	if spec.Name == "" {
		spec.Name = stem(d.Name)
	}
	return view.In(workspace), nil
}

// endings are those of a file's name, such as .csv.gz.
var endings = regexp.MustCompile(`(?i)(\.[a-z][a-z0-9_]{0,7}){1,2}$`)

// stem returns a file's name without its endings.
func stem(file string) string {
	name := endings.ReplaceAllString(file, "")
	if name == "" { // .csv
		name = file
	}
	for len(name) > 128 {
		_, size := utf8.DecodeLastRuneInString(name)
		name = name[:len(name)-size]
	}
	return name
}

type submitOut struct {
	Status int
	Body   api.JobDetail
}

func (s *Server) submitJob(ctx context.Context, in *submitIn) (*submitOut, error) {
	spec := in.Body
	keyed := spec.ID == "" && hasKey(in.Key)
	switch {
	case keyed:
		spec.ID = keyedID(auth.Caller(ctx).ID, in.Key)
	case spec.ID == "":
		spec.ID = api.JobPrefix + ulid.Make().String()
	}
	view, err := s.settleJob(ctx, &spec)
	if err != nil {
		return nil, err
	}
	command, faults := s.checkJob(view, spec)
	if len(faults) > 0 {
		return nil, problem.Invalid(faults...)
	}
	if _, faults = s.plan(ctx, view, &command, api.PlanData{}); len(faults) > 0 {
		return nil, problem.Invalid(faults...)
	}
	if _, err := view.Job(spec.ID); err != nil { // otherwise the request is repeated
		if err := s.quotas.CheckJob(view, state.HomeOf(spec.Workspace), slices.ContainsFunc(command.Pipeline.Stages, func(n api.StageSpec) bool { return gpusOf(n.Requires) > 0 })); err != nil {
			return nil, err
		}
	}
	command.Owner = owner(ctx)
	command.At = s.Clock().UTC()
	command.TraceParent = tracing.Parent(ctx)
	result, err := s.Raft.Apply(ctx, command)
	if err != nil && keyed {
		return nil, reused(err)
	}
	if err != nil {
		return nil, err
	}
	detail, err := s.detail(ctx, spec.ID)
	if err != nil {
		return nil, err
	}
	out := &submitOut{Status: http.StatusOK, Body: detail}
	if result.Created {
		out.Status = http.StatusCreated
	}
	return out, nil
}

// checkJob returns the command that creates a job, and every error in its spec.
func (s *Server) checkJob(view state.View, spec api.JobSpec) (state.CreateJob, []api.FieldError) {
	var faults []api.FieldError
	fail := func(field, format string, args ...any) {
		faults = append(faults, api.FieldError{Field: field, Message: fmt.Sprintf(format, args...)})
	}
	if !jobID.MatchString(spec.ID) {
		fail("id", "is %q, want job_ and a ULID: 26 digits and capital letters", spec.ID)
	}
	pipeline := api.DefaultPipeline()
	if spec.Pipeline != nil {
		pipeline = *spec.Pipeline
	}
	if tooLarge := checkSize(spec.Config, pipeline); len(tooLarge) > 0 {
		return state.CreateJob{}, append(faults, tooLarge...)
	}
	faults = append(faults, requireEngines(spec.Config, &pipeline)...)
	pipeline = pipeline.Normalize()
	faults = append(faults, pipeline.Validate()...)
	faults = append(faults, applyPolicy(view, &spec, pipeline.Stages)...)

	if spec.DatasetID == "" {
		fail("dataset_id", "is required: upload a file first")
	} else if _, err := view.Dataset(spec.DatasetID); err != nil {
		fail("dataset_id", "unknown dataset %q: upload it first", spec.DatasetID)
	}

	faults = append(faults, secrets.Faults("config", spec.Config)...)
	for i, n := range pipeline.Stages {
		faults = append(faults, secrets.Faults(fmt.Sprintf("pipeline.stages[%d].config", i), n.Config)...)
	}

	// The job's config may contain keys for a custom stage.
	strict := !slices.ContainsFunc(pipeline.Stages, func(n api.StageSpec) bool { return n.Kind == api.KindCustom })
	config, configFaults := checkConfig("config", spec.Config, strict)
	faults = append(faults, configFaults...)
	for i, n := range pipeline.Stages {
		if len(n.Config) == 0 || n.Kind == api.KindCustom || len(configFaults) > 0 {
			continue
		}
		merged, err := overlay(spec.Config, n.Config)
		if err != nil {
			continue // pipeline.Validate reports it
		}
		_, more := checkConfig(fmt.Sprintf("pipeline.stages[%d].config", i), merged, strict)
		faults = append(faults, more...)
	}

	model := config.Model
	if model == "" {
		model = s.DefaultModel
	}
	_, err := view.Model(model)
	needed := slices.ContainsFunc(pipeline.Stages, func(n api.StageSpec) bool {
		kind, _ := api.KindNamed(n.Kind)
		return kind.NeedsModel
	})
	switch {
	case err == nil:
	case config.Model != "":
		fail("config.model", "unknown model %q: %s", model, modelHint(view))
	case needed:
		fail("config.model", "is required, because this mesh has no default model: %s", modelHint(view))
	default:
		model = ""
	}
	command := state.CreateJob{Spec: spec, Pipeline: pipeline, Model: model}
	if !slices.ContainsFunc(faults, func(f api.FieldError) bool { return f.Field != "dataset_id" }) {
		var more []api.FieldError
		command.Continues, more = referencedJobs(view, command)
		faults = append(faults, more...)
	}
	return command, faults
}

// Limits of the bytes of a job's config times its stages. Each stage gets a copy, and some are checked.
const (
	maxCopiedConfig  = 4 << 20
	maxCheckedConfig = state.MaxEntry
)

// checkSize returns errors if a job is too large to be checked any further.
func checkSize(config json.RawMessage, p api.Pipeline) []api.FieldError {
	if faults := p.ValidateSize(); len(faults) > 0 {
		return faults
	}
	checked := 0
	for _, n := range p.Normalize().Stages {
		if _, refers := jobSettings[n.Kind]; refers || n.Kind != api.KindCustom && len(n.Config) > 0 {
			checked++
		}
	}
	if most := min(maxCopiedConfig/len(p.Stages), maxCheckedConfig/max(checked, 1)); len(config) > most {
		message := fmt.Sprintf("is %d bytes, at most %d are allowed with this pipeline: put large data into the dataset", len(config), most)
		return []api.FieldError{{Field: "config", Message: message}}
	}
	return nil
}

// applyPolicy changes the configs of a job as the cluster's settings demand, and returns an error
// for each that asks for something else.
func applyPolicy(view state.View, spec *api.JobSpec, nodes []api.StageSpec) (faults []api.FieldError) {
	apply := func(prefix string, config *json.RawMessage) {
		changed, err := contract.WithPolicy(*config, view.ClusterSettings().RedactPII)
		var field contract.FieldError
		if errors.As(err, &field) {
			faults = append(faults, api.FieldError{Field: prefix + "." + field.Field, Message: field.Message})
		}
		*config = changed
	}
	apply("config", &spec.Config)
	for i := range nodes {
		// A stage's own settings for preprocessing replace those of the job, even if they are empty.
		var own map[string]json.RawMessage
		if nodes[i].Kind == api.KindCustom || json.Unmarshal(nodes[i].Config, &own) != nil {
			continue
		}
		for name := range own {
			if strings.EqualFold(name, "preprocessing") {
				apply(fmt.Sprintf("pipeline.stages[%d].config", i), &nodes[i].Config)
				break
			}
		}
	}
	return faults
}

// modelHint tells a user which base models exist.
func modelHint(view state.View) string {
	var names []string
	for _, m := range view.Models() {
		names = append(names, m.Name)
	}
	if len(names) == 0 {
		return "import a model first"
	}
	return "choose one of " + strings.Join(names, ", ")
}

// checkConfig parses the config of the built-in stages and returns every error in it. Field
// paths start with prefix.
func checkConfig(prefix string, raw json.RawMessage, strict bool) (contract.Config, []api.FieldError) {
	trimmed := bytes.TrimSpace(raw)
	if len(trimmed) > 0 && trimmed[0] != '{' {
		return contract.Config{}, []api.FieldError{{Field: prefix, Message: "is not a JSON object"}}
	}
	c, err := contract.ParseConfig(raw, strict)
	if err != nil {
		var field contract.FieldError
		if errors.As(err, &field) {
			return c, []api.FieldError{{Field: prefix + "." + field.Field, Message: field.Message}}
		}
		return c, []api.FieldError{{Field: prefix, Message: err.Error()}}
	}
	var faults []api.FieldError
	for _, f := range c.WithDefaults().Validate() {
		faults = append(faults, api.FieldError{Field: prefix + "." + f.Field, Message: f.Message})
	}
	return c, faults
}

// overlay merges two JSON objects. Top-level keys of top replace those of base.
func overlay(base, top json.RawMessage) (json.RawMessage, error) {
	out := map[string]json.RawMessage{}
	for _, layer := range []json.RawMessage{base, top} {
		if len(bytes.TrimSpace(layer)) == 0 {
			continue
		}
		var keys map[string]json.RawMessage
		if err := json.Unmarshal(layer, &keys); err != nil {
			return nil, fmt.Errorf("config: %w", err)
		}
		for k, v := range keys {
			out[k] = v
		}
	}
	return json.Marshal(out)
}
