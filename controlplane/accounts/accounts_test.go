package accounts_test

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"strconv"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/accounts"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

const (
	annas    = "anna@example.org"
	bens     = "ben@example.org"
	password = "correct horse battery"
	origin   = "https://mesh.example.org"
)

var stranger = accounts.Sender{Address: netip.MustParseAddr("192.0.2.1")}

// mesh is a Service whose commands go straight into a real state. Its clock moves only when a test sets it.
type mesh struct {
	*accounts.Service
	t    *testing.T
	now  time.Time
	root api.Token // an admin's token without an account
	// meanwhile runs once, after a rule has decided and before its command is applied.
	meanwhile func()
}

func newMesh(t *testing.T) *mesh {
	t.Helper()
	store, err := state.New()
	if err != nil {
		t.Fatal(err)
	}
	m := &mesh{t: t, now: time.Now().UTC()}
	passwords := auth.NewPasswords()
	passwords.Memory = 64
	m.Service = accounts.New(accounts.Config{
		Store: store, Raft: m, Passwords: passwords, Clock: func() time.Time { return m.now }, Log: slog.New(slog.DiscardHandler),
	})
	_, m.root = auth.NewToken("root", api.RoleAdmin, m.now)
	m.apply(state.SetMinVersion{Version: api.ProtocolVersion})
	m.apply(state.CreateToken{Token: m.root})
	m.apply(state.PutWorkspace{Name: "vision", Create: true, At: m.now})
	return m
}

func (m *mesh) Apply(_ context.Context, c state.Command) (state.Result, error) {
	if f := m.meanwhile; f != nil {
		m.meanwhile = nil
		f()
	}
	entry, err := state.Encode(c)
	if err != nil {
		return state.Result{}, err
	}
	r, err := m.Store.Apply(m.Store.Index()+1, entry)
	return r, errors.Join(err, r.Err)
}

func (m *mesh) apply(c state.Command) {
	m.t.Helper()
	must(m.Apply(m.t.Context(), c))
}

// must is for the steps that prepare a test.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// outcome sums an error up: ok, the name of the invalid field, the status, or the kind of the state's error.
func outcome(err error) string {
	p, refused := errors.AsType[*problem.Error](err)
	switch {
	case err == nil:
		return "ok"
	case refused && len(p.Errors) > 0:
		return p.Errors[0].Field
	case refused:
		return strconv.Itoa(p.Status)
	case errors.Is(err, state.ErrNotFound):
		return "404"
	case errors.Is(err, state.ErrConflict):
		return "409"
	}
	return err.Error()
}

func (m *mesh) want(what string, err error, want string) {
	m.t.Helper()
	if got := outcome(err); got != want {
		m.t.Errorf("%s: %s (%v), want %s", what, got, err, want)
	}
}

// second returns the error of a call.
func second[T any](_ T, err error) error { return err }

func (m *mesh) caller(secret string) api.Token { return must(auth.Authenticate(m.Store, secret)) }

func (m *mesh) works(secret string) bool {
	t, err := auth.Authenticate(m.Store, secret)
	return err == nil && !t.Expired(m.now)
}

// account creates an account with a password, and returns a session of it.
func (m *mesh) account(r api.UserRequest) api.Token {
	r.Password = password
	must(m.CreateUser(m.t.Context(), m.root, "", r))
	return m.caller(m.signIn(api.SignIn{Email: r.Email, Password: password}))
}

func (m *mesh) signIn(r api.SignIn) (secret string) {
	return must(m.SignIn(m.t.Context(), stranger, origin, r)).Secret
}

func (m *mesh) token(maker api.Token, r api.TokenRequest) (secret string) {
	reply, _, err := m.CreateToken(m.t.Context(), maker, accounts.Key{}, r)
	return must(reply, err).Token
}
