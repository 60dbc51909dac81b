package controlplane

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/connlimit"
	"github.com/tunemesh/tunemesh/controlplane/trust"
)

// While 1,500 connections from the same address say nothing, as behind a NAT that agents share with
// an attacker, requests and Raft's connections still get through at once.
func TestAFloodOfSilentConnectionsStopsNeitherAgentsNorRaft(t *testing.T) {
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
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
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

	for range 1500 {
		silent, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
	}
	agent := &http.Client{Transport: &http.Transport{TLSClientConfig: identity.Dialing(), DisableKeepAlives: true}}
	var slowest time.Duration
	for range 20 {
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+l.Addr().String(), nil)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := agent.Do(req)
		if err != nil {
			t.Fatalf("a request during the flood, after %s: %v", time.Since(began), err)
		}
		resp.Body.Close()
		cancel()
		c, err := port.raft.Dial(l.Addr().String(), 3*time.Second)
		if err != nil {
			t.Fatalf("a connection of Raft during the flood: %v", err)
		}
		if data, err := io.ReadAll(c); string(data) != "raft" {
			t.Fatalf("a connection of Raft during the flood: %q %v", data, err)
		}
		c.Close()
		slowest = max(slowest, time.Since(began))
	}
	t.Logf("the slowest request and Raft connection together took %s", slowest)
}
