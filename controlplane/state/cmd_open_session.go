package state

import (
	"crypto/sha256"
	"encoding/hex"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// OpenSession records the session of a browser or a program. If it was opened with a sign-in code, the
// code stops working.
type OpenSession struct {
	Session api.Token `json:"session"`
	// Code is the id of the sign-in code, or empty.
	Code string `json:"code,omitempty"`
	// Time passes between the check of who may open a session and this command. By is the id of the token
	// or session that allowed it, and Credentials are those that a password was checked against. If they
	// are given, they must still be valid.
	By          string    `json:"by,omitempty"`
	Credentials string    `json:"credentials,omitempty"`
	At          time.Time `json:"at"`
}

func init() { register[OpenSession](protocol{version: 1, since: 1}) }

func (OpenSession) Kind() string { return "open_session" }

func (c OpenSession) object() string { return "session/" + c.Session.ID }

func (OpenSession) within(View) error { return nil }

// audit leaves the name as it is: that of the session is only what the program calls itself.
func (c OpenSession) audit(e *api.AuditEvent) bool {
	e.UserID, e.TokenID = c.Session.UserID, c.Session.Parent
	return true
}

func (c OpenSession) apply(m *mutation) (Result, error) {
	s := c.Session
	if s.Kind != api.TokenSession && s.Kind != api.TokenLogin || s.Parent == "" && s.UserID == "" {
		return Result{}, invalid("session", "is not a session")
	}
	if c.Code != "" {
		code := tableTokens.get(m, c.Code)
		if code == nil || code.Kind != api.TokenCode || code.Expired(c.At) {
			return Result{}, invalid("code", "has expired or was already used: get a new link with `tunemesh open`")
		}
		tableTokens.remove(m, code)
	}
	if c.By != "" && c.By != c.Code && tableTokens.get(m, c.By) == nil {
		return Result{}, conflict("the session or token that approved this login has ended: log in again")
	}
	if s.Parent != "" && tableTokens.get(m, s.Parent) == nil {
		return Result{}, invalid("token", "was revoked")
	}
	if s.UserID != "" && s.Parent == "" {
		u := tableUsers.get(m, s.UserID)
		if u == nil || u.Disabled {
			return Result{}, conflict("this account is disabled")
		}
		if c.Credentials != "" && c.Credentials != Credentials(u.Email, u.Password) {
			return Result{}, conflict("the password or the e-mail address has just changed: sign in again")
		}
		seen := *u
		seen.SignedInAt, seen.Index = c.At, m.index
		tableUsers.put(m, &seen)
	}
	m.forgetSessions(c.At)
	return CreateToken{Token: s}.apply(m)
}

// forgetSessions removes sessions and sign-in codes that have expired.
func (m *mutation) forgetSessions(now time.Time) {
	for _, t := range tableTokens.all(m) {
		if t.Kind != "" && t.Expired(now) {
			tableTokens.remove(m, t)
		}
	}
}

// Credentials identifies an e-mail address together with a password hash, for OpenSession.
func Credentials(email, passwordHash string) string {
	sum := sha256.Sum256([]byte(email + "\x00" + passwordHash))
	return hex.EncodeToString(sum[:])
}
