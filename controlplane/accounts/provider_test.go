package accounts_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/accounts"
	"github.com/tunemesh/tunemesh/controlplane/auth/openid/openidtest"
)

func TestGroupsAtTheProviderDecideOnRights(t *testing.T) {
	t.Parallel()
	m, ctx := newMesh(t), t.Context()
	people := map[string]*openidtest.Person{}
	for _, name := range []string{"anna", "ben", "carl"} {
		people[name] = &openidtest.Person{Name: name, Email: name + "@example.org", Verified: true}
	}
	p := openidtest.Start(t, origin+accounts.SignInPage, people)
	must(m.SetProvider(ctx, p.Settings(
		api.GroupRule{Group: "ops", Admin: true},
		api.GroupRule{Group: "research", Workspace: "vision"},
		api.GroupRule{Group: "staff", Workspace: "vision", Role: api.MemberViewer},
	)))
	// Each sign-in applies the rules again. The same person stays the same user, with their first address.
	for i, c := range []struct {
		person, groups string
		want           api.Role // empty if they are refused
	}{
		{"anna", "ops staff", api.RoleAdmin},
		{"ben", "staff", api.RoleViewer},
		{"carl", "", ""},
		{"ben", "staff research", api.RoleUser},
		{"ben", "ops", api.RoleAdmin},
		{"anna", "", api.RoleViewer},
		{"ben", "", api.RoleAdmin}, // the last admin
	} {
		people[c.person].Groups = strings.Fields(c.groups)
		start := must(m.StartProvider(ctx, origin))
		back := api.ProviderAnswer{Code: p.SignIn(start.URL, c.person).Get("code"), Verifier: start.Verifier}
		b, err := m.SignIn(ctx, stranger, origin, api.SignIn{Provider: &back})
		if c.want == "" {
			m.want(c.person, err, "403")
		} else if b.Role != c.want || b.Name != c.person || b.Email != c.person+"@example.org" {
			t.Errorf("%s in %q: %+v, %v; want the role %s", c.person, c.groups, b.Session, err, c.want)
		}
		people[c.person].Email = fmt.Sprint(i, "@example.org")
	}
}

func TestAProgramLogsInAtTheProvider(t *testing.T) {
	t.Parallel()
	m, ctx := newMesh(t), t.Context()
	p := openidtest.Start(t, origin+accounts.SignInPage, map[string]*openidtest.Person{"anna": {Name: "Anna", Groups: []string{"staff"}}})
	must(m.SetProvider(ctx, p.Settings(api.GroupRule{Group: "staff", Workspace: "default"})))
	code := must(m.StartDevice(ctx, stranger, api.DeviceRequest{Provider: true}))
	p.Approve(code.UserCode, "anna")
	in := must(m.FinishDevice(ctx, stranger, api.DeviceWait{DeviceCode: code.DeviceCode, Client: "tunemesh on laptop"}))
	profile := must(m.Profile(m.caller(in.Token)))
	if !strings.HasPrefix(code.URL, "http") || profile.Name != "Anna" ||
		len(profile.Sessions) != 1 || profile.Sessions[0].Name != "tunemesh on laptop" {
		t.Errorf("approved at %s: %+v", code.URL, profile)
	}
}

func TestAProviderIsCheckedBeforeItIsUsed(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	const issuer = "https://id.example.org"
	for _, c := range []struct {
		p    api.Provider
		want string
	}{
		{api.Provider{Issuer: "http://id.example.org"}, "issuer"},
		{api.Provider{Issuer: "http://localhost.example.org"}, "issuer"},
		{api.Provider{Issuer: "http://[::1]:8080"}, "client_id"},
		{api.Provider{Issuer: issuer, ClientID: "a", Rules: []api.GroupRule{{Group: "ops"}}}, "rules[0]"},
		{api.Provider{Issuer: issuer, ClientID: "a", Rules: []api.GroupRule{{Admin: true}, {Workspace: "audio"}}}, "rules[1].workspace"},
	} {
		m.want(fmt.Sprintf("%+v", c.p), second(m.SetProvider(t.Context(), c.p)), c.want)
	}
}
