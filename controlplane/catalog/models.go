package catalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Models returns the base models and those that jobs have tuned. kind is api.ModelBase, api.ModelTuned, or
// empty for both.
func Models(view state.View, kind string) (out []api.Model, err error) {
	if kind != api.ModelTuned {
		for _, m := range view.Models() {
			m.Kind = api.ModelBase
			out = append(out, m)
		}
	}
	if kind == api.ModelBase {
		return out, nil
	}
	jobs, err := view.Jobs(state.JobFilter{}, 0)
	for _, j := range jobs {
		if m, ok := tunedModel(view, j); ok {
			out = append(out, m)
		}
	}
	return out, err
}

// Model returns a base model by its name, or a tuned model by the id of its job.
func Model(view state.View, name string) (api.Model, error) {
	if j, err := view.Job(name); err == nil {
		if m, ok := tunedModel(view, j); ok {
			return m, nil
		}
		return api.Model{}, problem.NotFound("job %s has not tuned a model", j.ID)
	}
	m, err := view.Model(name)
	m.Kind = api.ModelBase
	return m, err
}

// tunedFormats are the folders of the bucket models in which jobs store tuned models.
var tunedFormats = map[string]string{"adapters": "adapter", "merged": "merged", "gguf": "gguf"}

// tunedModel returns the model that a job has tuned. ok is false if it has none.
func tunedModel(view state.View, j api.Job) (m api.Model, ok bool) {
	stages, err := view.Stages(j.ID)
	if err != nil {
		return m, false
	}
	tuned := &api.TunedModel{JobID: j.ID, JobName: j.Name, Base: j.Model, Owner: j.Owner}
	m = api.Model{Kind: api.ModelTuned, Name: j.ID, CreatedAt: j.CreatedAt, Notes: j.Notes, Index: j.Index, Tuned: tuned}
	for _, st := range stages {
		if !st.State.Done() {
			continue
		}
		for _, a := range st.Artifacts {
			folder, _, _ := strings.Cut(a.Key, "/")
			format := tunedFormats[folder]
			if a.Bucket != api.BucketModels || format == "" {
				continue
			}
			if !slices.Contains(tuned.Formats, format) {
				tuned.Formats = append(tuned.Formats, format)
			}
			if st.FinishedAt != nil {
				m.CreatedAt = *st.FinishedAt
			}
			m.Files = append(m.Files, a)
			tuned.Size += a.Size
		}
	}
	if len(m.Files) == 0 {
		return m, false
	}
	tuned.Result = resultOf(stages)
	if base, err := view.Model(j.Model); err == nil {
		m.Architecture, m.Parameters, m.License = base.Architecture, base.Parameters, base.License
	}
	return m, true
}

// TunedFiles returns the artifacts with the tuned model of a job, as its training stage made them. If there
// are none, the error continues a sentence that begins with the field that names the job.
func TunedFiles(view state.View, job string) (files []api.Artifact, err error) {
	stages, err := view.Stages(job)
	if err != nil {
		return nil, err
	}
	for _, st := range stages {
		if st.Kind != api.KindTraining || !st.State.Done() {
			continue
		}
		for _, a := range st.Artifacts {
			if strings.HasPrefix(a.Name, "adapter/") || strings.HasPrefix(a.Name, "full/") {
				files = append(files, a)
			}
		}
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("is job %s, which has not tuned a model", job)
	}
	return files, nil
}
