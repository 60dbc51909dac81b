package state

import "github.com/tunemesh/tunemesh/api"

// Tokens returns the tokens by id.
func (v View) Tokens() []api.Token { return tableTokens.list(v) }

// Token returns a token.
func (v View) Token(id string) (api.Token, error) { return tableTokens.find(v, id) }

// TokensOf returns the tokens and sessions of a user by id.
func (v View) TokensOf(userID string) []api.Token {
	return tokensByUser.list(v, userID)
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

// revoke removes a token and its sessions for good: a restored snapshot does not bring them back.
func (m *mutation) revoke(t *api.Token) {
	for _, child := range tokensByParent.all(m, t.ID) {
		m.revoke(child)
	}
	tableTokens.remove(m, t)
	tableRevoked.put(m, &revokedRow{ID: t.ID, Index: m.index})
}

func (m *mutation) revokeAmong(tokens []*api.Token, match func(*api.Token) bool) {
	for _, t := range tokens {
		if match(t) {
			m.revoke(t)
		}
	}
}

// revokeOf revokes those tokens of a user that match.
func (m *mutation) revokeOf(userID string, match func(*api.Token) bool) {
	m.revokeAmong(tokensByUser.all(m, userID), match)
}

// revokeIssuedBy revokes what depends on a user being an admin.
func (m *mutation) revokeIssuedBy(userID string) {
	m.revokeAmong(tableTokens.all(m), func(t *api.Token) bool { return t.IssuedBy == userID })
}

func (m *mutation) dropCredentials(nodeID string) {
	for _, old := range tokensByNode.all(m, nodeID) {
		m.revoke(old)
	}
}
