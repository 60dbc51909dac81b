package rest_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

func TestNoTokenOutlivesTheTokenThatMadeIt(t *testing.T) {
	m := newMesh(t)
	root := m.tokens[api.RoleAdmin]
	m.account(t, api.UserRequest{Email: bens, Admin: true})
	_, anna := m.account(t, api.UserRequest{Email: annas, Admin: true})
	lasting := m.tokenBy(t, anna.Token, api.TokenRequest{Role: api.RoleAdmin, Program: true})
	revoke := func(maker api.TokenReply) { m.must(t, "DELETE", "/api/v1/tokens/"+maker.Info.ID, root, nil, nil) }
	demote := func(api.TokenReply) {
		m.must(t, "PATCH", "/api/v1/users/"+annas, root, map[string]bool{"admin": false}, nil)
	}
	for _, c := range []struct {
		name    string
		program bool
		end     func(api.TokenReply)
	}{{"an admin's token", false, revoke}, {"a program's token", true, revoke}, {"the token of a former admin", false, demote}} {
		maker := m.tokenBy(t, anna.Token, api.TokenRequest{Role: api.RoleAdmin, Program: c.program, TTL: "1h"})
		var made []api.TokenReply
		for _, role := range []api.Role{api.RoleAdmin, api.RoleUser, api.RoleMetrics, api.RoleNode, api.RoleServer} {
			made = append(made, m.tokenBy(t, maker.Token, api.TokenRequest{Role: role, Program: true, TTL: "never"}))
		}
		made = append(made, m.tokenBy(t, made[0].Token, api.TokenRequest{Role: api.RoleViewer}))
		c.end(maker)
		for _, token := range made {
			if m.works(t, token.Token) || !token.Info.ExpiresAt.Equal(maker.Info.ExpiresAt) {
				t.Errorf("a token of the role %s outlives %s; it expires at %s", token.Info.Role, c.name, token.Info.ExpiresAt)
			}
		}
	}
	if m.must(t, "DELETE", "/api/v1/users/"+annas, root, nil, nil); !m.works(t, lasting.Token) {
		t.Error("a program's token ends with the account of the admin who was logged in")
	}
}

func TestNoSessionOutlivesATokenThatAnotherOneMade(t *testing.T) {
	m := newMesh(t)
	_, anna := m.account(t, api.UserRequest{Email: annas})
	second := m.tokenBy(t, m.tokenBy(t, anna.Token, api.TokenRequest{Role: api.RoleUser}).Token, api.TokenRequest{Role: api.RoleUser})
	b := &browser{m: m, origin: m.url}
	b.do(t, "POST", "/api/v1/auth/session", `{"token":"`+second.Token+`"}`, nil)
	if m.must(t, "DELETE", "/api/v1/tokens/"+second.Info.ID, anna.Token, nil, nil); m.works(t, b.cookie.Value) {
		t.Error("the session still works")
	}
}

func TestATokenLacksTheOtherRightsOfItsUser(t *testing.T) {
	m := newMesh(t)
	m.apply(t, state.PutWorkspace{Name: "vision", Create: true, At: time.Now()})
	_, anna := m.account(t, api.UserRequest{Email: annas, Memberships: []api.Membership{
		{Workspace: "vision", Role: api.MemberAdmin}, {Workspace: api.DefaultWorkspace, Role: api.MemberViewer},
	}})
	m.account(t, api.UserRequest{Email: bens})
	inBrowser := func(token string) string {
		var link api.SignInCode
		m.must(t, "POST", "/api/v1/auth/codes", token, nil, &link)
		b := &browser{m: m, origin: m.url}
		b.do(t, "POST", "/api/v1/auth/session", `{"code":"`+link.Code+`"}`, nil)
		return b.cookie.Value
	}
	approved := func(token string) string {
		var code api.DeviceCode
		var in api.Login
		m.must(t, "POST", "/api/v1/auth/device", "", api.DeviceRequest{}, &code)
		m.must(t, "POST", "/api/v1/auth/device/"+code.UserCode, token, api.DeviceDecision{Approve: true}, nil)
		m.must(t, "POST", "/api/v1/auth/device/login", "", api.DeviceWait{DeviceCode: code.DeviceCode}, &in)
		return in.Token
	}
	script := m.tokenBy(t, anna.Token, api.TokenRequest{Role: api.RoleUser})
	for want, callers := range map[int][]string{
		http.StatusForbidden: {script.Token, inBrowser(script.Token), approved(script.Token)},
		http.StatusOK:        {anna.Token, inBrowser(anna.Token), approved(inBrowser(anna.Token))},
	} {
		for i, caller := range callers {
			if status := m.status(t, "PUT", "/api/v1/workspaces/vision/members/"+bens, caller, `{"role":"admin"}`); status != want {
				t.Errorf("caller %d makes Ben an admin of the workspace: %d, want %d", i, status, want)
			}
		}
	}

	reader := m.tokenBy(t, anna.Token, api.TokenRequest{Role: api.RoleViewer, Workspace: "vision"})
	child := m.tokenBy(t, reader.Token, api.TokenRequest{Role: api.RoleViewer})
	var all, few api.Profile
	m.must(t, "GET", "/api/v1/profile", anna.Token, nil, &all)
	if m.must(t, "GET", "/api/v1/profile", reader.Token, nil, &few); len(few.Sessions) != 0 || len(few.Memberships) != 1 {
		t.Errorf("a token for one workspace sees %d sessions and the memberships %v", len(few.Sessions), few.Memberships)
	}
	var list struct{ Items []api.Token }
	if m.must(t, "GET", "/api/v1/tokens", reader.Token, nil, &list); len(list.Items) != 2 {
		t.Errorf("a token sees %d tokens, want itself and the one that it made", len(list.Items))
	}
	for _, id := range []string{script.Info.ID, all.SessionID} {
		if status := m.status(t, "DELETE", "/api/v1/tokens/"+id, reader.Token, ""); status != http.StatusNotFound {
			t.Errorf("a token to read revokes another token or a session of its user: %d", status)
		}
	}
	m.must(t, "DELETE", "/api/v1/tokens/"+child.Info.ID, reader.Token, nil, nil)
}
