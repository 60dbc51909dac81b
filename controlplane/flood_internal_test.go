package controlplane

import (
	"crypto/tls"
	"io"
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tunemesh/tunemesh/controlplane/trust"
	"github.com/tunemesh/tunemesh/internal/connlimit"
	"github.com/tunemesh/tunemesh/test/memnet"
)

// While 1,500 connections from the same address say nothing, as behind a NAT that agents share with
// an attacker, requests and Raft's connections still get through at once.
func TestAFloodOfSilentConnectionsStopsNeitherAgentsNorRaft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC))) // the CA is not valid in 2000, where simulated time begins
		ring, err := trust.NewSecret().Keyring()
		if err != nil {
			t.Fatal(err)
		}
		cert, err := ring.Issue("s-1", nil, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		identity, err := trust.NewIdentity(ring.CACert, cert)
		if err != nil {
			t.Fatal(err)
		}
		l := memnet.Listen()
		log := slog.New(slog.DiscardHandler)
		port := newSharedPort(connlimit.New(connlimit.Limits{Idle: 512, IdlePerAddress: 256}, log).Listen(l), identity, log)
		defer port.wait()
		defer port.Close()
		api := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
		go func() { _ = api.Serve(port.http) }()
		defer api.Close()
		go func() {
			for {
				c, err := port.raft.Accept()
				if err != nil {
					return
				}
				_, _ = io.WriteString(c, "raft")
				_ = c.Close()
			}
		}()

		began := time.Now()
		for range 1500 {
			silent, err := memnet.DialContext(t.Context(), "tcp", l.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer silent.Close()
		}
		agent := &http.Client{Transport: &http.Transport{DialContext: memnet.DialContext,
			TLSClientConfig: identity.Dialing(), DisableKeepAlives: true}}
		for range 20 {
			resp, err := agent.Get("https://" + l.Addr().String())
			if err != nil {
				t.Fatalf("a request during the flood: %v", err)
			}
			resp.Body.Close()
			c, err := memnet.DialContext(t.Context(), "tcp", l.Addr().String())
			if err != nil {
				t.Fatalf("a connection of Raft during the flood: %v", err)
			}
			if data, err := io.ReadAll(tls.Client(c, identity.Dialing(trust.ProtocolRaft))); string(data) != "raft" {
				t.Fatalf("a connection of Raft during the flood: %q %v", data, err)
			}
			c.Close()
		}
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the flood caused a wait of %s", waited)
		}
	})
}
