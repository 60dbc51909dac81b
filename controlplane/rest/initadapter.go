package rest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

// Names of the adapter's files, as the training stage writes them.
const (
	adapterFolder     = "adapter/"
	adapterConfigFile = adapterFolder + "adapter_config.json"
)

// checkAdapter returns an error unless a job has made an adapter for a base model.
func checkAdapter(view state.View, id, model string) error {
	if !jobID.MatchString(id) {
		return fmt.Errorf("is %q, want the id of a job that trained an adapter (a folder works only if you run the stage by hand)", id)
	}
	job, err := view.Job(id)
	if err != nil {
		return err
	}
	if _, err := adapterOf(view, id); err != nil {
		return err
	}
	if job.Model != model {
		return fmt.Errorf("is job %s, but its adapter was trained on model %s and this job uses model %s: an adapter works only with its own base model", id, job.Model, model)
	}
	return nil
}

// adapterOf returns the stage that made the adapter of a job.
func adapterOf(view state.View, id string) (api.Stage, error) {
	stages, err := view.Stages(id)
	if err != nil {
		return api.Stage{}, err
	}
	var made []api.Stage
	var names, unfinished []string
	for _, s := range stages {
		switch {
		case s.State.Done() && slices.ContainsFunc(s.Artifacts, isAdapterConfig):
			made, names = append(made, s), append(names, s.Name)
		case s.Kind == api.KindTraining && !s.State.Done():
			unfinished = append(unfinished, fmt.Sprintf("stage %s is %s", s.Name, s.State))
		}
	}
	switch {
	case len(made) == 1:
		return made[0], nil
	case len(made) > 1:
		return api.Stage{}, fmt.Errorf("is job %s, in which several stages made an adapter: %s", id, strings.Join(names, ", "))
	case len(unfinished) > 0:
		return api.Stage{}, fmt.Errorf("is job %s, which has not made an adapter yet: %s", id, strings.Join(unfinished, ", "))
	}
	return api.Stage{}, fmt.Errorf("is job %s, which made no adapter: choose a job with training.method lora", id)
}

func isAdapterConfig(a api.Artifact) bool { return a.Name == adapterConfigFile }

// addAdapter adds the files of the adapter that a training run continues from. If they are missing,
// the stage itself reports it.
func addAdapter(view state.View, stage api.Stage, out *api.Assignment) {
	if stage.Kind != api.KindTraining {
		return
	}
	config, err := contract.ParseConfig(out.Config, false)
	if err != nil || config.Training.InitAdapter == "" {
		return
	}
	from, err := adapterOf(view, config.Training.InitAdapter)
	if err != nil {
		return
	}
	for _, a := range from.Artifacts {
		if strings.HasPrefix(a.Name, adapterFolder) {
			out.Inputs = append(out.Inputs, api.StageArtifact{Stage: contract.AdapterInputs, Artifact: a})
		}
	}
}

// adapterReads has the adapters of one request, by job. Each costs a process, and many stages may name it.
type adapterReads map[string]func() (plan.Adapter, error)

// inheritAdapter returns a training config with the settings that it takes over from its
// training.init_adapter, and lists these settings. If the adapter cannot be read now, the stage
// itself checks it later.
func (s *Server) inheritAdapter(ctx context.Context, view state.View, c contract.Config,
	read adapterReads) (contract.TrainingConfig, []plan.Setting, *contract.Error) {
	id := c.Training.InitAdapter
	if id == "" {
		return c.Training, nil, nil
	}
	if read[id] == nil {
		read[id] = sync.OnceValues(func() (plan.Adapter, error) { return s.readAdapter(ctx, view, id) })
	}
	adapter, err := read[id]()
	var stopped *reader.LimitError
	var fault *contract.Error
	switch {
	case errors.As(err, &stopped):
		return c.Training, nil, &contract.Error{Field: "training.init_adapter", Message: stopped.Error(), Hint: "choose another job"}
	case errors.As(err, &fault):
		return c.Training, nil, fault
	case err != nil:
		s.Log.Info("cannot check a job's init_adapter now", "adapter_of", id, "error", err)
		return c.Training, nil, nil
	}
	t, settings, err := plan.Inherit(c, adapter)
	if errors.As(err, &fault) {
		return t, nil, fault
	}
	from := plan.Setting{Field: "training.init_adapter", Value: id, Reason: "the training continues from this job's adapter"}
	return t, append([]plan.Setting{from}, settings...), nil
}

func (s *Server) readAdapter(ctx context.Context, view state.View, id string) (plan.Adapter, error) {
	stage, err := adapterOf(view, id)
	if err != nil {
		return plan.Adapter{}, err
	}
	data, err := s.configFile(ctx, stage.Artifacts[slices.IndexFunc(stage.Artifacts, isAdapterConfig)])
	if err != nil {
		return plan.Adapter{}, fmt.Errorf("%s of job %s: %w", adapterConfigFile, id, err)
	}
	return s.Reader.Adapter(ctx, s.asker(ctx, ""), id, data)
}

// trainingConfig returns the config of a training stage with defaults, and the path of the
// object that contains its training settings.
func trainingConfig(c state.CreateJob, i int) (config contract.Config, prefix string, err error) {
	return configOfStage(c, i, "training")
}
