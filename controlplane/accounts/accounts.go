// Package accounts has the rules for who may do what: logins, sessions, the OpenID provider, users,
// invitations, tokens and workspaces. It decides, and turns its decisions into commands for the state.
//
// It knows no routes, cookies or headers. The caller is the token that auth.Guard has accepted, so the route's
// role has already been checked. Errors are problems, or errors of the state and of Raft.
package accounts

import (
	"context"
	"crypto/rand"
	"log/slog"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/auth/openid"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Raft applies commands. It must refuse those of a caller who has lost access; see Service.StillAllowed.
type Raft interface {
	Apply(ctx context.Context, c state.Command) (state.Result, error)
}

// Cluster is what tokens need to know about the servers.
type Cluster interface {
	// Pin returns the fingerprint of the cluster's CA.
	Pin() []byte
	// Stores returns an error if other servers would be unable to use this server's stores.
	Stores() (api.Stores, error)
}

// Config configures a Service. All fields but Cluster are required.
type Config struct {
	Store     *state.Store
	Raft      Raft
	Cluster   Cluster
	Passwords *auth.Passwords
	Clock     func() time.Time
	Log       *slog.Logger
}

// Service applies the rules on one server. It keeps its counters and the pending approvals in memory.
type Service struct {
	Config
	reserved *auth.Passwords // for known devices, so that they do not wait behind strangers
	spareKey string          // signs marks as long as the cluster has no keys
	provider openid.Client
	devices  devices
	guesses  auth.Guesses
	wrong    auth.WrongTokens
	rates    auth.Rates
	warned   rate.Sometimes
}

// New returns a Service.
func New(c Config) *Service {
	return &Service{
		Config: c, reserved: c.Passwords.Reserve(), spareKey: rand.Text(),
		devices: devices{all: map[string]*device{}}, warned: rate.Sometimes{Interval: time.Minute},
	}
}

func (s *Service) now() time.Time { return s.Clock().UTC() }

func (s *Service) apply(ctx context.Context, c state.Command) error {
	_, err := s.Raft.Apply(ctx, c)
	return err
}

// pin returns what a client recognizes the cluster by, or nil.
func (s *Service) pin() []byte {
	if s.Cluster == nil {
		return nil
	}
	return s.Cluster.Pin()
}

// newID returns a random id: the prefix and 12 letters and digits.
func newID(prefix string) string { return prefix + strings.ToLower(rand.Text()[:12]) }
