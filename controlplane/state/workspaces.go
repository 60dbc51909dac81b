package state

import (
	"slices"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/human"
)

// PutWorkspace creates a workspace or changes its quota. Creating one that exists is a conflict.
type PutWorkspace struct {
	Name   string    `json:"name"`
	Quota  api.Quota `json:"quota,omitzero"`
	Create bool      `json:"create,omitempty"`
	At     time.Time `json:"at"`
}

// SetMember adds a user to a workspace, or changes the role. An empty role removes the user.
type SetMember struct {
	Workspace string         `json:"workspace"`
	UserID    string         `json:"user_id"`
	Role      api.MemberRole `json:"role,omitempty"`
	At        time.Time      `json:"at"`
}

// DeleteWorkspace deletes an empty workspace, and revokes the tokens that are limited to it.
type DeleteWorkspace struct {
	Name string `json:"name"`
}

// SetNodeWorkspaces limits a node to the jobs of some workspaces. Without any, it runs all jobs.
type SetNodeWorkspaces struct {
	NodeID     string   `json:"node_id"`
	Workspaces []string `json:"workspaces,omitempty"`
}

// Kinds of commands, as recorded in the log.

func (PutWorkspace) Kind() string { return "put_workspace" }

func (SetMember) Kind() string { return "set_member" }

func (DeleteWorkspace) Kind() string { return "delete_workspace" }

func (SetNodeWorkspaces) Kind() string { return "set_node_workspaces" }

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

// putWorkspace stores a changed workspace. The default one has no row until then.
func (m *mutation) putWorkspace(w api.Workspace, at time.Time) {
	if w.CreatedAt.IsZero() {
		w.CreatedAt = at
	}
	w.Index = m.index
	tableWorkspaces.put(m, &w)
}

func (c SetMember) apply(m *mutation) (Result, error) {
	w, err := m.view().Workspace(c.Workspace)
	if err != nil {
		return Result{}, err
	}
	isNew := !slices.ContainsFunc(w.Members, func(member api.Member) bool { return member.UserID == c.UserID })
	if isNew && c.Role == "" {
		return Result{}, notFound("user %q is not a member of workspace %q", c.UserID, c.Workspace)
	}
	if err := checkID("user_id", c.UserID); err != nil {
		return Result{}, err
	}
	w.Members = withRole(w.Members, c.UserID, c.Role)
	m.putWorkspace(w, c.At)
	return Result{Created: isNew}, nil
}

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

// Content counts what belongs to the workspaces of a view.
func (v View) Content() api.WorkspaceContent {
	txn := v.begin()
	out := api.WorkspaceContent{Jobs: len(tableJobs.all(txn)), Datasets: len(tableDatasets.all(txn))}
	for mod := range tableModels.each(txn) {
		if mod.Workspace != "" {
			out.Models++
		}
	}
	return out
}

func (c SetNodeWorkspaces) apply(m *mutation) (Result, error) {
	n, err := tableNodes.find(m, c.NodeID)
	if err != nil {
		return Result{}, err
	}
	for _, w := range c.Workspaces {
		if _, err := m.view().Workspace(w); err != nil {
			return Result{}, invalid("workspaces", "names %q, which does not exist", w)
		}
	}
	if !slices.Equal(n.Workspaces, c.Workspaces) {
		n.Workspaces, n.Index = c.Workspaces, m.index
		tableNodes.put(m, &n)
	}
	return Result{}, nil
}

// mayRun reports whether a node runs jobs of a workspace.
func mayRun(n *api.Node, workspace string) bool {
	return len(n.Workspaces) == 0 || slices.Contains(n.Workspaces, workspace)
}
