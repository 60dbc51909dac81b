package accounts_test

import (
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/accounts"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Anna manages the workspace vision, and can only read in the default one.
var annasRoles = []api.Membership{{Workspace: "vision", Role: api.MemberAdmin}, {Workspace: api.DefaultWorkspace, Role: api.MemberViewer}}

func TestAViewHasOnlyTheWorkspacesOfItsCaller(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	anna, admin := m.account(api.UserRequest{Email: annas, Memberships: annasRoles}), m.account(api.UserRequest{Email: bens, Admin: true})
	gone := m.account(api.UserRequest{Email: "carl@example.org"})
	must(m.ChangeUser(t.Context(), m.root, gone.UserID, api.UserChange{Disabled: new(true)}))
	token := func(by api.Token, role api.Role, workspace string) api.Token {
		return m.caller(m.token(by, api.TokenRequest{Role: role, Workspace: workspace}))
	}
	secret, limited := auth.NewToken("limited", api.RoleAdmin, m.now) // the API makes no such token
	limited.UserID, limited.Workspace = admin.UserID, "vision"
	m.apply(state.CreateToken{Token: limited})
	const both = "default vision"
	for name, c := range map[string]struct {
		caller api.Token
		want   [3]string // the workspaces to read, to change and to manage
	}{
		"nobody":                            {api.Token{}, [3]string{}},
		"a disabled user":                   {gone, [3]string{}},
		"an admin":                          {admin, [3]string{both, both, both}},
		"an admin's token to read":          {token(admin, api.RoleViewer, ""), [3]string{both}},
		"an admin's token for a workspace":  {token(admin, api.RoleUser, "vision"), [3]string{"vision", "vision"}},
		"a limited token of the role admin": {m.caller(secret), [3]string{"vision", "vision"}},
		"a member":                          {anna, [3]string{both, "vision", "vision"}},
		"a member's token":                  {token(anna, api.RoleUser, ""), [3]string{both, "vision"}},
		"a token that a limited one made":   {token(token(anna, api.RoleUser, "vision"), api.RoleViewer, ""), [3]string{"vision"}},
		"a program":                         {token(m.root, api.RoleUser, ""), [3]string{"default", "default"}},
	} {
		var got [3]string
		for i, need := range []api.Role{api.RoleViewer, api.RoleUser, api.RoleAdmin} {
			for _, w := range m.View(c.caller, need).Workspaces() {
				got[i] = strings.TrimSpace(got[i] + " " + w.Name)
			}
		}
		if got != c.want {
			t.Errorf("%s has %q, want %q", name, got, c.want)
		}
	}
}

func TestOnlyAdminsOfAWorkspaceChooseItsMembers(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	anna, ben := m.account(api.UserRequest{Email: annas, Memberships: annasRoles}), m.account(api.UserRequest{Email: bens})
	admin := m.account(api.UserRequest{Email: "root@example.org", Admin: true})
	limited := m.caller(m.token(admin, api.TokenRequest{Role: api.RoleUser, Workspace: "vision"}))
	for _, c := range []struct {
		name, member string
		by           api.Token
		role         api.MemberRole
		want         string
	}{
		{"an outsider", bens, ben, api.MemberAdmin, "404"},
		{"an admin's token for the workspace", bens, limited, api.MemberViewer, "403"},
		{"an unknown address", "nobody@example.org", anna, api.MemberViewer, "404"},
		{"its admin", bens, anna, api.MemberEditor, "ok"},
		{"an editor", bens, ben, api.MemberAdmin, "403"},
		{"its admin leaves", anna.UserID, anna, "", "ok"},
		{"its former admin", bens, anna, "", "404"},
		{"an admin of the mesh", bens, admin, "", "ok"},
	} {
		m.want(c.name, second(m.SetMember(t.Context(), c.by, "vision", c.member, c.role)), c.want)
	}
	if left := must(m.Workspace(admin, "vision")).Members; len(left) != 0 {
		t.Errorf("members at the end: %+v", left)
	}
}

// Names are free to choose, so a user with the name of a colleague must not get their things.
func TestANameDoesNotMakeAnOwner(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	namesakes := []api.Token{
		m.account(api.UserRequest{Email: annas, Name: "Sam"}), m.account(api.UserRequest{Email: bens, Name: "Sam"}),
		m.caller(m.token(m.root, api.TokenRequest{Role: api.RoleUser, Name: "Sam"})),
	}
	for _, owner := range namesakes {
		for _, caller := range append(namesakes, m.root) {
			if got := m.Controls(caller, "", accounts.Owner(owner)); got != (caller.ID == owner.ID || caller.ID == m.root.ID) {
				t.Errorf("%+v controls what %+v has created: %v", accounts.Owner(caller), accounts.Owner(owner), got)
			}
		}
	}
}
