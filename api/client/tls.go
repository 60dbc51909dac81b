package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// serverName is in the certificate of every server that the cluster's own CA has issued. The
// client verifies it instead of the host name, because a server may have any address.
const serverName = "server.tunemesh"

// PinnedTLS returns a configuration that trusts only the servers of one cluster. pin is the
// hash of the CA's public key (see api.JoinToken). The servers send their CA together with
// their own certificate.
func PinnedTLS(pin []byte) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		// The standard verification needs the CA, but only its hash is known before the
		// handshake. VerifyConnection does the whole verification instead.
		InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			return verifyPinned(s.PeerCertificates, pin)
		},
	}
}

// ErrWrongCA is returned if the server does not belong to the cluster of the token.
var ErrWrongCA = errors.New("the server does not belong to the cluster of this token")

func verifyPinned(chain []*x509.Certificate, pin []byte) error {
	if len(chain) == 0 {
		return fmt.Errorf("client: %w: it sent no certificate", ErrWrongCA)
	}
	for _, ca := range chain[1:] {
		if !bytes.Equal(api.CAPin(ca.RawSubjectPublicKeyInfo), pin) {
			continue
		}
		roots := x509.NewCertPool()
		roots.AddCert(ca)
		if _, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, DNSName: serverName,
			KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}); err != nil {
			return fmt.Errorf("client: verify the server's certificate: %w", err)
		}
		return nil
	}
	return fmt.Errorf("client: %w: its certificate is from another CA", ErrWrongCA)
}

// CAOf returns the hash of the CA of a cluster, or nil if the machine trusts the server's certificate
// anyway. Nothing proves that the server is the right one: let the user compare the hash.
func CAOf(ctx context.Context, server string) ([]byte, error) {
	u, err := url.Parse(server)
	if err != nil || u.Scheme != "https" {
		return nil, err
	}
	address := u.Host
	if u.Port() == "" {
		address = net.JoinHostPort(u.Hostname(), "443")
	}
	connect := func(config *tls.Config) (tls.ConnectionState, error) {
		conn, err := (&tls.Dialer{NetDialer: &net.Dialer{Timeout: 5 * time.Second}, Config: config}).DialContext(ctx, "tcp", address)
		if err != nil {
			return tls.ConnectionState{}, &CallError{"connect to " + server, err}
		}
		defer conn.Close()
		return conn.(*tls.Conn).ConnectionState(), nil
	}
	_, err = connect(&tls.Config{MinVersion: tls.VersionTLS12})
	var unknown *tls.CertificateVerificationError
	if !errors.As(err, &unknown) {
		return nil, err
	}
	// The connection is closed at once, so it does not matter with whom it was.
	state, otherErr := connect(&tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: true})
	if otherErr != nil {
		return nil, otherErr
	}
	chain := state.PeerCertificates
	pin := api.CAPin(chain[len(chain)-1].RawSubjectPublicKeyInfo)
	if verifyPinned(chain, pin) != nil {
		return nil, err // it is not a server of ours
	}
	return pin, nil
}
