package state

import (
	"slices"

	"github.com/tunemesh/tunemesh/api"
)

func (c CreateModel) apply(m *mutation) (Result, error) {
	mod := c.Model
	if err := checkID("name", mod.Name); err != nil {
		return Result{}, err
	}
	if have := tableModels.get(m, mod.Name); have != nil {
		if have.SHA256 == mod.SHA256 {
			if c.Amend {
				m.amend(*have, mod)
			}
			return Result{}, nil
		}
		if !c.Replace {
			return Result{}, conflict("model %q already exists with other files", mod.Name)
		}
		m.keepBase(*have)
	}
	if err := m.pendingOn(mod); err != nil {
		return Result{}, err
	}
	mod.Index = m.index
	tableModels.put(m, &mod)
	return Result{Created: true}, nil
}

// amend updates the description of a model.
func (m *mutation) amend(have, with api.Model) {
	n := have
	n.Architecture, n.Parameters, n.License, n.Bundled, n.Source = with.Architecture, with.Parameters, with.License, with.Bundled, with.Source
	if !sameJSON(n, have) {
		n.Index = m.index
		tableModels.put(m, &n)
	}
}

// keepBase stores the files of a replaced model in the jobs that may still need them.
// These include failed and cancelled jobs, since they can be resumed.
func (m *mutation) keepBase(old api.Model) {
	for _, j := range tableJobs.all(m) {
		if j.Model == old.Name && j.State != api.JobSucceeded && j.Base == nil {
			n := *j
			n.Base = old.Files
			tableJobs.put(m, &n)
		}
	}
}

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
