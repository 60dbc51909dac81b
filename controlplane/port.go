package controlplane

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/rest"
	"github.com/tunemesh/tunemesh/controlplane/trust"
)

func (s *Server) scheme() string {
	if s.config.PlainHTTP {
		return "http"
	}
	return "https"
}

func (s *Server) isPeer(secret string) bool {
	return s.creds.peer != "" && subtle.ConstantTimeCompare([]byte(secret), []byte(s.creds.peer)) == 1
}

// openPort loads this server's credentials and starts the API. At first, it only serves other
// servers that are looking for their cluster.
func (s *Server) openPort(ctx context.Context, listener net.Listener, address string) error {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return fmt.Errorf("controlplane: %w", err)
	}
	hosts := []string{host}
	if h := hostOf(s.url); h != host {
		hosts = append(hosts, h)
	}
	if s.creds, err = s.openCredentials(ctx, hosts); err != nil {
		return err
	}
	serving, dialing, err := s.openListeners(listener, host, address)
	if err != nil {
		return err
	}
	s.background(func(life context.Context) { s.renewCertificate(life, hosts) })
	s.peers = newPeers(dialing, s.creds.peer)
	s.onClose(func() error { s.peers.close(); return nil })
	if s.bootstrap, err = openBootstrap(s.config.Dir, s.hello); err != nil {
		return err
	}
	var why atomic.Pointer[string]
	why.Store(new("this server is starting"))
	s.waiting = func(text string) { why.Store(&text); s.config.Log.Info(text) }
	s.front.set(s.bootstrap.waitingHandler(s.isPeer, func() string { return *why.Load() }))
	s.serve(serving)
	return nil
}

// openListeners returns the listener of the API and the TLS settings for other servers' APIs, and
// sets those of Raft. With TLS, both share a port. Otherwise Raft has its own, which still admits
// only servers of the cluster.
func (s *Server) openListeners(listener net.Listener, host, address string) (serving net.Listener, dialing *tls.Config, err error) {
	open := func(l net.Listener) *sharedPort {
		port := newSharedPort(l, s.creds.identity, s.log("port"))
		s.onClose(func() error { err := port.Close(); port.wait(); return err })
		return port
	}
	if !s.creds.plain {
		port := open(listener)
		s.raftAddress, s.raftPort = address, port.raft
		return port.http, s.creds.identity.Dialing(), nil
	}
	own, err := net.Listen("tcp", s.config.RaftAddr)
	if err != nil {
		return nil, nil, fmt.Errorf("controlplane: listen for Raft: %w (choose another --raft-addr)", err)
	}
	_, number, err := net.SplitHostPort(own.Addr().String())
	if err != nil {
		return nil, nil, fmt.Errorf("controlplane: %w", errors.Join(err, own.Close()))
	}
	port := open(s.accepted.Listen(own))
	_ = port.http.Close() // there is no API on this port
	s.raftAddress, s.raftPort = net.JoinHostPort(host, number), port.raft
	return listener, nil, nil
}

// serve handles requests until the server is closed.
func (s *Server) serve(listener net.Listener) {
	server := rest.NewHTTPServer(s.knownHosts().Wrap(&s.front), s.log("rest"))
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := server.Serve(listener); err != nil && !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
			s.config.Fatal(fmt.Errorf("controlplane: serve the API: %w", err))
		}
	})
	s.stopServing = sync.OnceValue(func() error {
		defer serving.Wait()
		if s.rest != nil {
			s.rest.Close()
		}
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		if err := server.Shutdown(ctx); err != nil {
			return server.Close() // some requests did not end in time
		}
		return nil
	})
	s.onClose(s.stopServing)
}

// knownHosts returns the names at which clients may reach this server. Other servers may use any,
// because they know the secret that servers share.
func (s *Server) knownHosts() rest.Hosts {
	hostname, _ := os.Hostname()
	names := append([]string{trust.ServerName, hostname}, s.config.AllowedHosts...)
	for _, address := range append([]string{s.url, s.config.HTTPAddr, s.config.Advertise}, s.config.Join...) {
		names = append(names, hostOf(address))
	}
	return rest.Hosts{Names: names, Setting: "--allowed-host", Trusted: func(r *http.Request) bool {
		return s.isPeer(r.Header.Get(api.PeerHeader))
	}}
}

// forwardKey derives the secret with which servers mark forwarded requests. Unlike the one that it is
// derived from, it gives no access.
func forwardKey(peer string) string {
	sum := sha256.Sum256([]byte("tunemesh forwarded 1\n" + peer))
	return hex.EncodeToString(sum[:])
}

// waitingHandler serves the API until this server has a cluster: it serves other
// servers, and tells everyone else what the server is waiting for.
func (b *bootstrap) waitingHandler(isPeer func(string) bool, why func() string) http.Handler {
	mux := http.NewServeMux()
	// read decodes a request of another server, or responds with the problem.
	read := func(w http.ResponseWriter, r *http.Request, in any) bool {
		if !isPeer(r.Header.Get(api.PeerHeader)) {
			refuse(w, refusal(http.StatusForbidden, api.ProblemForbidden,
				"only servers of the cluster may call this: do both have the same cluster secret?"))
			return false
		}
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<20)).Decode(in); err != nil {
			refuse(w, refusal(http.StatusBadRequest, api.ProblemInvalid, "%v", err))
			return false
		}
		return true
	}
	mux.HandleFunc("POST /peer/v1/hello", func(w http.ResponseWriter, r *http.Request) {
		var in api.ServerHello
		if read(w, r, &in) {
			respond(w, b.hello(in))
		}
	})
	mux.HandleFunc("POST /peer/v1/bootstrap", func(w http.ResponseWriter, r *http.Request) {
		var in api.BootstrapRequest
		if !read(w, r, &in) {
			return
		}
		err := b.agree(in)
		if p, ok := errors.AsType[*api.Problem](err); ok {
			refuse(w, p)
		} else if err != nil {
			refuse(w, refusal(http.StatusInternalServerError, "", "%v", err))
		} else {
			w.WriteHeader(http.StatusNoContent)
		}
	})
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) {
		respond(w, map[string]string{"status": "ok"})
	})
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		refuse(w, refusal(http.StatusServiceUnavailable, api.ProblemNotLeader, "%s", why()))
	})
	return mux
}

func respond(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v)
}

func refuse(w http.ResponseWriter, p *api.Problem) {
	w.Header().Set("Content-Type", problem.ContentType)
	if p.Status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", problem.RetryAfter)
	}
	w.WriteHeader(p.Status)
	_ = json.NewEncoder(w).Encode(p)
}
