package state

import (
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/human"
)

// DeleteWorkspace deletes an empty workspace, and revokes the tokens that are limited to it.
type DeleteWorkspace struct {
	Name string `json:"name"`
}

func init() { register[DeleteWorkspace](protocol{version: 1, since: 1}) }

func (DeleteWorkspace) Kind() string { return "delete_workspace" }

func (c DeleteWorkspace) object() string { return "workspace/" + c.Name }

func (c DeleteWorkspace) within(v View) error { return v.hasWorkspace(c.Name) }

func (c DeleteWorkspace) apply(m *mutation) (Result, error) {
	w, err := m.view().Workspace(c.Name)
	if err != nil {
		return Result{}, err
	}
	if c.Name == api.DefaultWorkspace {
		return Result{}, conflict("the workspace %s cannot be deleted", c.Name)
	}
	if content := m.view().In(c.Name).contents(); content != "" {
		return Result{}, conflict("workspace %q is not empty: it has %s", c.Name, content)
	}
	for _, n := range tableNodes.all(m) {
		if slices.Contains(n.Workspaces, c.Name) {
			return Result{}, conflict("node %s is limited to workspace %q: change that first", n.Name, c.Name)
		}
	}
	m.revokeAmong(tableTokens.all(m), func(t *api.Token) bool { return t.Workspace == c.Name })
	tableGPUTime.removeAll(m, c.Name)
	tableWorkspaces.remove(m, &w)
	return Result{}, nil
}

// contents names what belongs to the only workspace of a view, or returns "" if it is empty.
func (v View) contents() string {
	var parts []string
	count := func(n int, what string) {
		if n > 0 {
			parts = append(parts, human.Plural(n, what))
		}
	}
	c := v.Content()
	count(c.Jobs, "job")
	count(c.Datasets, "dataset")
	count(c.Models, "model")
	return strings.Join(parts, ", ")
}
