package controlplane

import (
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/controlplane/trust"
	"github.com/tunemesh/tunemesh/internal/wait"
)

// credentials authenticate a server. They come from the cluster secret, from a join token, or from
// the data folder, where both are saved.
type credentials struct {
	dir string
	// secret and ring are nil unless this server was given the cluster secret. Other servers read
	// the keyring from Raft.
	secret *trust.Secret
	ring   *trust.Keyring
	// peer authenticates calls between servers; gossip encrypts the gossip.
	peer   string
	gossip []byte
	caCert []byte // PEM
	// identity authenticates this server to others. With plain, only Raft uses it.
	identity *trust.Identity
	plain    bool
}

func (c *credentials) path(name string) string { return filepath.Join(c.dir, name) }

// openCredentials loads or creates this server's credentials. hosts are the names and addresses in
// its certificate, besides trust.ServerName.
func (s *Server) openCredentials(ctx context.Context, hosts []string) (*credentials, error) {
	c := &credentials{dir: s.config.Dir, plain: s.config.PlainHTTP}
	if err := c.findSecret(s.config.ClusterSecret, s.config.Bootstrap); err != nil {
		return nil, err
	}
	switch joined, err := c.load(); {
	case err != nil:
		return nil, err
	case c.secret != nil:
		ring, err := c.secret.Keyring()
		if err != nil {
			return nil, err
		}
		c.ring, c.peer, c.gossip = &ring, ring.Peer, ring.Gossip
		if err := c.loadGossipKey(); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if c.caCert == nil {
			c.caCert = ring.CACert
			if err := writePrivate(c.path("ca.pem"), string(ring.CACert)); err != nil {
				return nil, err
			}
		}
	case joined:
	case s.config.JoinToken != "" && len(s.config.Join) > 0:
		if err := s.admit(ctx, c, hosts); err != nil {
			return nil, err
		}
	default:
		return nil, errors.New("controlplane: this server has no cluster yet: use --bootstrap for a cluster of one server, --bootstrap-expect with --join and --cluster-secret-file for a new cluster of several, or --join with --token-file to join an existing one")
	}
	if c.plain {
		return c, c.identifyForRaft(s.id)
	}
	cert, err := c.loadCertificate()
	if err != nil {
		return nil, err
	}
	if c.ring != nil && (trust.Due(cert, time.Now()) || !names(cert, hosts)) {
		if cert, err = c.ring.Issue(s.id, hosts, time.Now()); err == nil {
			err = c.saveCertificate(cert)
		}
		if err != nil {
			return nil, err
		}
	}
	c.identity, err = trust.NewIdentity(c.caCert, cert)
	return c, err
}

// identifyForRaft creates the identity of a server without TLS for the API. It is not saved, because
// it takes only the secret of the servers to create another.
func (c *credentials) identifyForRaft(id string) error {
	ring, err := trust.RaftKeyring(c.peer)
	if err != nil {
		return err
	}
	cert, err := ring.Issue(id, nil, time.Now())
	if err != nil {
		return err
	}
	c.identity, err = trust.NewIdentity(ring.CACert, cert)
	return err
}

// names reports whether a certificate is valid for all hosts.
func names(cert *tls.Certificate, hosts []string) bool {
	for _, h := range hosts {
		if cert.Leaf.VerifyHostname(h) != nil {
			return false
		}
	}
	return true
}

// findSecret uses the given cluster secret or the one saved by an earlier start. If there is none
// and create is set, it generates one.
func (c *credentials) findSecret(given string, create bool) error {
	kept, err := readPrivate(c.path("cluster.secret"))
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return err
	case given == "" && kept == "" && !create:
		return nil
	case given == "" && kept == "":
		given = trust.NewSecret().String()
	case given == "":
		given = kept
	case kept != "" && kept != given:
		return fmt.Errorf("controlplane: the data folder %s belongs to another cluster: it was set up with another cluster secret", c.dir)
	}
	secret, err := trust.ParseSecret(given)
	if err != nil {
		return err
	}
	c.secret = &secret
	if kept == given {
		return nil
	}
	return writePrivate(c.path("cluster.secret"), given)
}

// load reads the credentials that an earlier start saved. joined reports whether they are complete.
func (c *credentials) load() (joined bool, err error) {
	if data, err := os.ReadFile(c.path("ca.pem")); err == nil {
		c.caCert = data
	} else if !errors.Is(err, fs.ErrNotExist) {
		return false, fmt.Errorf("controlplane: %w", err)
	}
	if c.secret != nil {
		return false, nil
	}
	if c.peer, err = readPrivate(c.path("peer.secret")); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	err = c.loadGossipKey()
	return err == nil, err
}

// loadGossipKey reads the last key that this server used for gossip.
func (c *credentials) loadGossipKey() error {
	text, err := readPrivate(c.path("gossip.key"))
	if err != nil {
		return err
	}
	key, err := hex.DecodeString(text)
	if err != nil {
		return fmt.Errorf("controlplane: %s: %w", c.path("gossip.key"), err)
	}
	c.gossip = key
	return nil
}

// admit sends the join token to a server of the cluster and saves the credentials that it returns.
func (s *Server) admit(ctx context.Context, c *credentials, hosts []string) error {
	token, err := api.ParseToken(s.config.JoinToken)
	if err != nil {
		return err
	}
	if token.Role != "" && token.Role != api.RoleServer {
		return fmt.Errorf("controlplane: the join token has the role %s, but a server needs the role server: create one with `tunemesh token create --role server`", token.Role)
	}
	if !s.config.PlainHTTP && len(token.CA) == 0 {
		return errors.New("controlplane: the join token is incomplete, it must start with M1: copy all of the output of `tunemesh token create --role server`")
	}
	request := api.AdmitRequest{ID: s.id, Name: s.config.Name}
	var key *ecdsa.PrivateKey
	if !s.config.PlainHTTP {
		if key, request.CSR, err = trust.Request(s.id, hosts); err != nil {
			return err
		}
	}
	var servers []string
	for _, j := range s.config.Join {
		servers = append(servers, (&peers{scheme: s.scheme()}).base(j))
	}
	cp := client.New(client.Config{Servers: servers, Token: s.config.JoinToken, UserAgent: "tunemesh-server/" + s.config.Version.Version})
	defer cp.Close()
	var reply api.AdmitReply
	for {
		if reply, err = cp.Admit(ctx, request); err == nil {
			break
		}
		if status := statusOf(err); status/100 == 4 && status != http.StatusTooManyRequests {
			return fmt.Errorf("controlplane: the cluster refuses this server: %w", err)
		}
		s.config.Log.Warn("cannot reach the cluster to join it; retrying", "servers", servers, "error", err)
		if err := wait.Sleep(ctx, 2*time.Second); err != nil {
			return err
		}
	}
	c.peer, c.gossip, c.caCert = reply.Secret, reply.GossipKey, reply.CA
	if key != nil {
		if public, err := trust.PublicKey(reply.CA); err != nil || string(api.CAPin(public)) != string(token.CA) {
			return errors.New("controlplane: the response has a different CA than the join token: someone may be intercepting the connection")
		}
		cert, err := trust.Certificate(reply.Certificate, reply.CA, key)
		if err != nil {
			return err
		}
		if err := c.saveCertificate(cert); err != nil {
			return err
		}
		if err := writePrivate(c.path("ca.pem"), string(reply.CA)); err != nil {
			return err
		}
	}
	if err := writePrivate(c.path("gossip.key"), hex.EncodeToString(reply.GossipKey)); err != nil {
		return err
	}
	// This file comes last, because load takes it as proof that the others are complete.
	return writePrivate(c.path("peer.secret"), reply.Secret)
}

func (c *credentials) saveCertificate(cert *tls.Certificate) error {
	if c.plain {
		return nil
	}
	key, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	if err != nil {
		return fmt.Errorf("controlplane: %w", err)
	}
	text := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Certificate[0]})) +
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	return writePrivate(c.path("server.pem"), text)
}

// loadCertificate returns this server's certificate, or nil if it has none.
func (c *credentials) loadCertificate() (*tls.Certificate, error) {
	data, err := os.ReadFile(c.path("server.pem"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("controlplane: %w", err)
	}
	pair, err := tls.X509KeyPair(data, data)
	if err != nil {
		return nil, fmt.Errorf("controlplane: %s: %w", c.path("server.pem"), err)
	}
	key, ok := pair.PrivateKey.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("controlplane: %s does not contain an ECDSA key", c.path("server.pem"))
	}
	return trust.Certificate(pair.Certificate[0], c.caCert, key)
}

// pin returns the hash of the CA's public key that tokens contain, or nil without TLS.
func (c *credentials) pin() []byte {
	if c.plain {
		return nil
	}
	return pinOf(c.caCert)
}

// pinOf returns the hash of the public key in a certificate, or nil if it is invalid.
func pinOf(caCert []byte) []byte {
	public, err := trust.PublicKey(caCert)
	if err != nil {
		return nil
	}
	return api.CAPin(public)
}
