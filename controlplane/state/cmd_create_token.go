package state

import (
	"bytes"

	"github.com/tunemesh/tunemesh/api"
)

// CreateToken records a token by its hash. The same id with the same hash is the
// same token.
type CreateToken struct {
	Token api.Token `json:"token"`
}

func init() { register[CreateToken](protocol{version: 1, since: 1}) }

func (CreateToken) Kind() string { return "create_token" }

func (c CreateToken) object() string { return "token/" + c.Token.ID }

func (CreateToken) within(View) error { return nil }

func (c CreateToken) apply(m *mutation) (Result, error) {
	t := c.Token
	if err := checkID("id", t.ID); err != nil {
		return Result{}, err
	}
	if len(t.Hash) == 0 {
		return Result{}, invalid("hash", "is required")
	}
	if t.MaxUses < 0 {
		return Result{}, invalid("max_uses", "is %d, want 0 or more", t.MaxUses)
	}
	if have := tableTokens.get(m, t.ID); have != nil {
		if bytes.Equal(have.Hash, t.Hash) {
			return Result{}, nil
		}
		return Result{}, conflict("token %q already exists", t.ID)
	}
	if other := tokensByHash.get(m, string(t.Hash)); other != nil {
		return Result{}, conflict("token %q already has this secret", other.ID)
	}
	if t.UserID != "" && tableUsers.get(m, t.UserID) == nil {
		return Result{}, notFound("there is no user %q", t.UserID)
	}
	if t.IssuedBy != "" && !isEnabledAdmin(tableUsers.get(m, t.IssuedBy)) {
		return Result{}, conflict("user %q is no longer an admin", t.IssuedBy)
	}
	t.Index = m.index
	tableTokens.put(m, &t)
	return Result{Created: true}, nil
}
