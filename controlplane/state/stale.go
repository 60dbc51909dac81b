package state

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/tunemesh/tunemesh/api"
)

// ends reports whether a change of an account ends one of its tokens, sessions, codes or invitations.
func (c ChangeUser) ends(t *api.Token, before, after *userRow) bool {
	switch {
	case c.handsOver(before):
		return true
	case t.Kind == "", t.ID == c.KeepSession:
		return false
	case c.Password != nil, after.Disabled, c.readdresses(before), c.EndStale && c.Code != "":
		return true
	case t.Kind == api.TokenInvite:
		return c.Code != "" || c.EndStale && (c.Invitation != nil || c.Identity != nil || before.Admin != after.Admin)
	}
	return false
}

// readdresses reports whether an admin gives the account another e-mail address.
func (c ChangeUser) readdresses(u *userRow) bool {
	return c.EndStale && c.Code == "" && c.Email != nil && !strings.EqualFold(*c.Email, u.Email)
}

// handsOver reports whether the owner of a corrected address accepts an invitation. Whoever had the
// account until now may be somebody else, and keeps no way into it.
func (c ChangeUser) handsOver(u *userRow) bool { return c.Code != "" && u.Readdressed }

// revokeOf revokes those tokens of a user that match.
func (m *mutation) revokeOf(userID string, match func(*api.Token) bool) {
	m.revokeAmong(tokensByUser.all(m, userID), match)
}

// revokeIssuedBy revokes what depends on a user being an admin.
func (m *mutation) revokeIssuedBy(userID string) {
	m.revokeAmong(tableTokens.all(m), func(t *api.Token) bool { return t.IssuedBy == userID })
}

func (m *mutation) revokeAmong(tokens []*api.Token, match func(*api.Token) bool) {
	for _, t := range tokens {
		if match(t) {
			m.revoke(t)
		}
	}
}

func isEnabledAdmin(u *userRow) bool { return u != nil && u.Admin && !u.Disabled }

// dropLinks removes invitations and sign-in codes. They work once, and a backup does not know whether they
// were used since.
func (m *mutation) dropLinks() {
	for _, t := range tableTokens.all(m) {
		if t.Kind == api.TokenInvite || t.Kind == api.TokenCode {
			tableTokens.remove(m, t)
		}
	}
}

// Credentials identifies an e-mail address together with a password hash, for OpenSession.
func Credentials(email, passwordHash string) string {
	sum := sha256.Sum256([]byte(email + "\x00" + passwordHash))
	return hex.EncodeToString(sum[:])
}

// TokensEndingWith returns the id of a token, and those of all that were made with it, also indirectly.
func (v View) TokensEndingWith(id string) map[string]bool {
	txn, found := v.begin(), map[string]bool{}
	for next := []string{id}; len(next) > 0; next = next[1:] {
		found[next[0]] = true
		for child := range tokensByParent.each(txn, next[0]) {
			if !found[child.ID] {
				next = append(next, child.ID)
			}
		}
	}
	return found
}
