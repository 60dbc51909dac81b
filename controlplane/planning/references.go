package planning

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/catalog"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// references are the settings that name another job, by the kind of stage that gets that job's files.
var references = map[string]struct {
	setting string
	job     func(contract.Config) string
	// files returns the job's files, or an error that continues the sentence "the setting ...".
	files  func(view state.View, id string) ([]api.Artifact, error)
	inputs string // the name under which the stage finds them
}{
	api.KindTraining: {
		"training.init_adapter", func(c contract.Config) string { return c.Training.InitAdapter }, adapterFiles, contract.AdapterInputs,
	},
	api.KindInference: {
		"inference.job", func(c contract.Config) string { return c.Inference.Job }, catalog.TunedFiles, contract.TunedInputs,
	},
}

// checkReferences notes the jobs whose files a job needs, and adds an error for each that it cannot use.
func (p Planner) checkReferences(j *job) {
	for _, s := range j.stages {
		r, ok := references[s.Kind]
		if !ok || r.job(s.config) == "" {
			continue
		}
		id := r.job(s.config)
		_, err := r.files(p.View, id)
		switch other, _ := p.View.Job(id); {
		case err != nil:
			j.faults.add(s.field(r.setting), "%v", err)
		case s.Kind == api.KindTraining && other.Model != j.Model:
			j.faults.add(s.field(r.setting), "is job %s, but its adapter was trained on model %s and this job uses model %s: "+
				"an adapter works only with its own base model", id, other.Model, j.Model)
		case !slices.Contains(j.Continues, id):
			j.Continues = append(j.Continues, id)
		}
	}
}

// ReferencedInputs returns the files of the job that a stage's config names: the adapter that it continues,
// or the tuned model that it serves. If they are missing, the stage itself reports it.
func ReferencedInputs(view state.View, kind string, config json.RawMessage) (inputs []api.StageArtifact) {
	r, ok := references[kind]
	if !ok {
		return nil
	}
	c, err := contract.ParseConfig(config, false)
	if err != nil || r.job(c) == "" {
		return nil
	}
	files, _ := r.files(view, r.job(c))
	for _, f := range files {
		inputs = append(inputs, api.StageArtifact{Stage: r.inputs, Artifact: f})
	}
	return inputs
}

// adapterFolder has the adapter among the artifacts of a training stage.
const adapterFolder = "adapter/"

func isAdapterConfig(a api.Artifact) bool { return a.Name == adapterFolder+"adapter_config.json" }

// adapterFiles returns the files of the one adapter that a job has trained. Its config is among them.
func adapterFiles(view state.View, id string) ([]api.Artifact, error) {
	if !jobID.MatchString(id) {
		return nil, fmt.Errorf("is %q, want the id of a job that trained an adapter (a folder works only if you run the stage by hand)", id)
	}
	stages, err := view.Stages(id)
	if err != nil {
		return nil, err
	}
	var files []api.Artifact
	var made, unfinished []string
	for _, s := range stages {
		switch {
		case s.State.Done() && slices.ContainsFunc(s.Artifacts, isAdapterConfig):
			files, made = slices.Clone(s.Artifacts), append(made, s.Name)
		case s.Kind == api.KindTraining && !s.State.Done():
			unfinished = append(unfinished, fmt.Sprintf("stage %s is %s", s.Name, s.State))
		}
	}
	switch {
	case len(made) == 1:
		return slices.DeleteFunc(files, func(a api.Artifact) bool { return !strings.HasPrefix(a.Name, adapterFolder) }), nil
	case len(made) > 1:
		return nil, fmt.Errorf("is job %s, in which several stages made an adapter: %s", id, strings.Join(made, ", "))
	case len(unfinished) > 0:
		return nil, fmt.Errorf("is job %s, which has not made an adapter yet: %s", id, strings.Join(unfinished, ", "))
	}
	return nil, fmt.Errorf("is job %s, which made no adapter: choose a job with training.method lora", id)
}
