package state

import (
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// SetMember adds a user to a workspace, or changes the role. An empty role removes the user.
type SetMember struct {
	Workspace string         `json:"workspace"`
	UserID    string         `json:"user_id"`
	Role      api.MemberRole `json:"role,omitempty"`
	At        time.Time      `json:"at"`
}

func init() { register[SetMember](protocol{version: 1, since: 1}) }

func (SetMember) Kind() string { return "set_member" }

func (c SetMember) object() string { return "workspace/" + c.Workspace }

func (c SetMember) within(v View) error { return v.hasWorkspace(c.Workspace) }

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
