package state

import (
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// DeleteModel deletes a base model. Files that another model or job needs stay.
type DeleteModel struct {
	Name string `json:"name"`
	Dependents
	By string    `json:"by,omitempty"`
	At time.Time `json:"at"`
}

func init() { register[DeleteModel](protocol{version: 1, since: 1}) }

func (DeleteModel) Kind() string { return "delete_model" }

func (c DeleteModel) object() string { return "model/" + c.Name }

func (c DeleteModel) within(v View) error { return c.withinAll(v, api.DeletionModel, c.Name) }

func (c DeleteModel) apply(m *mutation) (Result, error) {
	mod := tableModels.get(m, c.Name)
	if mod == nil {
		if m.deletion(api.DeletionModel, c.Name) != nil {
			return Result{}, nil
		}
		return Result{}, notFound("there is no model %q", c.Name)
	}
	if mod.Bundled {
		return Result{}, conflict("model %q is part of Tunemesh and cannot be deleted", c.Name)
	}
	with, err := m.dependents(api.DeletionModel, mod.Name, c.Dependents)
	if err != nil {
		return Result{}, err
	}
	m.removeJobs(with, c.By, c.At)
	tableModels.remove(m, mod)
	m.deleted(api.DeletionModel, mod.Name, mod.Workspace, c.By, c.At, m.unneeded(mod.Files))
	m.noteJobs(api.DeletionModel, mod.Name, with)
	return Result{Created: true}, nil
}
