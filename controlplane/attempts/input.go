package attempts

import (
	"encoding/json"
	"path"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/planning"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Input returns the input of an attempt without URLs, and its stage: the config, and the outputs and artifacts
// of the stages before it. It sees only the job's own workspace, whatever the config names and whoever asks.
func Input(view state.View, a api.Attempt) (api.Assignment, api.Stage, error) {
	view = view.OfJob(a.JobID)
	out := api.Assignment{
		Fence: a.Fence, JobID: a.JobID, Attempt: a.Number, Devices: a.Devices, TraceParent: a.TraceParent,
		PreviousOutput: map[string]json.RawMessage{},
	}
	job, err := view.Job(a.JobID)
	if err != nil {
		return out, api.Stage{}, err
	}
	stage, err := view.Stage(a.JobID, a.Stage)
	if err != nil {
		return out, stage, err
	}
	out.Stage, out.Priority = stage.StageSpec, job.Priority
	if out.Config, err = planning.StageConfig(job, stage); err != nil {
		return out, stage, err
	}
	for _, before := range view.Ancestors(stage) {
		if len(before.Output) > 0 {
			out.PreviousOutput[before.Name] = before.Output
		}
		if !before.State.Done() {
			continue // artifacts of a failed stage are for the user
		}
		for _, artifact := range before.Artifacts {
			out.Inputs = append(out.Inputs, api.StageArtifact{Stage: before.Name, Artifact: artifact})
		}
	}
	out.Inputs = append(out.Inputs, planning.ReferencedInputs(view, stage.Kind, out.Config)...)
	return out, stage, addSources(view, job, &out)
}

// addSources adds the dataset's file and the base model's files.
func addSources(view state.View, job api.Job, out *api.Assignment) error {
	if job.DatasetID != "" {
		d, err := view.Dataset(job.DatasetID)
		if err != nil {
			return err
		}
		out.Inputs = append(out.Inputs, api.StageArtifact{Stage: contract.SourceInputs, Artifact: api.Artifact{
			Name: path.Base(d.Key), Bucket: api.BucketDatasets, Key: d.Key, Size: d.Size, SHA256: d.SHA256,
		}, OriginalName: d.Name})
	}
	if job.Model != "" {
		base, err := view.Base(job.ID)
		if err != nil {
			return err
		}
		if m, err := view.Model(job.Model); err == nil && slices.Equal(m.Files, base) {
			out.BaseSource = m.Source
		}
		for _, f := range base {
			out.Inputs = append(out.Inputs, api.StageArtifact{Stage: contract.ModelInputs, Artifact: f})
		}
	}
	return nil
}
