package rest_test

import (
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/rest"
)

// gossiping is a cluster that sees the server, a reserved node and a node that was removed.
type gossiping struct{ rest.Cluster }

func (gossiping) IsPeer(string) bool { return false }
func (gossiping) Gossip() api.Gossip {
	return api.Gossip{Server: "s1", Members: []api.GossipMember{
		{ID: "s1", Role: "server", Address: "10.0.0.1:7702"},
		{ID: blue["node"][0], Name: secretText, Role: "agent", Address: "10.0.0.2:7702"},
		{ID: "removed", Role: "agent", Address: "10.0.0.3:7702"},
	}}
}

func TestGossipShowsOnlyTheNodesThatTheCallerSees(t *testing.T) {
	m := newMesh(t, func(c *rest.Config) { c.Cluster = gossiping{} })
	m.fill(t)
	for token, want := range map[string]int{m.tokens[api.RoleViewer]: 1, m.in(t, "blue", api.RoleViewer): 2, m.tokens[api.RoleAdmin]: 3} {
		if _, text := m.read(t, "GET", "/api/v1/cluster/gossip", token, ""); strings.Count(text, ":7702") != want {
			t.Errorf("want %d members: %s", want, text)
		}
	}
}

func TestANodeCannotSendPrometheusElsewhere(t *testing.T) {
	m := newMesh(t)
	w := newMachine(t)
	enrolled, err := w.enrol(t, m, m.newToken(t, api.TokenRequest{Role: api.RoleNode}).Token, "ws")
	if err != nil {
		t.Fatal(err)
	}
	for address, listed := range map[string]bool{
		"127.0.0.1:9100": true, "10.0.0.9:7704": true, "[fd00::9]:7704": true,
		"10.0.0.9:6379": false, "169.254.169.254:80": false, "169.254.169.254:7704": false, "203.0.113.7:7704": false,
		"vault.internal:7704": false, "0.0.0.0:7704": false, "127.0.0.2:7704": false, "[fd00::9%x/admin?]:7704": false,
	} {
		r := registration(w)
		r.Capability.MetricsAddr = address
		if _, err := m.with(enrolled.Credential).Register(t.Context(), w.id, r); err != nil {
			t.Fatal(err)
		}
		if got := m.targets(t)[address]; got != listed {
			t.Errorf("%s is a target: %t, want %t", address, got, listed)
		}
	}
}
