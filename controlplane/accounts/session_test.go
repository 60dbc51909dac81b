package accounts_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/accounts"
)

func TestWaysToSignIn(t *testing.T) {
	t.Parallel()
	m, ctx := newMesh(t), t.Context()
	anna := m.account(api.UserRequest{Email: annas})
	m.account(api.UserRequest{Email: bens})
	must(m.ChangeUser(ctx, m.root, bens, api.UserChange{Disabled: new(true)}))
	token := m.token(anna, api.TokenRequest{Role: api.RoleUser})
	code := must(m.CreateSignInCode(ctx, anna)).Code
	login := must(m.Login(ctx, stranger, api.LoginRequest{Email: annas, Password: password}))
	for _, c := range []struct {
		name string
		with api.SignIn
		want string
	}{
		{"nothing", api.SignIn{}, "email"},
		{"two ways", api.SignIn{Token: token, Password: password}, "email"},
		{"a password", api.SignIn{Email: annas, Password: password}, "ok"},
		{"a wrong password", api.SignIn{Email: annas, Password: "guess"}, "401"},
		{"an unknown address", api.SignIn{Email: "nobody@example.org", Password: password}, "401"},
		{"a disabled account", api.SignIn{Email: bens, Password: password}, "403"},
		{"a guess at a disabled account", api.SignIn{Email: bens, Password: "guess"}, "401"},
		{"a token", api.SignIn{Token: token}, "ok"},
		{"a node's token", api.SignIn{Token: m.token(m.root, api.TokenRequest{Role: api.RoleNode})}, "401"},
		{"a refresh token", api.SignIn{Token: login.RefreshToken}, "401"},
		{"an invitation", api.SignIn{Token: must(m.Invite(ctx, m.root, annas)).Code}, "401"},
		{"a token as a code", api.SignIn{Code: token}, "401"},
		{"a code as a token", api.SignIn{Token: code}, "401"},
		{"a code", api.SignIn{Code: code}, "ok"},
		{"the same code again", api.SignIn{Code: code}, "401"},
	} {
		b, err := m.SignIn(ctx, stranger, origin, c.with)
		m.want(c.name, err, c.want)
		if known := err == nil && c.with.Token == ""; m.works(b.Secret) != (err == nil) || (b.Marks != "") != known {
			t.Errorf("%s: %+v", c.name, b)
		}
	}
}

func TestEverySecretHasItsLifetime(t *testing.T) {
	t.Parallel()
	m, ctx := newMesh(t), t.Context()
	const day = 24 * time.Hour
	anna := m.account(api.UserRequest{Email: annas})
	login := must(m.Login(ctx, stranger, api.LoginRequest{Email: annas, Password: password}))
	short := m.token(m.root, api.TokenRequest{Role: api.RoleAdmin, TTL: "5m"})
	for name, c := range map[string]struct {
		secret string
		want   time.Duration
	}{
		"a browser":               {m.signIn(api.SignIn{Email: annas, Password: password}), 7 * day},
		"a refresh token":         {login.RefreshToken, 30 * day},
		"an access token":         {login.Token, 10 * time.Minute},
		"a code":                  {must(m.CreateSignInCode(ctx, anna)).Code, 10 * time.Minute},
		"an invitation":           {must(m.Invite(ctx, m.root, annas)).Code, 7 * day},
		"a token to join":         {m.token(m.root, api.TokenRequest{Role: api.RoleNode}), day},
		"a short token's browser": {m.signIn(api.SignIn{Token: short}), 5 * time.Minute},
		"a short token's code":    {must(m.CreateSignInCode(ctx, m.caller(short))).Code, 5 * time.Minute},
		"a short token's invitation": {must(m.CreateUser(ctx, m.caller(short), "", api.UserRequest{Email: bens})).Invitation.Code,
			5 * time.Minute},
		"a short token's endless token": {m.token(m.caller(short), api.TokenRequest{Role: api.RoleUser, TTL: "never"}), 5 * time.Minute},
	} {
		if got := m.caller(c.secret).ExpiresAt.Sub(m.now); got > c.want || got <= c.want-time.Second { // JWTs have whole seconds
			t.Errorf("%s lasts %s, want %s", name, got, c.want)
		}
	}
	m.now = m.now.Add(30*day + time.Second)
	m.want("an expired login is refreshed", second(m.Refresh(ctx, login.RefreshToken)), "401")
}

func TestAccessEndsWithThePasswordAndTheAccount(t *testing.T) {
	t.Parallel()
	m, ctx := newMesh(t), t.Context()
	anna := m.account(api.UserRequest{Email: annas})
	token, elsewhere := m.token(anna, api.TokenRequest{Role: api.RoleUser}), m.signIn(api.SignIn{Email: annas, Password: password})
	change := api.ProfileChange{Password: new("another long password"), CurrentPassword: "wrong password"}
	m.want("without the current password", second(m.ChangeProfile(ctx, anna, stranger, change)), "current_password")
	change.CurrentPassword = password
	m.want("with a token", second(m.ChangeProfile(ctx, m.caller(token), stranger, change)), "403")
	m.want("a new password", second(m.ChangeProfile(ctx, anna, stranger, change)), "ok")
	if !m.Active(anna) || m.works(elsewhere) || !m.works(token) {
		t.Errorf("after a new password: here %v, elsewhere %v, token %v", m.Active(anna), m.works(elsewhere), m.works(token))
	}
	must(m.ChangeUser(ctx, m.root, annas, api.UserChange{Disabled: new(true)}))
	if m.Active(anna) || m.works(token) {
		t.Error("a disabled user has access")
	}
	m.want("a request that began earlier", m.StillAllowed(anna), "401")
}

func TestAccessEndsWhileThePasswordIsChecked(t *testing.T) {
	t.Parallel()
	m, ctx := newMesh(t), t.Context()
	m.account(api.UserRequest{Email: annas})
	m.meanwhile = func() { must(m.ChangeUser(ctx, m.root, annas, api.UserChange{Password: new("another long password")})) }
	if _, err := m.Login(ctx, stranger, api.LoginRequest{Email: annas, Password: password}); err == nil {
		t.Error("the old password opens a session")
	}
}

func TestASessionEndsWithTheTokenThatOpenedIt(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	token := m.token(m.root, api.TokenRequest{Role: api.RoleUser})
	session := m.signIn(api.SignIn{Token: token})
	if m.want("revoke", m.RevokeToken(t.Context(), m.root, m.caller(token).ID), "ok"); m.works(session) {
		t.Error("the session outlives its token")
	}
}

func TestAProgramGetsTheRightsOfWhoeverApprovesIt(t *testing.T) {
	t.Parallel()
	m, ctx := newMesh(t), t.Context()
	anna := m.account(api.UserRequest{Email: annas})
	for name, c := range map[string]struct {
		by   api.Token
		want api.Role // empty if it is refused
	}{
		"a person":        {anna, api.RoleUser},
		"a token to read": {m.caller(m.token(anna, api.TokenRequest{Role: api.RoleViewer})), api.RoleViewer},
		"a refusal":       {anna, ""},
	} {
		code := must(m.StartDevice(ctx, stranger, api.DeviceRequest{}))
		must(m.DecideDevice(c.by, strings.ToLower(code.UserCode), c.want != ""))
		m.want("a second decision", second(m.DecideDevice(m.root, code.UserCode, true)), "409")
		m.want("somebody who saw the code", second(m.FinishDevice(ctx, stranger, api.DeviceWait{DeviceCode: code.UserCode + ".guess"})), "401")
		in, err := m.FinishDevice(ctx, stranger, api.DeviceWait{DeviceCode: code.DeviceCode})
		if c.want == "" {
			m.want(name, err, "403")
		} else if got := m.caller(must(in, err).Token).Role; got != c.want {
			t.Errorf("%s: the program has the role %s, want %s", name, got, c.want)
		}
		m.want("the code again", second(m.FinishDevice(ctx, stranger, api.DeviceWait{DeviceCode: code.DeviceCode})), "401")
	}
}

func TestAProgramWaitsUntilSomebodyDecides(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(t)
		code := must(m.StartDevice(t.Context(), stranger, api.DeviceRequest{}))
		finish := func() api.Login {
			return must(m.FinishDevice(t.Context(), stranger, api.DeviceWait{DeviceCode: code.DeviceCode}))
		}
		if in := finish(); in.Token != "" {
			t.Errorf("without a decision: %+v", in)
		}
		time.AfterFunc(time.Second, func() { must(m.DecideDevice(m.root, code.UserCode, true)) })
		if in := finish(); !m.works(in.Token) {
			t.Errorf("after the approval: %+v", in)
		}
	})
}

func TestStrangersCannotFillTheListOfWaitingPrograms(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	m.account(api.UserRequest{Email: annas})
	known := stranger
	known.Marks = must(m.Login(t.Context(), stranger, api.LoginRequest{Email: annas, Password: password})).Device
	start := func(from accounts.Sender) error { return second(m.StartDevice(t.Context(), from, api.DeviceRequest{})) }
	for range 20 {
		m.want("within the limit", start(stranger), "ok")
	}
	m.want("above the limit", start(stranger), "429")
	m.want("a known device at the same address", start(known), "ok")
	m.now = m.now.Add(10 * time.Minute)
	m.want("after the others have expired", start(stranger), "ok")
}

func TestNewAccountsAreChecked(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	for _, c := range []struct{ email, password, want string }{
		{"anna", password, "email"},
		{"Anna <" + annas + ">", password, "email"},
		{"", password, "email"},
		{annas, "äöüßéèêàç", "password"},
		{annas, "abababababab", "password"},
		{annas, strings.ToUpper(annas), "password"},
		{"anna.karenina@example.org", "anna.karenina", "password"},
		{" " + annas + " ", password, "ok"},
		{annas, password, "409"},
	} {
		_, err := m.CreateUser(t.Context(), m.root, "", api.UserRequest{Email: c.email, Password: c.password})
		m.want(c.email+" with "+c.password, err, c.want)
	}
}
