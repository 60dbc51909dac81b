package planning

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/secrets"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// job is a job that is being checked and planned.
type job struct {
	state.CreateJob
	stages []*stage // the built-in stages whose config is valid
	faults faults
}

// check parses a job's spec and collects every error in it. Only a job that is being submitted needs an id and a
// dataset.
func (p Planner) check(spec api.JobSpec, submitted bool) *job {
	j := &job{CreateJob: state.CreateJob{Spec: spec}}
	if (submitted || spec.ID != "") && !jobID.MatchString(spec.ID) {
		j.faults.add("id", "is %q, want job_ and a ULID: 26 digits and capital letters", spec.ID)
	}
	asked := api.DefaultPipeline()
	if spec.Pipeline != nil {
		asked = *spec.Pipeline
	}
	if tooLarge := checkSize(spec.Config, asked); len(tooLarge) > 0 {
		j.faults = append(j.faults, tooLarge...)
		return j
	}
	j.Pipeline = asked.Normalize()
	j.faults = append(j.faults, j.Pipeline.Validate()...)
	j.applyPolicy(p.View.ClusterSettings())

	others := len(j.faults)
	if spec.DatasetID == "" && submitted {
		j.faults.add("dataset_id", "is required: upload a file first")
	} else if _, err := p.View.Dataset(spec.DatasetID); err != nil && spec.DatasetID != "" {
		j.faults.add("dataset_id", "unknown dataset %q: upload it first", spec.DatasetID)
	}
	aboutDataset := len(j.faults) - others

	j.faults = append(j.faults, secrets.Faults("config", j.Spec.Config)...)
	for i, s := range j.Pipeline.Stages {
		j.faults = append(j.faults, secrets.Faults(stagePath(i)+".config", s.Config)...)
	}
	config := j.parseConfigs(asked)
	for _, s := range j.stages {
		if s.Kind == api.KindTraining {
			s.requireEngine(&j.faults)
		}
	}
	p.chooseModel(j, config.Model)
	if len(j.faults) == aboutDataset {
		p.checkReferences(j)
	}
	return j
}

func stagePath(i int) string { return fmt.Sprintf("pipeline.stages[%d]", i) }

// Limits of the bytes of a job's config times its stages. Each stage gets a copy, and some parse theirs here
// or when they are assigned.
const (
	maxCopiedConfig = 4 << 20
	maxParsedConfig = state.MaxEntry
)

// checkSize returns errors if a job is too large to be checked any further.
func checkSize(config json.RawMessage, p api.Pipeline) (f faults) {
	if f = p.ValidateSize(); len(f) > 0 {
		return f
	}
	parsed := 0
	for _, s := range p.Normalize().Stages {
		if _, refers := references[s.Kind]; refers || s.Kind != api.KindCustom && len(s.Config) > 0 {
			parsed++
		}
	}
	if most := min(maxCopiedConfig/len(p.Stages), maxParsedConfig/max(parsed, 1)); len(config) > most {
		f.add("config", "is %d bytes, at most %d are allowed with this pipeline: put large data into the dataset", len(config), most)
	}
	return f
}

// applyPolicy changes the configs of a job as the cluster's settings demand. A config that asks for
// something else is an error.
func (j *job) applyPolicy(settings api.ClusterSettings) {
	apply := func(path string, config *json.RawMessage) {
		changed, err := contract.WithPolicy(*config, settings.RedactPII)
		if field, ok := errors.AsType[contract.FieldError](err); ok {
			j.faults.add(path+"."+field.Field, "%s", field.Message)
		}
		*config = changed
	}
	apply("config", &j.Spec.Config)
	for i := range j.Pipeline.Stages {
		// A stage's own settings for preprocessing replace those of the job, even if they are empty.
		if s := &j.Pipeline.Stages[i]; s.Kind != api.KindCustom && hasSection(s.Config, "preprocessing") {
			apply(stagePath(i)+".config", &s.Config)
		}
	}
}

// chooseModel sets the base model of a job: the one that it names, or the default one.
func (p Planner) chooseModel(j *job, named string) {
	needed := slices.ContainsFunc(j.Pipeline.Stages, func(s api.StageSpec) bool {
		kind, _ := api.KindNamed(s.Kind)
		return kind.NeedsModel
	})
	switch m, err := p.View.Model(cmp.Or(named, p.DefaultModel)); {
	case err == nil:
		j.Model = m.Name
	case named != "":
		j.faults.add("config.model", "unknown model %q: %s", named, modelHint(p.View))
	case needed:
		j.faults.add("config.model", "is required, because this mesh has no default model: %s", modelHint(p.View))
	}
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
