package controlplane

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"time"

	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/controlplane/trust"
	"github.com/tunemesh/tunemesh/internal/wait"
)

// renewEvery is how often a server checks whether its certificate must be renewed.
const renewEvery = 10 * time.Minute

// renewCertificate renews this server's certificate before it expires.
func (s *Server) renewCertificate(life context.Context, hosts []string) {
	s.creds.renewLoop(life, s.config.Log, func(now time.Time) (*tls.Certificate, error) {
		ring, err := s.signingKeyring()
		if err != nil {
			return nil, err
		}
		return ring.Issue(s.id, hosts, now)
	})
}

// signingKeyring returns the keyring that signs this server's certificate.
func (s *Server) signingKeyring() (trust.Keyring, error) {
	if s.creds.plain {
		return trust.RaftKeyring(s.creds.peer)
	}
	return s.keyring()
}

// renewLoop replaces the certificate when it is due, uses the new one for new connections and saves
// it for the next start. Failures are retried; a certificate is due when a third of its lifetime is
// left, or when the last one could not be saved.
func (c *credentials) renewLoop(life context.Context, log *slog.Logger, issue func(now time.Time) (*tls.Certificate, error)) {
	saved := true
	for wait.Sleep(life, renewEvery) == nil {
		if saved && !trust.Due(c.identity.Current(), time.Now()) {
			continue
		}
		cert, err := issue(time.Now())
		if err == nil {
			c.identity.Renew(cert)
			err = c.saveCertificate(cert)
			saved = err == nil
		}
		if err != nil {
			log.Warn("cannot renew this server's certificate; retrying", "error", err)
			continue
		}
		log.Info("renewed this server's certificate", "until", cert.Leaf.NotAfter)
	}
}

// savedUntil returns when the saved certificate expires. It is the one that the next start uses, so
// it shows that renewed certificates cannot be saved while there is time to find out why.
func (c *credentials) savedUntil() time.Time {
	saved, err := c.loadCertificate()
	if err != nil || saved == nil {
		return c.identity.Current().Leaf.NotAfter
	}
	return saved.Leaf.NotAfter
}

// keyring returns the cluster's keyring, from Raft or derived from the cluster secret.
func (s *Server) keyring() (trust.Keyring, error) {
	if k, err := s.raft.Store().Keyring(); err == nil {
		return trust.OpenKeyring(k.CACert, k.CAKey, k.GossipKey, k.PeerSecret)
	}
	if s.creds.ring != nil {
		return *s.creds.ring, nil
	}
	return trust.Keyring{}, errors.New("controlplane: this server does not have the cluster's keyring yet")
}

// recordKeyring stores the keyring in Raft for servers that join later.
func (s *Server) recordKeyring(ctx context.Context) error {
	if _, err := s.raft.Store().Keyring(); err == nil {
		return nil
	}
	if s.creds.ring == nil {
		return errors.New("controlplane: the keyring is not recorded yet: no server with the cluster secret has been the leader")
	}
	r := s.creds.ring
	ring := state.Keyring{CACert: r.CACert, CAKey: r.CAKey, GossipKey: r.Gossip, PeerSecret: r.Peer}
	_, err := s.raft.Apply(ctx, state.SetKeyring{Keyring: ring})
	return err
}
