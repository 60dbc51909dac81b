package state

import (
	"slices"

	"github.com/tunemesh/tunemesh/api"
)

// CreateModel records a base model. The same name with the same hash is the same
// model; with another hash it is a conflict unless Replace is set. Jobs that have
// not succeeded keep the files of a replaced model.
type CreateModel struct {
	Model   api.Model `json:"model"`
	Replace bool      `json:"replace,omitempty"`
	// Amend updates the description of a model whose files are the same:
	// architecture, parameters, license, source and whether it is bundled.
	Amend bool `json:"amend,omitempty"`
}

func init() { register[CreateModel](protocol{version: 1, since: 1}) }

func (CreateModel) Kind() string { return "create_model" }

func (c CreateModel) object() string { return "model/" + c.Model.Name }

func (c CreateModel) within(v View) error { return v.hasWorkspace(c.Model.Workspace) }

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
	n.Architecture, n.Parameters = with.Architecture, with.Parameters
	n.License, n.Bundled, n.Source = with.License, with.Bundled, with.Source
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

// pendingOn returns a conflict if files are being removed from the object store that a new model
// needs.
func (m *mutation) pendingOn(mod api.Model) error {
	keys := map[string]bool{}
	for _, f := range mod.Files {
		keys[f.Key] = true
	}
	for _, d := range tableDeletions.all(m) {
		if !d.Pending {
			continue
		}
		same := d.Kind == api.DeletionModel && d.ID == mod.Name
		if same || slices.ContainsFunc(d.Remove, func(f api.Artifact) bool { return keys[f.Key] }) {
			return conflict("files of model %q are being deleted: try again in a moment", mod.Name)
		}
	}
	return nil
}
