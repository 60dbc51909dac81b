package rest_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
)

const bens = "ben@example.org"

// must sends a request that has to succeed.
func (m *mesh) must(t *testing.T, method, path, token string, body, out any) {
	t.Helper()
	if status := m.ask(t, method, path, token, body, out); status >= 300 {
		t.Fatalf("%s %s: %d", method, path, status)
	}
}

func (m *mesh) tokenBy(t *testing.T, maker string, r api.TokenRequest) (out api.TokenReply) {
	t.Helper()
	m.must(t, "POST", "/api/v1/tokens", maker, r, &out)
	return out
}

func (m *mesh) works(t *testing.T, token string) bool {
	t.Helper()
	return m.status(t, "GET", "/api/v1/jobs", token, "") != http.StatusUnauthorized
}

func (m *mesh) accepts(t *testing.T, code string) bool {
	t.Helper()
	return m.ask(t, "POST", "/api/v1/auth/invitation/accept", "", api.Acceptance{Code: code, Password: password}, nil) == http.StatusCreated
}

func TestAStaleInvitationOpensNoAccount(t *testing.T) {
	m := newMesh(t)
	root := m.tokens[api.RoleAdmin]
	m.account(t, api.UserRequest{Email: "root@example.org", Admin: true})
	type request struct {
		method, path string // GUEST, HOST and TOKEN stand for ids
		body         any
	}
	type fields = map[string]any
	cases := map[string]struct {
		then  []request
		valid bool
	}{
		"another address":        {then: []request{{"PATCH", "users/GUEST", fields{"email": "right@example.org"}}}},
		"a newer link":           {then: []request{{"POST", "users/GUEST/invitation", nil}}},
		"made an admin":          {then: []request{{"PATCH", "users/GUEST", fields{"admin": true}}}},
		"its token was revoked":  {then: []request{{"DELETE", "tokens/TOKEN", nil}}},
		"its maker was deleted":  {then: []request{{"DELETE", "users/HOST", nil}}},
		"its maker was demoted":  {then: []request{{"PATCH", "users/HOST", fields{"admin": false}}}},
		"its maker was disabled": {then: []request{{"PATCH", "users/HOST", fields{"disabled": true}}}},
		"another name":           {then: []request{{"PATCH", "users/GUEST", fields{"name": "Anna", "admin": false}}}, valid: true},
		"another workspace role": {then: []request{{"PUT", "workspaces/default/members/GUEST", fields{"role": "viewer"}}}, valid: true},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			address := strings.ReplaceAll(name, " ", "-") + "@example.org"
			host, in := m.account(t, api.UserRequest{Email: "host-" + address, Admin: true})
			token := m.tokenBy(t, in.Token, api.TokenRequest{Role: api.RoleAdmin})
			maker := in.Token
			if strings.Contains(name, "token") {
				maker = token.Token
			}
			var guest api.UserReply
			m.must(t, "POST", "/api/v1/users", maker, api.UserRequest{Email: address}, &guest)
			ids := strings.NewReplacer("GUEST", guest.User.ID, "HOST", host.ID, "TOKEN", token.Info.ID)
			for _, r := range c.then {
				m.must(t, r.method, "/api/v1/"+ids.Replace(r.path), root, r.body, nil)
			}
			if got := m.accepts(t, guest.Invitation.Code); got != c.valid {
				t.Errorf("the link works: %v, want %v", got, c.valid)
			}
		})
	}
}

// Each initial server prints a link for the first admin into its log.
func TestAStaleLinkForTheFirstAdminOpensNoAccount(t *testing.T) {
	m := newMesh(t)
	valid := func(r api.UserReply) bool {
		return m.ask(t, "POST", "/api/v1/auth/invitation", "", api.InvitationCode{Code: r.Invitation.Code}, nil) == http.StatusOK
	}
	twice := func(r api.UserRequest, key string) (out [2]api.UserReply) {
		for i := range out {
			var err error
			if out[i], err = m.client(api.RoleAdmin).CreateUser(t.Context(), r, key); err != nil {
				t.Fatal(err)
			}
		}
		return out
	}
	first, anna := twice(api.UserRequest{Admin: true}, "first admin"), twice(api.UserRequest{Email: annas}, "anna")
	if !valid(first[0]) || !valid(first[1]) {
		t.Error("the link of one server ends that of another")
	}
	if valid(anna[0]) || !valid(anna[1]) {
		t.Errorf("after a repeated request, the first link works: %v, the second: %v", valid(anna[0]), valid(anna[1]))
	}
	m.account(t, api.UserRequest{Email: bens, Admin: true})
	if valid(first[0]) || valid(first[1]) {
		t.Error("the link for the first admin works although there is one")
	}
}

func TestAStaleHolderLosesACorrectedAccount(t *testing.T) {
	m := newMesh(t)
	root := m.tokens[api.RoleAdmin]
	user, wrong := m.account(t, api.UserRequest{Email: bens, Admin: true})
	kept := m.tokenBy(t, wrong.Token, api.TokenRequest{Role: api.RoleAdmin})
	reset := func() {
		var link api.Invitation
		if m.must(t, "POST", "/api/v1/users/"+user.ID+"/invitation", root, nil, &link); !m.accepts(t, link.Code) {
			t.Fatal("a new link does not work")
		}
	}
	m.must(t, "PATCH", "/api/v1/users/"+user.ID, root, map[string]string{"email": annas}, nil)
	if m.works(t, wrong.Token) || !m.works(t, kept.Token) {
		t.Errorf("after a new address, the session works: %v, the token: %v", m.works(t, wrong.Token), m.works(t, kept.Token))
	}
	if reset(); m.works(t, kept.Token) {
		t.Error("the token of the wrong person works after the right one has taken over")
	}
	own := m.tokenBy(t, m.login(t, annas).Token, api.TokenRequest{Role: api.RoleUser})
	if reset(); !m.works(t, own.Token) {
		t.Error("a forgotten password ends the owner's tokens")
	}
}

func TestAStaleApprovalOpensNoSession(t *testing.T) {
	m := newMesh(t)
	_, thief := m.account(t, api.UserRequest{Email: annas})
	var code api.DeviceCode
	m.must(t, "POST", "/api/v1/auth/device", "", api.DeviceRequest{}, &code)
	m.must(t, "POST", "/api/v1/auth/device/"+code.UserCode, thief.Token, api.DeviceDecision{Approve: true}, nil)
	m.must(t, "PATCH", "/api/v1/users/"+annas, m.tokens[api.RoleAdmin], map[string]string{"password": password}, nil)
	if status := m.ask(t, "POST", "/api/v1/auth/device/login", "", api.DeviceWait{DeviceCode: code.DeviceCode}, nil); status < 400 {
		t.Errorf("a login that was approved before a new password is collected after it: %d", status)
	}

	// The link was made in a browser that has signed out since.
	var link api.SignInCode
	m.must(t, "POST", "/api/v1/auth/codes", m.login(t, annas).Token, nil, &link)
	b := &browser{m: m, origin: m.url}
	b.do(t, "POST", "/api/v1/auth/session", `{"code":"`+link.Code+`"}`, nil)
	b.do(t, "POST", "/api/v1/auth/codes", "", &link)
	b.do(t, "DELETE", "/api/v1/auth/session", "", nil)
	if status := m.ask(t, "POST", "/api/v1/auth/session", "", api.SignIn{Code: link.Code}, nil); status != http.StatusUnauthorized {
		t.Errorf("a sign-in link outlives the session that made it: %d", status)
	}
}

// The token is checked before the body is read, and the sender decides when the body arrives.
func TestAStaleRequestChangesNothing(t *testing.T) {
	m := newMesh(t)
	m.account(t, api.UserRequest{Email: "root@example.org", Admin: true})
	_, backup := m.read(t, "GET", "/api/v1/snapshot", m.tokens[api.RoleAdmin], "")
	const program = `{"role":"admin","program":true}`
	for i, c := range []struct {
		path, body string
		change     map[string]any
	}{
		{"tokens", program, map[string]any{"admin": false}},
		{"tokens", program, map[string]any{"password": password}},
		{"snapshot/restore?force=true", backup, map[string]any{"disabled": true}},
	} {
		user, in := m.account(t, api.UserRequest{Email: fmt.Sprint(i, annas), Admin: true})
		conn, err := net.Dial("tcp", strings.TrimPrefix(m.url, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprintf(conn, "POST /api/v1/%s HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\n", c.path, conn.RemoteAddr(), in.Token)
		fmt.Fprintf(conn, "Content-Type: application/json\r\nContent-Length: %d\r\nExpect: 100-continue\r\n\r\n", len(c.body))
		responses := bufio.NewReader(conn)
		status := func() int {
			resp, err := http.ReadResponse(responses, nil)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			return resp.StatusCode
		}
		if got := status(); got != http.StatusContinue {
			t.Fatalf("the headers: %d", got)
		}
		m.must(t, "PATCH", "/api/v1/users/"+user.ID, m.tokens[api.RoleAdmin], c.change, nil)
		_, _ = io.WriteString(conn, c.body)
		if got := status(); got != http.StatusUnauthorized {
			t.Errorf("a request for %s that was held back until after %v: %d", c.path, c.change, got)
		}
	}
}
