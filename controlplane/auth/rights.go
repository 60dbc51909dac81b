package auth

import (
	"fmt"

	"github.com/tunemesh/tunemesh/api"
)

// Accounts finds users and their workspaces.
type Accounts interface {
	User(id string) (api.User, error)
	Memberships(userID string) []api.Membership
}

// EffectiveRole returns the role that a token has at this moment: its own, but never more than its
// user may do. What a user may do in one workspace is up to their membership there.
func EffectiveRole(accounts Accounts, t api.Token) (api.Role, error) {
	if t.UserID == "" {
		return t.Role, nil
	}
	user, err := accounts.User(t.UserID)
	if err != nil {
		return "", fmt.Errorf("%w: its user was deleted", ErrBadToken)
	}
	if user.Disabled {
		return "", fmt.Errorf("%w: the account of %s is disabled", ErrBadToken, user.Email)
	}
	most := api.RoleViewer
	switch {
	case user.Admin && t.Workspace == "":
		most = api.RoleAdmin
	case user.Admin:
		most = api.RoleUser
	default:
		for _, m := range accounts.Memberships(user.ID) {
			if (t.Workspace == "" || t.Workspace == m.Workspace) && m.Role != api.MemberViewer {
				most = api.RoleUser
			}
		}
	}
	if t.Role.Allows(most) {
		return most, nil
	}
	return t.Role, nil
}

// GrantedRole returns the role that a caller's token was created with: the most that it can ever have.
// The role in the caller is its EffectiveRole.
func GrantedRole(tokens Tokens, caller api.Token) api.Role {
	if t, err := tokens.Token(caller.ID); err == nil {
		return t.Role
	}
	return caller.Role
}

// Origin returns what a session or a sign-in code goes back to: an API token, or the session of somebody
// who has signed in. The origin of these is the token itself.
func Origin(tokens Tokens, t api.Token) api.Token {
	for t.Kind != "" && t.Parent != "" {
		parent, err := tokens.Token(t.Parent)
		if err != nil { // it was revoked a moment ago
			return api.Token{ID: t.Parent}
		}
		t = parent
	}
	return t
}
