package rest_test

import (
	"crypto/ed25519"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"github.com/tunemesh/tunemesh/api"
)

const (
	annas    = "anna@example.org"
	password = "correct horse battery"
)

// ask sends a request with a JSON body and a token, and reads the response into out.
func (m *mesh) ask(t *testing.T, method, path, token string, body, out any) int {
	t.Helper()
	data, err := json.Marshal(body)
	if err != nil {
		t.Fatal(err)
	}
	if body == nil {
		data = nil
	}
	resp := m.send(t, method, path, token, string(data))
	defer resp.Body.Close()
	if out != nil {
		if err := json.NewDecoder(resp.Body).Decode(out); err != nil {
			t.Fatalf("%s %s: %s: %v", method, path, resp.Status, err)
		}
	}
	return resp.StatusCode
}

// account creates an account with a password and logs in.
func (m *mesh) account(t *testing.T, r api.UserRequest) (api.User, api.Login) {
	t.Helper()
	r.Password = password
	var made api.UserReply
	if status := m.ask(t, "POST", "/api/v1/users", m.tokens[api.RoleAdmin], r, &made); status != http.StatusCreated || made.Invitation != nil {
		t.Fatalf("create %s: %d, %+v", r.Email, status, made)
	}
	return made.User, m.login(t, r.Email)
}

func (m *mesh) login(t *testing.T, email string) api.Login {
	t.Helper()
	var in api.Login
	if status := m.ask(t, "POST", "/api/v1/auth/login", "", api.LoginRequest{Email: email, Password: password},
		&in); status != http.StatusCreated || in.Token == "" || in.RefreshToken == "" || in.ExpiresIn < 300 || in.ExpiresIn > 600 {
		t.Fatalf("login of %s: %d %+v", email, status, in)
	}
	return in
}

func TestALoginLastsUntilItIsEnded(t *testing.T) {
	m := newMesh(t)
	_, in := m.account(t, api.UserRequest{Email: annas, Name: "Anna"})
	var who api.Session
	if status := m.ask(t, "GET", "/api/v1/auth/session", in.Token, nil, &who); status != 200 ||
		who.Name != "Anna" || who.Role != api.RoleUser || who.Email != annas {
		t.Errorf("session: %d %+v", status, who)
	}
	if status := m.status(t, "GET", "/api/v1/jobs", in.RefreshToken, ""); status != http.StatusUnauthorized {
		t.Errorf("a refresh token reads jobs: %d", status)
	}
	var next api.Login
	if status := m.ask(t, "POST", "/api/v1/auth/refresh", "", api.Refresh{RefreshToken: in.RefreshToken}, &next); status != 201 ||
		next.Token == "" || next.RefreshToken != "" {
		t.Errorf("refresh: %d %+v", status, next)
	}
	if status := m.status(t, "GET", "/api/v1/jobs", next.Token, ""); status != 200 {
		t.Errorf("the new access token: %d", status)
	}
	if status := m.ask(t, "POST", "/api/v1/auth/logout", "", api.Refresh{RefreshToken: in.RefreshToken}, nil); status != http.StatusNoContent {
		t.Errorf("logout: %d", status)
	}
	for name, token := range map[string]string{"first": in.Token, "second": next.Token} {
		if status := m.status(t, "GET", "/api/v1/jobs", token, ""); status != http.StatusUnauthorized {
			t.Errorf("the %s access token works after the logout: %d", name, status)
		}
	}
}

func TestForgedAccessTokensAreRefused(t *testing.T) {
	m := newMesh(t)
	_, in := m.account(t, api.UserRequest{Email: annas, Admin: true})
	claims := jwt.MapClaims{}
	parsed, _, err := jwt.NewParser().ParseUnverified(in.Token, claims)
	if err != nil || parsed.Method.Alg() != "EdDSA" {
		t.Fatalf("%v, %v", parsed, err)
	}
	var keys struct {
		Keys []struct{ KID, X string }
	}
	m.get(t, "/.well-known/jwks.json", &keys)
	if len(keys.Keys) != 1 || keys.Keys[0].KID != parsed.Header["kid"] {
		t.Errorf("keys %+v, want %v", keys, parsed.Header["kid"])
	}
	forge := func(method jwt.SigningMethod, key any) string {
		f := jwt.NewWithClaims(method, claims)
		f.Header["kid"] = parsed.Header["kid"]
		out, err := f.SignedString(key)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	_, other, _ := ed25519.GenerateKey(nil)
	for name, token := range map[string]string{
		"alg none": forge(jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType), "another key": forge(jwt.SigningMethodEdDSA, other),
		"the public key as a secret": forge(jwt.SigningMethodHS256, []byte(keys.Keys[0].X)),
		"no signature":               in.Token[:strings.LastIndexByte(in.Token, '.')+1],
	} {
		if status := m.status(t, "GET", "/api/v1/jobs", token, ""); status != http.StatusUnauthorized {
			t.Errorf("%s: %d", name, status)
		}
	}
}

func TestATokenNeverExceedsItsUser(t *testing.T) {
	m := newMesh(t)
	_, in := m.account(t, api.UserRequest{Email: annas, Admin: true})
	m.account(t, api.UserRequest{Email: "ben@example.org", Admin: true})
	var key api.TokenReply
	m.ask(t, "POST", "/api/v1/tokens", in.Token, api.TokenRequest{Role: api.RoleAdmin}, &key)
	if status := m.status(t, "GET", "/api/v1/users", key.Token, ""); status != 200 {
		t.Errorf("an admin's token: %d", status)
	}
	no := false
	if status := m.ask(t, "PATCH", "/api/v1/users/"+annas, m.tokens[api.RoleAdmin], api.UserChange{Admin: &no}, nil); status != 200 {
		t.Fatalf("demote: %d", status)
	}
	for name, token := range map[string]string{"token": key.Token, "session": in.Token} {
		if status := m.status(t, "GET", "/api/v1/users", token, ""); status != http.StatusForbidden {
			t.Errorf("the %s of a former admin lists users: %d", name, status)
		}
		if status := m.status(t, "GET", "/api/v1/jobs", token, ""); status != 200 {
			t.Errorf("the %s of a former admin reads jobs: %d", name, status)
		}
		for _, role := range []api.Role{api.RoleAdmin, api.RoleNode, api.RoleServer, api.RoleMetrics} {
			if status := m.ask(t, "POST", "/api/v1/tokens", token, api.TokenRequest{Role: role}, nil); status != http.StatusForbidden {
				t.Errorf("the %s of a user creates a token of the role %s: %d", name, role, status)
			}
		}
	}
	if status := m.ask(t, "POST", "/api/v1/tokens", in.Token,
		api.TokenRequest{Role: api.RoleUser, Unlimited: true}, nil); status != http.StatusForbidden {
		t.Errorf("a user creates a token without rate limits: %d", status)
	}
	var list struct{ Items []api.Token }
	m.ask(t, "GET", "/api/v1/tokens", in.Token, nil, &list)
	if len(list.Items) != 1 || list.Items[0].ID != key.Info.ID {
		t.Errorf("a user sees the tokens %+v", list.Items)
	}
}

func TestGuessingIsSlowedDown(t *testing.T) {
	m := newMesh(t)
	m.account(t, api.UserRequest{Email: annas})
	refused := 0
	for range 14 {
		resp := m.send(t, "POST", "/api/v1/auth/login", "", `{"email":"`+annas+`","password":"guess"}`)
		resp.Body.Close()
		switch resp.StatusCode {
		case http.StatusUnauthorized:
		case http.StatusTooManyRequests:
			refused++
			if resp.Header.Get("Retry-After") < "1" {
				t.Errorf("Retry-After is %q", resp.Header.Get("Retry-After"))
			}
		default:
			t.Errorf("a guess: %s", resp.Status)
		}
	}
	if refused < 2 || refused > 4 {
		t.Errorf("%d of 14 guesses were refused", refused)
	}
	var p api.Problem
	if status := m.ask(t, "POST", "/api/v1/auth/login", "", api.LoginRequest{Email: "nobody@example.org", Password: "guess"},
		&p); status != 401 || p.Detail != "the e-mail address or the password is wrong" {
		t.Errorf("an unknown address: %d %+v", status, p)
	}
}

func TestAnInvitedAdminChoosesAPassword(t *testing.T) {
	m := newMesh(t)
	var made api.UserReply
	if status := m.ask(t, "POST", "/api/v1/users", m.tokens[api.RoleAdmin], api.UserRequest{Admin: true}, &made); status != 201 ||
		made.Invitation == nil {
		t.Fatalf("invite: %d %+v", status, made)
	}
	code := made.Invitation.Code
	var who api.InvitedUser
	if status := m.ask(t, "POST", "/api/v1/auth/invitation", "", api.InvitationCode{Code: code}, &who); status != 200 ||
		!who.Admin || who.Known {
		t.Errorf("who is invited: %d %+v", status, who)
	}
	b := &browser{m: m, origin: m.url}
	for body, want := range map[string]int{
		`{"code":"` + code + `","email":"anna@example.org","password":"short"}`: 422,
		`{"code":"` + code + `","email":"anna","password":"` + password + `"}`:  422,
		`{"code":"tm_x_y","email":"a@b.c","password":"` + password + `"}`:       401,
	} {
		if resp := b.do(t, "POST", "/api/v1/auth/invitation/accept", body, nil); resp.StatusCode != want {
			t.Errorf("%s: %s", body, resp.Status)
		}
	}
	accept := `{"code":"` + code + `","email":"anna@example.org","name":"Anna","password":"` + password + `"}`
	var in api.Session
	if resp := b.do(t, "POST", "/api/v1/auth/invitation/accept", accept, &in); resp.StatusCode != 201 ||
		in.Role != api.RoleAdmin || in.Name != "Anna" {
		t.Fatalf("accept: %s %+v", resp.Status, in)
	}
	if resp := b.do(t, "GET", "/api/v1/users", "", nil); resp.StatusCode != 200 {
		t.Errorf("the new admin lists users: %s", resp.Status)
	}
	if resp := b.do(t, "POST", "/api/v1/auth/invitation/accept", accept, nil); resp.StatusCode != 401 {
		t.Errorf("the invitation works twice: %s", resp.Status)
	}
	again := &browser{m: m, origin: m.url}
	if resp := again.do(t, "POST", "/api/v1/auth/session",
		`{"email":"anna@example.org","password":"`+password+`"}`, &in); resp.StatusCode != 201 || again.cookie == nil {
		t.Errorf("sign in with the password: %s", resp.Status)
	}
}

func TestAProgramLogsInWithTheApprovalOfAPerson(t *testing.T) {
	m := newMesh(t)
	_, anna := m.account(t, api.UserRequest{Email: annas})
	var code api.DeviceCode
	m.must(t, "POST", "/api/v1/auth/device", "", api.DeviceRequest{Client: "tunemesh on laptop"}, &code)
	var shown api.DeviceLogin
	m.must(t, "GET", "/api/v1/auth/device/"+code.UserCode, anna.Token, nil, &shown)
	if shown.Client != "tunemesh on laptop" || shown.Address != "127.0.0.1" {
		t.Errorf("what waits: %+v", shown)
	}
	m.must(t, "POST", "/api/v1/auth/device/"+code.UserCode, anna.Token, api.DeviceDecision{Approve: true}, nil)
	var in api.Login
	if m.must(t, "POST", "/api/v1/auth/device/login", "", api.DeviceWait{DeviceCode: code.DeviceCode}, &in); !m.works(t, in.Token) {
		t.Errorf("approved: %+v", in)
	}
}
