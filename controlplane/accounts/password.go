package accounts

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

const (
	// minPassword is the length of the shortest password, in characters.
	minPassword = 10
	// hashWait limits the wait until a password can be checked.
	hashWait = 10 * time.Second
)

// hashPassword checks that a new password is good enough, and hashes it.
func (s *Service) hashPassword(ctx context.Context, password, email string) (string, error) {
	letters := []rune(password)
	local, _, _ := strings.Cut(email, "@")
	slices.Sort(letters)
	switch {
	case len(letters) < minPassword:
		return "", problem.Field("password", "is too short: use %d characters or more, such as a few words", minPassword)
	case len(slices.Compact(letters)) < 5, strings.EqualFold(password, email), strings.EqualFold(password, local):
		return "", problem.Field("password", "is too easy to guess")
	}
	ctx, cancel := context.WithTimeout(ctx, hashWait)
	defer cancel()
	return s.Passwords.Hash(ctx, password)
}

// checkPassword returns the user with an e-mail address and a password, and the hash that it matched. The
// caller is the zero token unless somebody who is signed in confirms their password.
func (s *Service) checkPassword(ctx context.Context, caller api.Token, from Sender, email, password string) (api.User, string, error) {
	user, hash, err := s.Store.UserByEmail(email)
	if err != nil && !errors.Is(err, state.ErrNotFound) {
		return api.User{}, "", err
	}
	device, known := s.marks().Find(from.Marks, user.ID)
	if caller.UserID != "" && caller.UserID == user.ID {
		device, known = auth.Device{UserID: user.ID, ID: caller.ID, Current: true}, true
	}
	var right func()
	var wait time.Duration
	passwords := s.Passwords
	if known {
		passwords = s.reserved
		right, wait = s.guesses.TryKnown(device, time.Now())
	} else {
		right, wait = s.guesses.Try(email, from.Address, time.Now())
	}
	if wait > 0 {
		p := problem.TooMany("too many wrong passwords: wait %s", seconds(wait))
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
		return api.User{}, "", problem.Unauthorized("the e-mail address or the password is wrong").
			WithHint("if you have forgotten the password, ask an admin of the mesh for a link to choose a new one")
	}
	right()
	if user.Disabled {
		return api.User{}, "", disabled()
	}
	return user, hash, nil
}

func disabled() error {
	return problem.Forbidden("this account is disabled").WithHint("ask an admin of the mesh to enable it")
}
