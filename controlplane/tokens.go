package controlplane

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/controlplane/trust"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
)

// AdminTokenPath returns the file that contains the administrator's token on an initial server.
func (s *Server) AdminTokenPath() string { return filepath.Join(s.config.Dir, "admin.token") }

// NodeTokenPath returns the file that contains a token for node agents on an initial server.
func (s *Server) NodeTokenPath() string { return filepath.Join(s.config.Dir, "node.token") }

// AdminToken reads the administrator's token.
func (s *Server) AdminToken() (string, error) { return readPrivate(s.AdminTokenPath()) }

// NodeToken reads the token for node agents.
func (s *Server) NodeToken() (string, error) { return readPrivate(s.NodeTokenPath()) }

// initialToken is a token that every server with the cluster secret can compute.
type initialToken struct {
	purpose, name string
	role          api.Role
}

var initialTokens = []initialToken{{"admin", "admin", api.RoleAdmin}, {"node", "nodes", api.RoleNode}}

// text returns the token in the form that users get. pin identifies the cluster's CA, and may be nil.
func (t initialToken) text(secret trust.Secret, pin []byte) string {
	id, key := secret.TokenParts(t.purpose)
	bearer, _ := auth.WithSecret(id, key, t.name, t.role, time.Time{})
	return api.JoinToken{CA: pin, Role: t.role, Bearer: bearer}.String()
}

// ensureTokens records the initial tokens once. They are derived from the cluster secret, so each
// initial server can write them to its files, whichever leads first. The keyring is recorded after
// the tokens: if it exists, they were recorded, and those that were revoked since stay revoked.
func (s *Server) ensureTokens(ctx context.Context) error {
	if _, err := s.raft.Store().Keyring(); err == nil || s.creds.secret == nil {
		return nil
	}
	for _, t := range initialTokens {
		id, secret := s.creds.secret.TokenParts(t.purpose)
		_, token := auth.WithSecret(id, secret, t.name, t.role, time.Now())
		// Anybody who can read the token's file can change the limits, so they would only be in the way.
		token.Unlimited = t.role == api.RoleAdmin
		if _, err := s.raft.Apply(ctx, state.CreateToken{Token: token}); err != nil {
			return fmt.Errorf("controlplane: record the %s token: %w", t.name, err)
		}
	}
	return nil
}

// writeTokens writes the initial tokens to files in the data folder.
func (s *Server) writeTokens() error {
	if s.creds.secret == nil {
		return nil
	}
	for _, t := range initialTokens {
		path := s.creds.path(t.purpose + ".token")
		if _, err := os.Stat(path); err == nil {
			continue
		}
		if err := writePrivate(path, t.text(*s.creds.secret, s.creds.pin())); err != nil {
			return err
		}
	}
	return nil
}

// InitialToken returns the first token of a cluster with a role, admin or node. It needs only the cluster
// secret, so agents can be prepared before any server runs.
func InitialToken(clusterSecret string, role api.Role) (string, error) {
	secret, err := trust.ParseSecret(clusterSecret)
	if err != nil {
		return "", err
	}
	ring, err := secret.Keyring()
	if err != nil {
		return "", err
	}
	for _, t := range initialTokens {
		if t.role == role {
			return t.text(secret, pinOf(ring.CACert)), nil
		}
	}
	return "", fmt.Errorf("controlplane: a new cluster has tokens with the roles admin and node, not %q", role)
}

// serverID returns this server's permanent id. It creates one at the first start.
func serverID(path string) (string, error) {
	if id, err := readPrivate(path); !errors.Is(err, fs.ErrNotExist) {
		return id, err
	}
	random := make([]byte, 6)
	_, _ = rand.Read(random) // documented never to fail
	id := "server_" + hex.EncodeToString(random)
	return id, writePrivate(path, id)
}

func readPrivate(path string) (string, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("controlplane: %w", err)
	}
	return strings.TrimSpace(string(data)), nil
}

// writePrivate writes a file that only this user can read.
func writePrivate(path, text string) error {
	if err := atomicfile.WriteFile(path, []byte(text+"\n"), 0o600); err != nil {
		return fmt.Errorf("controlplane: write %s: %w", path, err)
	}
	return nil
}
