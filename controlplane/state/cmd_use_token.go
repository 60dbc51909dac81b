package state

import (
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// UseToken counts one use of a join token by a server. Repeated uses by the same server
// count once. The token must not have expired at At.
type UseToken struct {
	ID string    `json:"id"`
	By string    `json:"by"`
	At time.Time `json:"at"`
}

func init() { register[UseToken](protocol{version: 1, since: 1}) }

func (UseToken) Kind() string { return "use_token" }

func (c UseToken) object() string { return "server/" + c.By }

func (UseToken) within(View) error { return nil }

func (c UseToken) apply(m *mutation) (Result, error) {
	t, err := usableToken(m, c.ID, c.By, c.At)
	if err != nil {
		return Result{}, err
	}
	m.use(t, c.By)
	return Result{}, nil
}

// usableToken returns a join token if by may use it at this time.
func usableToken(m *mutation, id, by string, at time.Time) (*api.Token, error) {
	t := tableTokens.get(m, id)
	switch {
	case t == nil || t.NodeID != "":
		return nil, invalid("token", "is not a valid join token: it may have been revoked")
	case t.Expired(at):
		return nil, invalid("token", "expired at %s: create a new one with `tunemesh token create`", t.ExpiresAt.UTC().Format(time.RFC3339))
	case t.MaxUses > 0 && len(t.UsedBy) >= t.MaxUses && !slices.Contains(t.UsedBy, by):
		return nil, invalid("token", "was already used %d times, its maximum: create a new one with `tunemesh token create`", t.MaxUses)
	}
	return t, nil
}

// use counts a use of a token that has a maximum.
func (m *mutation) use(t *api.Token, by string) {
	if t.MaxUses == 0 || slices.Contains(t.UsedBy, by) {
		return
	}
	used := *t
	used.UsedBy = append(slices.Clone(t.UsedBy), by)
	used.Index = m.index
	tableTokens.put(m, &used)
}
