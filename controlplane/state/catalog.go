package state

import (
	"slices"

	"github.com/tunemesh/tunemesh/api"
)

// Datasets returns the datasets, newest first.
func (v View) Datasets() []api.Dataset {
	list := tableDatasets.list(v)
	slices.SortStableFunc(list, func(a, b api.Dataset) int { return b.CreatedAt.Compare(a.CreatedAt) })
	return list
}

// Dataset returns a dataset.
func (v View) Dataset(id string) (api.Dataset, error) { return tableDatasets.find(v, id) }

// Models returns the base models by name.
func (v View) Models() []api.Model { return tableModels.list(v) }

// Model returns a base model.
func (v View) Model(name string) (api.Model, error) { return tableModels.find(v, name) }

// Base returns the files of the base model that a job was submitted with, even if the
// model has been replaced since. It returns none if the job has no model.
func (v View) Base(jobID string) ([]api.Artifact, error) {
	txn := v.begin()
	r := tableJobs.get(txn, jobID)
	if r == nil {
		return nil, notFound("there is no job %q", jobID)
	}
	if r.Base != nil || r.Model == "" {
		return r.Base, nil
	}
	m := tableModels.get(txn, r.Model)
	if m == nil {
		return nil, notFound("there is no model %q", r.Model)
	}
	return m.Files, nil
}

// OwnFiles returns the files of a base model that no other model and no unfinished job needs.
func (v View) OwnFiles(name string) []api.Artifact {
	txn := v.begin()
	needed := map[string]bool{}
	var own []api.Artifact
	for m := range tableModels.each(txn) {
		if m.Name == name {
			own = m.Files
			continue
		}
		for _, f := range m.Files {
			needed[f.Key] = true
		}
	}
	for j := range tableJobs.each(txn) {
		for _, f := range j.Base {
			needed[f.Key] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(own), func(f api.Artifact) bool { return needed[f.Key] })
}

// BaseFiles returns all base model files in use: those of the current models, and those
// of replaced models that unfinished jobs still need.
func (v View) BaseFiles() []api.Artifact {
	txn := v.begin()
	var out []api.Artifact
	for m := range tableModels.each(txn) {
		out = append(out, m.Files...)
	}
	for j := range tableJobs.each(txn) {
		if j.State != api.JobSucceeded {
			out = append(out, j.Base...)
		}
	}
	return out
}
