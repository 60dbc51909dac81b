package controlplane_test

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/controlplane"
)

// openToAll lists the operations that need no token. Each must check by itself what it needs, such as
// a password or a signature. An operation that is missing here and in no role's reach is a mistake.
var openToAll = []string{
	"get-version", "healthz", "readyz", "sign-in", "get-challenge", "enrol-node",
	"get-sign-in-options", "login", "refresh-login", "logout", "get-signing-keys", "start-provider-sign-in",
	"start-device-login", "finish-device-login", "get-invitation", "accept-invitation",
}

// operation is a route of the OpenAPI documents.
type operation struct {
	ID          string `json:"operationId"`
	Description string
	Security    []any
	method      string
	path        string
	need        string // role
}

var (
	needs     = regexp.MustCompile(`Requires the role ([a-z ]+)\.$`)
	parameter = regexp.MustCompile(`\{[^}]+\}`)
)

// operations reads all routes from the server's own description.
func operations(t *testing.T, url string) []operation {
	t.Helper()
	var out []operation
	for _, file := range []string{"/openapi.json", "/openapi-internal.json"} {
		resp, err := http.Get(url + file)
		if err != nil {
			t.Fatal(err)
		}
		var doc struct {
			Paths map[string]map[string]operation
		}
		err = json.NewDecoder(resp.Body).Decode(&doc)
		resp.Body.Close()
		if err != nil {
			t.Fatal(err)
		}
		for path, methods := range doc.Paths {
			for method, o := range methods {
				o.method, o.path = strings.ToUpper(method), path
				if m := needs.FindStringSubmatch(o.Description); m != nil {
					o.need = m[1]
				}
				if public := slices.Contains(openToAll, o.ID); public == (o.need != "") || public == (len(o.Security) > 0) {
					t.Errorf("%s (%s %s) has no rule: it needs a role, or a place in openToAll", o.ID, o.method, o.path)
				}
				out = append(out, o)
			}
		}
	}
	return out
}

// caller tries all routes. may lists the roles of routes that it may use.
type caller struct {
	name, bearer string
	peer         string // the secret with which servers call each other
	may          []string
	machine      bool // may use the routes of nodes, but only for itself
}

// loggedIn returns the access token of an admin who approved the login of a program.
func loggedIn(t *testing.T, url string, admin *client.Client, bearer string) string {
	t.Helper()
	code, err := admin.StartDevice(t.Context(), api.DeviceRequest{})
	if err != nil {
		t.Fatal(err)
	}
	approve, err := http.NewRequestWithContext(t.Context(), http.MethodPost,
		url+"/api/v1/auth/device/"+code.UserCode, strings.NewReader(`{"approve":true}`))
	if err != nil {
		t.Fatal(err)
	}
	approve.Header.Set("Authorization", "Bearer "+bearer)
	approve.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(approve)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	login, err := admin.FinishDevice(t.Context(), api.DeviceWait{DeviceCode: code.DeviceCode})
	if err != nil {
		t.Fatal(err)
	}
	if status := (caller{name: "an admin", bearer: login.Token}).try(t, url,
		operation{method: http.MethodGet, path: "/api/v1/tokens"}); status != http.StatusOK {
		t.Fatalf("a valid access token: status %d", status)
	}
	return login.Token
}

// forged returns an access token with the content of a valid one and another signature.
func forged(t *testing.T, valid, alg string, sign func([]byte) []byte) string {
	t.Helper()
	parts := strings.Split(valid, ".")
	head, err := base64.RawURLEncoding.DecodeString(parts[0])
	if err != nil {
		t.Fatal(err)
	}
	head = []byte(strings.Replace(string(head), `"EdDSA"`, `"`+alg+`"`, 1))
	text := base64.RawURLEncoding.EncodeToString(head) + "." + parts[1]
	return text + "." + base64.RawURLEncoding.EncodeToString(sign([]byte(text)))
}

// callers are the people and programs that try every route.
func callers(t *testing.T, s *controlplane.Server, admin *client.Client) []caller {
	t.Helper()
	token := func(r api.TokenRequest) (bearer string, info api.Token) {
		reply, err := admin.CreateToken(t.Context(), r)
		if err != nil {
			t.Fatal(err)
		}
		parsed, err := api.ParseToken(reply.Token)
		if err != nil {
			t.Fatal(err)
		}
		return parsed.Bearer, reply.Info
	}
	as := func(role api.Role) string { bearer, _ := token(api.TokenRequest{Role: role}); return bearer }
	expired, _ := token(api.TokenRequest{Role: api.RoleAdmin, TTL: "1ms"})
	revoked, info := token(api.TokenRequest{Role: api.RoleAdmin})
	if err := admin.RevokeToken(t.Context(), info.ID); err != nil {
		t.Fatal(err)
	}
	valid, _ := token(api.TokenRequest{Role: api.RoleAdmin})
	access := loggedIn(t, s.URL(), admin, valid)
	_, stranger, _ := ed25519.GenerateKey(nil)
	joining := as(api.RoleNode)
	return []caller{
		{name: "nobody"},
		{name: "an expired token", bearer: expired},
		{name: "a revoked token", bearer: revoked},
		{name: "an admin's token with another secret", bearer: valid[:len(valid)-4] + "aaaa"},
		{name: "a JWT without a signature", bearer: forged(t, access, "none", func([]byte) []byte { return nil })},
		{name: "a JWT with another key", bearer: forged(t, access, "EdDSA", func(b []byte) []byte { return ed25519.Sign(stranger, b) })},
		{name: "a server with a wrong secret", peer: "guess"},
		{name: "a viewer", bearer: as(api.RoleViewer), may: []string{"viewer", "metrics"}},
		{name: "an editor", bearer: as(api.RoleUser), may: []string{"user", "viewer", "metrics", "node or user"}},
		{name: "Prometheus", bearer: as(api.RoleMetrics), may: []string{"metrics"}},
		{name: "a machine that joins", bearer: joining, may: []string{"node or user"}, machine: true},
		{name: "a node", bearer: enrolled(t, s.URL(), joining), may: []string{"node or user"}, machine: true},
	}
}

// enrolled returns the credential of a new node.
func enrolled(t *testing.T, url, join string) string {
	t.Helper()
	public, private, _ := ed25519.GenerateKey(nil)
	sum := sha256.Sum256(public)
	id := "node_" + hex.EncodeToString(sum[:])[:12]
	c := client.New(client.Config{Servers: []string{url}, Token: join})
	defer c.Close()
	challenge, err := c.Challenge(t.Context(), id)
	if err != nil {
		t.Fatal(err)
	}
	reply, err := c.Enrol(t.Context(), id, api.EnrolRequest{Name: "n", PublicKey: public,
		Challenge: challenge.Challenge, Signature: ed25519.Sign(private, api.EnrolMessage(id, challenge.Challenge))})
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := api.ParseToken(reply.Credential)
	if err != nil {
		t.Fatal(err)
	}
	return parsed.Bearer
}

// Every route of the server's own description is tried by everybody who may not use it.
func TestEveryRouteRefusesEveryoneWhoMayNotUseIt(t *testing.T) {
	s := open(t, config(t, t.TempDir()))
	defer s.Close()
	admin, done := user(t, s)
	defer done()
	defer http.DefaultClient.CloseIdleConnections()
	if _, err := admin.SetClusterSettings(t.Context(),
		api.ClusterSettings{RateLimits: api.RateLimits{Requests: -1, Jobs: -1, AI: -1}}); err != nil {
		t.Fatal(err)
	}
	all, refusals := operations(t, s.URL()), 0
	for _, c := range callers(t, s, admin) {
		for _, o := range all {
			if o.need == "" || o.method != http.MethodGet && slices.Contains(c.may, o.need) {
				continue
			}
			status := c.try(t, s.URL(), o)
			refused := status == http.StatusUnauthorized || status == http.StatusForbidden || status == http.StatusTooManyRequests && c.may == nil ||
				c.machine && o.need == "node" && status >= 400 // there is no attempt 1
			switch allowed := slices.Contains(c.may, o.need); {
			case !allowed && !refused:
				t.Errorf("%s may use %s (%s %s), which needs the role %s: status %d", c.name, o.ID, o.method, o.path, o.need, status)
			case allowed && refused:
				t.Errorf("%s may not use %s (%s %s), which needs the role %s: status %d", c.name, o.ID, o.method, o.path, o.need, status)
			case refused:
				refusals++
			}
		}
	}
	if len(all) < 90 || refusals < 8*len(all) {
		t.Errorf("only %d routes and %d refusals: the test is too easy", len(all), refusals)
	}
}

func (c caller) try(t *testing.T, url string, o operation) int {
	t.Helper()
	var body io.Reader
	if o.method != http.MethodGet {
		body = strings.NewReader("{}")
	}
	req, err := http.NewRequestWithContext(t.Context(), o.method, url+parameter.ReplaceAllString(o.path, "1"), body)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	if c.bearer != "" {
		req.Header.Set("Authorization", "Bearer "+c.bearer)
	}
	if c.peer != "" {
		req.Header.Set(api.PeerHeader, c.peer)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(fmt.Errorf("%s: %w", c.name, err))
	}
	resp.Body.Close()
	return resp.StatusCode
}
