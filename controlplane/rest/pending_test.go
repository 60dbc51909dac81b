package rest_test

import (
	"context"
	"encoding/json"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/rest"
)

// A node that nobody had approved yet got the key of the mesh's gossip, and Prometheus was told to
// fetch any address that it named.
func TestOnlyApprovedNodesGetTheGossipKeyAndAreScraped(t *testing.T) {
	keys := [][]byte{[]byte("the key of the mesh's own gossip")}
	m := newMesh(t, func(c *rest.Config) {
		c.Gossip = func() ([]string, [][]byte) { return []string{"10.0.0.5:7702"}, keys }
	})
	admin := m.client(api.RoleAdmin)
	if _, err := admin.SetClusterSettings(t.Context(), api.ClusterSettings{RequireApproval: true}); err != nil {
		t.Fatal(err)
	}
	w := newMachine(t)
	enrolled, err := w.enrol(t, m, m.newToken(t, api.TokenRequest{Role: api.RoleNode}).Token, "ws")
	if err != nil {
		t.Fatal(err)
	}
	node := m.with(enrolled.Credential)
	r := registration(w)
	r.Capability.MetricsAddr = "10.0.0.9:7704"
	check := func(when string, member bool) {
		t.Helper()
		reply, err := node.Register(t.Context(), w.id, r)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(reply.GossipKeys) + len(reply.GossipPeers); (got > 0) != member {
			t.Errorf("%s, the node gets %d gossip keys and %d peers", when, len(reply.GossipKeys), len(reply.GossipPeers))
		}
		if got := m.targets(t); got["10.0.0.9:7704"] != member {
			t.Errorf("%s, the targets are %v", when, got)
		}
	}
	beat := func() bool {
		t.Helper()
		reply, err := node.Heartbeat(t.Context(), w.id, api.Heartbeat{Digest: r.Digest})
		if err != nil {
			t.Fatal(err)
		}
		return reply.Registered
	}
	check("while it is pending", false)
	if !beat() {
		t.Error("a pending node is told to register again and again")
	}
	if _, err := admin.ApproveNode(t.Context(), w.id); err != nil {
		t.Fatal(err)
	}
	if beat() {
		t.Error("an approved node is not told to register again, so it never gets the keys")
	}
	check("once it is approved", true)
	if !beat() {
		t.Error("an approved node is told to register twice")
	}
	if _, err := admin.RejectNode(t.Context(), w.id); err != nil {
		t.Fatal(err)
	}
	check("once it is rejected", false)
}

// rotating is a cluster that counts how often its gossip key was replaced.
type rotating struct {
	rest.Cluster
	times atomic.Int32
}

func (r *rotating) RotateGossipKey(context.Context) (api.GossipKeyStatus, error) {
	r.times.Add(1)
	return api.GossipKeyStatus{}, nil
}
func (r *rotating) IsPeer(string) bool { return false }
func (r *rotating) Pin() []byte        { return nil }

func TestTheGossipKeyIsReplacedWhenANodeIsExcluded(t *testing.T) {
	cluster := &rotating{}
	m := newMesh(t, func(c *rest.Config) { c.Cluster = cluster })
	admin := m.client(api.RoleAdmin)
	w := newMachine(t)
	if _, err := w.enrol(t, m, m.newToken(t, api.TokenRequest{Role: api.RoleNode}).Token, "ws"); err != nil {
		t.Fatal(err)
	}
	for i, step := range []struct {
		do   func() error
		want int32
	}{
		{func() error { return second(admin.ApproveNode(t.Context(), w.id)) }, 0},
		{func() error { return second(admin.RejectNode(t.Context(), w.id)) }, 1},
		{func() error { return second(admin.RejectNode(t.Context(), w.id)) }, 1},
		{func() error { return second(admin.ApproveNode(t.Context(), w.id)) }, 1},
		{func() error { return admin.RemoveNode(t.Context(), w.id, false) }, 2},
	} {
		if err := step.do(); err != nil || cluster.times.Load() != step.want {
			t.Errorf("step %d: the key was replaced %d times, want %d; %v", i, cluster.times.Load(), step.want, err)
		}
	}
}

// targets returns the addresses that Prometheus is told to scrape.
func (m *mesh) targets(t *testing.T) map[string]bool {
	t.Helper()
	resp := m.send(t, "GET", "/api/v1/sd/prometheus", m.tokens[api.RoleMetrics], "")
	defer resp.Body.Close()
	var groups []struct {
		Targets []string `json:"targets"`
	}
	if err := json.NewDecoder(resp.Body).Decode(&groups); err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("targets: %s, %v", resp.Status, err)
	}
	out := map[string]bool{}
	for _, g := range groups {
		for _, target := range g.Targets {
			out[target] = true
		}
	}
	return out
}

// Anybody who reached the port could fill the disks of all servers: each refused enrollment became
// an entry in the Raft log.
func TestRefusedEnrollmentsWriteNothingToTheLog(t *testing.T) {
	m := newMesh(t)
	used := m.newToken(t, api.TokenRequest{Role: api.RoleNode, MaxUses: 1}).Token
	if _, err := newMachine(t).enrol(t, m, used, "ws"); err != nil {
		t.Fatal(err)
	}
	before := m.node.Store().Index()
	for what, token := range map[string]string{"no token": "", "an invented token": "tm_invented",
		"a used token": used, "a user's token": m.tokens[api.RoleUser]} {
		if _, err := newMachine(t).enrol(t, m, token, "ws"); status(err) != http.StatusUnauthorized {
			t.Errorf("%s: %v", what, err)
		}
	}
	if after := m.node.Store().Index(); after != before {
		t.Errorf("refused enrollments wrote %d entries", after-before)
	}
}
