package accounts_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/accounts"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

func TestWhoMayCreateWhichToken(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	anna := m.account(api.UserRequest{Email: annas})
	program := m.caller(m.token(m.root, api.TokenRequest{Role: api.RoleUser}))
	reader := m.caller(m.token(anna, api.TokenRequest{Role: api.RoleViewer}))
	for _, c := range []struct {
		by   api.Token
		r    api.TokenRequest
		want string
	}{
		{m.root, api.TokenRequest{Role: api.RoleServer, MaxUses: 2}, "ok"},
		{m.root, api.TokenRequest{Role: auth.Peer}, "role"},
		{m.root, api.TokenRequest{Role: api.RoleUser, MaxUses: 2}, "max_uses"},
		{m.root, api.TokenRequest{Role: api.RoleAdmin, Workspace: "vision"}, "workspace"},
		{m.root, api.TokenRequest{Role: api.RoleUser, Workspace: "vision"}, "ok"},
		{m.root, api.TokenRequest{Role: api.RoleUser, TTL: "-1h"}, "ttl"},
		{anna, api.TokenRequest{Role: api.RoleUser}, "ok"},
		{anna, api.TokenRequest{Role: api.RoleAdmin}, "403"},
		{anna, api.TokenRequest{Role: api.RoleNode}, "403"},
		{anna, api.TokenRequest{Role: api.RoleUser, Program: true}, "403"},
		{anna, api.TokenRequest{Role: api.RoleUser, Unlimited: true}, "403"},
		{anna, api.TokenRequest{Role: api.RoleUser, Workspace: "vision"}, "workspace"},
		{reader, api.TokenRequest{Role: api.RoleUser}, "403"},
		{program, api.TokenRequest{Role: api.RoleViewer}, "403"},
	} {
		reply, _, err := m.CreateToken(t.Context(), c.by, accounts.Key{}, c.r)
		m.want(fmt.Sprintf("%s requests %+v", c.by.Name, c.r), err, c.want)
		if err == nil && (reply.Info.UserID != c.by.UserID || reply.Info.Hash != nil) {
			t.Errorf("%s gets %+v", c.by.Name, reply.Info)
		}
	}
}

func TestTheOnlyAdminTokenCanBeReplaced(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	next, other := m.token(m.root, api.TokenRequest{Role: api.RoleAdmin}), m.token(m.root, api.TokenRequest{Role: api.RoleAdmin})
	m.want("the last admin token revokes itself and all that it made", m.RevokeToken(t.Context(), m.root, m.root.ID), "409")
	m.want("its successor revokes it", m.RevokeToken(t.Context(), m.caller(next), m.root.ID), "ok")
	if m.Active(m.root) || m.works(other) || !m.works(next) {
		t.Errorf("old: %v, other: %v, next: %v", m.Active(m.root), m.works(other), m.works(next))
	}
}

func TestARepeatedRequestForATokenGetsTheSameToken(t *testing.T) {
	t.Parallel()
	for _, ring := range []bool{false, true} { // tunemesh dev has no keyring
		m := newMesh(t)
		if ring {
			m.apply(state.SetKeyring{Keyring: state.Keyring{CAKey: []byte("k"), GossipKey: []byte("g"), PeerSecret: "p"}})
		}
		admin, colleague := m.token(m.root, api.TokenRequest{Role: api.RoleAdmin}), m.token(m.root, api.TokenRequest{Role: api.RoleAdmin})
		create := func(bearer, key string, r api.TokenRequest) (api.TokenReply, bool, error) {
			m.now = m.now.Add(time.Second)
			return m.CreateToken(t.Context(), m.caller(bearer), accounts.Key{Text: key, Bearer: bearer}, r)
		}
		request := api.TokenRequest{Role: api.RoleUser, Name: "anna", TTL: "24h"}
		first, _, _ := create(admin, "k1", request)
		again, created, err := create(admin, "k1", request)
		if err != nil || created || again.Token != first.Token || !again.Info.CreatedAt.Equal(first.Info.CreatedAt) || !m.works(first.Token) {
			t.Errorf("ring %v: first %+v, again %+v, %v", ring, first.Info, again.Info, err)
		}
		for what, other := range map[string]api.TokenRequest{
			"role":      {Role: api.RoleViewer, Name: "anna", TTL: "24h"},
			"name":      {Role: api.RoleUser, Name: "bert", TTL: "24h"},
			"ttl":       {Role: api.RoleUser, Name: "anna", TTL: "25h"},
			"end":       {Role: api.RoleUser, Name: "anna"},
			"workspace": {Role: api.RoleUser, Name: "anna", TTL: "24h", Workspace: "vision"},
		} {
			_, _, err := create(admin, "k1", other)
			m.want("the same key with another "+what, err, "422")
		}
		if n := len(m.Tokens(m.root)); n != 4 {
			t.Errorf("there are %d tokens, want those of three admins and one more", n)
		}
		m.want("revoke", m.RevokeToken(t.Context(), m.root, first.Info.ID), "ok")
		for what, by := range map[string][2]string{"another caller": {colleague, "k1"}, "another key": {admin, "k2"}, "revoked": {admin, "k1"}} {
			if other, created, err := create(by[0], by[1], request); !created || !m.works(other.Token) || m.works(first.Token) {
				t.Errorf("%s: created %v, %v; the revoked token works: %v", what, created, err, m.works(first.Token))
			}
		}
	}
}

func TestWhoSharesARateLimit(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	anna, ben := m.account(api.UserRequest{Email: annas}), m.account(api.UserRequest{Email: bens, Admin: true})
	m.account(api.UserRequest{Email: "root@example.org", Admin: true})
	former := m.token(ben, api.TokenRequest{Role: api.RoleUser, Unlimited: true})
	must(m.ChangeUser(t.Context(), m.root, bens, api.UserChange{Admin: new(false)}))
	program := m.token(m.root, api.TokenRequest{Role: api.RoleUser})
	unlimited := m.token(m.root, api.TokenRequest{Role: api.RoleAdmin, Unlimited: true})
	node, expired := m.token(m.root, api.TokenRequest{Role: api.RoleNode, TTL: "1s"}),
		m.token(ben, api.TokenRequest{Role: api.RoleUser, TTL: "1s"})
	m.now = m.now.Add(time.Minute)
	session := func(token string) api.Token { return m.caller(m.signIn(api.SignIn{Token: token})) }
	for name, c := range map[string]struct {
		first, second api.Token
		want          string
	}{
		"a user and their token":         {anna, m.caller(m.token(anna, api.TokenRequest{Role: api.RoleUser})), "429"},
		"two users":                      {anna, ben, "ok"},
		"two sessions of a token":        {session(program), session(program), "429"},
		"a program and its maker":        {m.root, m.caller(program), "ok"},
		"sessions of an unlimited token": {session(unlimited), session(unlimited), "ok"},
		"a former admin's unlimited one": {m.caller(former), m.caller(former), "429"},
		"no token and an expired one":    {api.Token{}, m.caller(expired), "429"},
		"a node's expired token":         {m.caller(node), m.caller(node), "ok"},
	} {
		once := []auth.Rate{{Name: name, PerMinute: 1}}
		m.want(name, second(m.Count(c.first, stranger, once)), "ok")
		m.want(name, second(m.Count(c.second, stranger, once)), c.want)
	}
}
