package accounts

import (
	"context"
	"crypto/ed25519"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

const (
	// accessTime is how long an access token is valid.
	accessTime = 10 * time.Minute
	// keyTime is how long a key signs access tokens. The one before it verifies them.
	keyTime = 30 * 24 * time.Hour
)

// Login logs a program in with a password.
func (s *Service) Login(ctx context.Context, from Sender, r api.LoginRequest) (api.Login, error) {
	session, err := s.passwordSession(ctx, from, r, api.TokenLogin)
	if err != nil {
		return api.Login{}, err
	}
	return s.openLogin(ctx, from, session)
}

// openLogin records the session of a program and returns its first access token.
func (s *Service) openLogin(ctx context.Context, from Sender, session newSession) (api.Login, error) {
	if err := s.open(ctx, session); err != nil {
		return api.Login{}, err
	}
	out, err := s.access(ctx, session.Session)
	if err != nil {
		return api.Login{}, err
	}
	out.RefreshToken, out.Device, out.CA = session.secret, s.marked(from, session.Session), s.pin()
	return out, nil
}

// Refresh returns a new access token.
func (s *Service) Refresh(ctx context.Context, refreshToken string) (api.Login, error) {
	session, ok := s.valid(refreshToken, api.TokenLogin)
	if !ok {
		return api.Login{}, problem.Unauthorized("the login has expired or was ended").WithHint("log in again with `tunemesh login`")
	}
	return s.access(ctx, session)
}

// Logout ends the session of a refresh token. It is not an error if it has ended already.
func (s *Service) Logout(ctx context.Context, refreshToken string) error {
	session, ok := s.valid(refreshToken, api.TokenLogin)
	if !ok {
		return nil
	}
	return s.apply(ctx, state.RevokeToken{ID: session.ID})
}

// access returns a new access token for a session.
func (s *Service) access(ctx context.Context, session api.Token) (api.Login, error) {
	key, err := s.signingKey(ctx)
	if err != nil {
		return api.Login{}, err
	}
	now := s.now()
	until := now.Add(accessTime)
	if !session.ExpiresAt.IsZero() && session.ExpiresAt.Before(until) {
		until = session.ExpiresAt
	}
	token, err := auth.SignAccess(key.ID, ed25519.PrivateKey(key.Private), session, now, until)
	return api.Login{Token: token, ExpiresIn: int(until.Sub(now).Seconds())}, err
}

// signingKey returns the current key for access tokens. It creates one if there is none, or if it is old.
func (s *Service) signingKey(ctx context.Context) (state.SigningKey, error) {
	keys, now := s.Store.SigningKeys(), s.now()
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
	if err := s.apply(ctx, command); err != nil {
		return state.SigningKey{}, err
	}
	return s.Store.SigningKeys()[0], nil // perhaps that of another request
}
