package rest_test

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/consensus"
	"github.com/tunemesh/tunemesh/controlplane/rest"
)

// deposed is a server that no longer leads but does not know it, because it was partitioned or
// frozen.
type deposed struct {
	rest.Raft
	cut atomic.Bool
}

func (d *deposed) ConsistentRead(ctx context.Context) error {
	if d.cut.Load() {
		return &consensus.NotLeaderError{}
	}
	return d.Raft.ConsistentRead(ctx)
}

// Found by the chaos tests: a leader that had been frozen told an agent that an attempt was
// stale, although the new leader had placed it. The agent discarded the attempt's work and had
// to start it again. Only the confirmed leader may call a fence stale.
func TestADeposedLeaderDoesNotCallFencesStale(t *testing.T) {
	server := &deposed{}
	m := newMesh(t, func(c *rest.Config) { server.Raft, c.Raft = c.Raft, server })
	server.cut.Store(true)
	body, _ := json.Marshal(api.EventBatch{FirstSeq: 1, Events: []api.Event{}})
	resp := m.send(t, "POST", "/agent/v1/attempts/999999/events", m.tokens[api.RoleNode], string(bytes.TrimSpace(body)))
	resp.Body.Close()
	if resp.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("an unknown fence: %s, want 503", resp.Status)
	}
}
