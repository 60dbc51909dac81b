package rest_test

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth/openid/openidtest"
)

// withProvider starts a provider and lets the mesh use it.
func withProvider(t *testing.T, m *mesh, people map[string]*openidtest.Person, rules ...api.GroupRule) *openidtest.Provider {
	t.Helper()
	p := openidtest.Start(t, m.url+"/sign-in", people)
	var set api.Provider
	if status := m.ask(t, "PUT", "/api/v1/auth/provider", m.tokens[api.RoleAdmin], p.Settings(rules...), &set); status != 200 ||
		set.ClientSecret != "" || set.ClientID == "" {
		t.Fatalf("set the provider: %d %+v", status, set)
	}
	return p
}

// answer signs somebody in at the provider, and returns what the browser brings back.
func answer(t *testing.T, b *browser, p *openidtest.Provider, person string) string {
	t.Helper()
	var start api.ProviderStart
	if resp := b.do(t, "POST", "/api/v1/auth/provider/start", "", &start); resp.StatusCode != 200 {
		t.Fatalf("start: %s", resp.Status)
	}
	back := p.SignIn(start.URL, person)
	out, err := json.Marshal(api.ProviderAnswer{Code: back.Get("code"), Verifier: start.Verifier})
	if err != nil || back.Get("state") != start.State {
		t.Fatalf("%v, state %q", err, back.Get("state"))
	}
	return string(out)
}

// At many providers people choose their own address.
func TestAnAddressGivesNobodyTheAccountOfSomebodyElse(t *testing.T) {
	m := newMesh(t)
	anna, _ := m.account(t, api.UserRequest{Email: annas, Name: "Anna", Admin: true})
	people := map[string]*openidtest.Person{"mallory": {Name: "Mallory", Email: annas}, "anna": {Name: "Anna", Email: annas, Verified: true}}
	p := withProvider(t, m, people, api.GroupRule{Group: api.EveryGroup, Workspace: "default", Role: api.MemberViewer})
	b, who := &browser{m: m, origin: m.url}, api.Session{}
	if resp := b.do(t, "POST", "/api/v1/auth/session", `{"provider":`+answer(t, b, p, "mallory")+`}`, &who); resp.StatusCode != 201 ||
		who.UserID == anna.ID || who.Email != "" || who.Role != api.RoleViewer {
		t.Errorf("an unverified address: %s %+v", resp.Status, who)
	}
	b = &browser{m: m, origin: m.url}
	if resp := b.do(t, "POST", "/api/v1/auth/session",
		`{"provider":`+answer(t, b, p, "anna")+`}`, nil); resp.StatusCode != http.StatusConflict {
		t.Errorf("a verified address: %s", resp.Status)
	}
	// The owner of the account connects it.
	if resp := b.do(t, "POST", "/api/v1/auth/session", `{"email":"`+annas+`","password":"`+password+`"}`, nil); resp.StatusCode != 201 {
		t.Fatalf("sign in: %s", resp.Status)
	}
	if resp := b.do(t, "POST", "/api/v1/profile/provider", answer(t, b, p, "anna"), nil); resp.StatusCode != 200 {
		t.Fatalf("connect: %s", resp.Status)
	}
	b = &browser{m: m, origin: m.url}
	if resp := b.do(t, "POST", "/api/v1/auth/session", `{"provider":`+answer(t, b, p, "anna")+`}`, &who); resp.StatusCode != 201 ||
		who.UserID != anna.ID {
		t.Errorf("the connected account: %s %+v", resp.Status, who)
	}
}
