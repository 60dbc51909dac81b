package state

import (
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// PutWorkspace creates a workspace or changes its quota. Creating one that exists is a conflict.
type PutWorkspace struct {
	Name   string    `json:"name"`
	Quota  api.Quota `json:"quota,omitzero"`
	Create bool      `json:"create,omitempty"`
	At     time.Time `json:"at"`
}

func init() { register[PutWorkspace](protocol{version: 1, since: 1}) }

func (PutWorkspace) Kind() string { return "put_workspace" }

func (c PutWorkspace) object() string { return "workspace/" + c.Name }

func (c PutWorkspace) within(v View) error { return v.hasWorkspace(c.Name) }

func (c PutWorkspace) apply(m *mutation) (Result, error) {
	if err := checkID("name", c.Name); err != nil {
		return Result{}, err
	}
	w, err := m.view().Workspace(c.Name)
	switch {
	case err == nil && c.Create:
		return Result{}, conflict("there is already a workspace %q", c.Name)
	case err != nil && !c.Create:
		return Result{}, err
	case err != nil:
		w = api.Workspace{Name: c.Name, Members: []api.Member{}}
	}
	w.Quota = c.Quota
	m.putWorkspace(w, c.At)
	return Result{Created: c.Create}, nil
}
