package audit

import (
	"cmp"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
)

// SetCaller completes an event with who sent the request. People appear with their e-mail address, which
// only admins can change: with a name of their choice, they could look like somebody else.
func SetCaller(e *api.AuditEvent, accounts auth.Accounts, t api.Token) {
	e.UserID, e.Name, e.TokenID = t.UserID, t.Name, t.ID
	if t.UserID != "" {
		u, _ := accounts.User(t.UserID)
		e.Name = cmp.Or(u.Email, t.UserID)
	}
	if t.Kind != "" && t.Parent != "" {
		e.TokenID = t.Parent
	}
}

// Refusal is a request that was refused for lack of a valid token, a password or a permission.
type Refusal struct {
	// Authorization is the request's header, and Object is what its path refers to.
	Authorization, Object string
	// Forbidden is true if the caller lacks a permission, and SigningIn if the request tried to open a session.
	Forbidden, SigningIn bool
}

// Event completes the event of the request, and reports whether it belongs in the log.
func (r Refusal) Event(e api.AuditEvent, tokens auth.Tokens) (api.AuditEvent, bool) {
	if t, err := auth.Identify(tokens, r.Authorization); err == nil && e.TokenID == "" {
		if t.NodeID != "" {
			return e, false // an agent whose credential has expired renews it
		}
		SetCaller(&e, tokens, t)
	}
	if e.TokenID != "" { // others could write into the log what they like
		e.Object = r.Object
	}
	switch {
	case r.Forbidden:
		e.Result = "forbidden"
	case r.SigningIn:
		e.Result = "wrong credentials"
	case r.Authorization == "":
		return e, false // a page that is not signed in, or a program that forgot its token
	case e.TokenID != "":
		e.Result = "expired token"
	default:
		e.Result = "wrong token"
	}
	return e, true
}
