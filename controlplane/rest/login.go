package rest

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"math"
	"net/http"
	"net/netip"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/auth/openid"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

const (
	// accessTime is how long an access token is valid.
	accessTime = 10 * time.Minute
	// loginTime is how long a program can get new access tokens.
	loginTime = 30 * 24 * time.Hour
	// keyTime is how long a key signs access tokens. The one before it verifies them.
	keyTime = 30 * 24 * time.Hour
	// hashWait limits the wait until a password can be checked.
	hashWait = 10 * time.Second
)

// logins checks passwords and keeps the programs that wait for an approval.
type logins struct {
	passwords *auth.Passwords
	reserved  *auth.Passwords // for known devices, so that they do not wait behind strangers
	spareKey  string          // signs marks as long as the cluster has no keys
	guesses   auth.Guesses
	devices   devices
	provider  openid.Client
}

func newLogins() *logins {
	passwords := auth.NewPasswords()
	return &logins{passwords: passwords, reserved: passwords.Reserve(), spareKey: rand.Text()}
}

func (s *Server) loginRoutes() {
	created := func(o *huma.Operation) {
		o.DefaultStatus, o.Errors = http.StatusCreated, []int{http.StatusUnauthorized}
	}
	add(s, auth.Public, op("GET", "/api/v1/auth/options", tagAuth, "get-sign-in-options", "Get the ways in which people can sign in"), s.signInOptions)
	add(s, auth.Public, op("POST", "/api/v1/auth/login", tagAuth, "login", "Log a program in with a password", created, func(o *huma.Operation) {
		o.Description = "Returns an access token that lasts minutes, and a refresh token to get the next one with. Browsers use POST /api/v1/auth/session instead."
	}), s.login)
	add(s, auth.Public, op("POST", "/api/v1/auth/refresh", tagAuth, "refresh-login", "Get a new access token", created), s.refresh)
	add(s, auth.Public, op("POST", "/api/v1/auth/logout", tagAuth, "logout", "Log a program out", func(o *huma.Operation) {
		o.Description = "Ends the session of a refresh token, and its access tokens with it."
	}), s.logout)
	add(s, auth.Public, op("GET", "/.well-known/jwks.json", tagAuth, "get-signing-keys", "Get the keys that verify access tokens", func(o *huma.Operation) {
		o.Description = "A JSON Web Key Set (RFC 7517). A valid signature does not say that the session still exists: only the API knows that."
	}), s.signingKeys)
}

// accounts returns the state with the accounts. It belongs to the whole mesh.
func (s *Server) accounts() *state.Store { return s.whole }

// Sender is who sent a request. It is exported for huma, like ReadParams.
type Sender struct {
	address netip.Addr
	marks   string // see auth.Marks
}

func senderOf(r *http.Request) Sender {
	return Sender{callerAddress(r), r.Header.Get(api.DeviceHeader)}
}

// Resolve implements huma.Resolver.
func (c *Sender) Resolve(ctx huma.Context) []error {
	r, _ := humago.Unwrap(ctx)
	*c = senderOf(r)
	return nil
}

func (s *Server) signInOptions(context.Context, *struct{}) (*one[api.SignInOptions], error) {
	var out api.SignInOptions
	for _, u := range s.accounts().Users() {
		out.Password = out.Password || len(u.SignsInWith) > 0 && u.SignsInWith[0] == api.WithPassword
	}
	if p, err := s.accounts().Provider(); err == nil {
		out.Provider = cmp.Or(p.Name, "single sign-on")
	}
	return &one[api.SignInOptions]{out}, nil
}

type loginIn struct {
	Sender
	Body api.LoginRequest
}

func (s *Server) login(ctx context.Context, in *loginIn) (*one[api.Login], error) {
	session, err := s.passwordSession(ctx, in.Sender, in.Body, api.TokenLogin)
	if err != nil {
		return nil, err
	}
	return s.openLogin(ctx, in.Sender, session)
}

// passwordSession returns a session for the user with an e-mail address and a password.
func (s *Server) passwordSession(ctx context.Context, from Sender, r api.LoginRequest, kind api.TokenKind) (newSession, error) {
	user, hash, err := s.checkPassword(ctx, r.Email, r.Password, from)
	session := s.sessionOf(user, kind, r.Client)
	session.credentials = state.Credentials(user.Email, hash)
	return session, err
}

// checkPassword returns the user with an e-mail address and a password, and the hash that it matched.
func (s *Server) checkPassword(ctx context.Context, email, password string, from Sender) (api.User, string, error) {
	user, hash, err := s.accounts().UserByEmail(email)
	if err != nil && !errors.Is(err, state.ErrNotFound) {
		return api.User{}, "", err
	}
	device, known := s.marks().Find(from.marks, user.ID)
	if caller := auth.Caller(ctx); caller.UserID != "" && caller.UserID == user.ID { // they change their password
		device, known = auth.Device{UserID: user.ID, ID: caller.ID, Current: true}, true
	}
	var right func()
	var wait time.Duration
	passwords := s.logins.passwords
	if known {
		passwords = s.logins.reserved
		right, wait = s.logins.guesses.TryKnown(device, time.Now())
	} else {
		right, wait = s.logins.guesses.Try(email, from.address, time.Now())
	}
	if wait > 0 {
		p := problem.New(http.StatusTooManyRequests, api.ProblemTooMany, "too many wrong passwords: wait %d seconds", int(math.Ceil(wait.Seconds())))
		p.Wait = wait
		return api.User{}, "", p
	}
	ctx, cancel := context.WithTimeout(ctx, hashWait)
	defer cancel()
	same, err := passwords.Verify(ctx, hash, password)
	if err != nil {
		right()
		return api.User{}, "", err
	}
	if !same {
		if by := state.Actor(ctx); by != nil && user.ID != "" {
			by.Object = "user/" + user.ID // for the audit log
		}
		p := problem.New(http.StatusUnauthorized, api.ProblemUnauthorized, "the e-mail address or the password is wrong")
		p.Hint = "if you have forgotten the password, ask an admin of the mesh for a link to choose a new one"
		return api.User{}, "", p
	}
	right()
	if user.Disabled {
		return api.User{}, "", disabled()
	}
	return user, hash, nil
}

func disabled() error {
	p := problem.Forbidden("this account is disabled")
	p.Hint = "ask an admin of the mesh to enable it"
	return p
}

// newSession is a session that is not recorded yet.
type newSession struct {
	secret string
	code   string // id of the sign-in code that it uses up, or empty
	// What allowed it; see state.OpenSession.
	by, credentials string
	api.Token
}

// sessionOf returns a session with all rights of a user.
func (s *Server) sessionOf(user api.User, kind api.TokenKind, client string) newSession {
	now := s.Clock().UTC()
	secret, t := auth.NewToken(cmp.Or(client, "an unnamed program"), api.RoleAdmin, now)
	t.Kind, t.UserID, t.ExpiresAt = kind, user.ID, now.Add(loginTime)
	if kind == api.TokenSession {
		t.ExpiresAt = now.Add(sessionTime)
	}
	return newSession{secret: secret, Token: t}
}

// openSession records a session.
func (s *Server) openSession(ctx context.Context, session newSession) error {
	if by := state.Actor(ctx); by != nil {
		s.setCaller(by, session.Token)
	}
	_, err := s.Raft.Apply(ctx, state.OpenSession{
		Session: session.Token, Code: session.code, By: session.by, Credentials: session.credentials, At: session.CreatedAt,
	})
	return err
}

// openLogin records the session of a program and returns its first access token.
func (s *Server) openLogin(ctx context.Context, from Sender, session newSession) (*one[api.Login], error) {
	if err := s.openSession(ctx, session); err != nil {
		return nil, err
	}
	out, err := s.access(ctx, session.Token)
	if err != nil {
		return nil, err
	}
	out.RefreshToken, out.Device = session.secret, s.marked(from, session.Token)
	if s.Cluster != nil {
		out.CA = s.Cluster.Pin()
	}
	return &one[api.Login]{out}, nil
}

// access returns a new access token for a session.
func (s *Server) access(ctx context.Context, session api.Token) (api.Login, error) {
	key, err := s.signingKey(ctx)
	if err != nil {
		return api.Login{}, err
	}
	now := s.Clock().UTC()
	until := now.Add(accessTime)
	if !session.ExpiresAt.IsZero() && session.ExpiresAt.Before(until) {
		until = session.ExpiresAt
	}
	token, err := auth.SignAccess(key.ID, ed25519.PrivateKey(key.Private), session, now, until)
	return api.Login{Token: token, ExpiresIn: int(until.Sub(now).Seconds())}, err
}

// signingKey returns the current key for access tokens. It creates one if there is none, or if it is
// old.
func (s *Server) signingKey(ctx context.Context) (state.SigningKey, error) {
	keys, now := s.accounts().SigningKeys(), s.Clock().UTC()
	if len(keys) > 0 && now.Sub(keys[0].CreatedAt) < keyTime {
		return keys[0], nil
	}
	_, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return state.SigningKey{}, err
	}
	command := state.AddSigningKey{Key: state.SigningKey{ID: now.Format("20060102") + "-" + newID("")[:6], Private: private, CreatedAt: now}}
	if len(keys) > 0 {
		command.After = keys[0].ID
	}
	if _, err := s.Raft.Apply(ctx, command); err != nil {
		return state.SigningKey{}, err
	}
	return s.accounts().SigningKeys()[0], nil // perhaps that of another request
}

type refreshIn struct{ Body api.Refresh }

func (s *Server) refresh(ctx context.Context, in *refreshIn) (*one[api.Login], error) {
	session, err := s.loginOf(in.Body.RefreshToken)
	if err != nil {
		return nil, err
	}
	out, err := s.access(ctx, session)
	return &one[api.Login]{out}, err
}

// loginOf returns the session of a refresh token.
func (s *Server) loginOf(refreshToken string) (api.Token, error) {
	session, err := auth.Authenticate(s.accounts(), refreshToken)
	if err != nil || session.Kind != api.TokenLogin || session.Expired(s.Clock()) {
		p := problem.New(http.StatusUnauthorized, api.ProblemUnauthorized, "the login has expired or was ended")
		p.Hint = "log in again with `tunemesh login`"
		return session, p
	}
	return session, nil
}

func (s *Server) logout(ctx context.Context, in *refreshIn) (*done, error) {
	session, err := s.loginOf(in.Body.RefreshToken)
	if err != nil {
		return nil, nil // it has ended already
	}
	_, err = s.Raft.Apply(ctx, state.RevokeToken{ID: session.ID})
	return nil, err
}

type jwk struct {
	Type      string `json:"kty" example:"OKP"`
	Curve     string `json:"crv" example:"Ed25519"`
	Algorithm string `json:"alg" example:"EdDSA"`
	Use       string `json:"use" example:"sig"`
	ID        string `json:"kid"`
	X         string `json:"x" doc:"the public key"`
}

type jwks struct {
	Keys []jwk `json:"keys"`
}

func (s *Server) signingKeys(context.Context, *struct{}) (*one[jwks], error) {
	out := jwks{Keys: []jwk{}}
	for _, k := range s.accounts().SigningKeys() {
		out.Keys = append(out.Keys, jwk{"OKP", "Ed25519", "EdDSA", "sig", k.ID, base64.RawURLEncoding.EncodeToString(k.Public())})
	}
	return &one[jwks]{out}, nil
}
