package controlplane_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Raft's port is open to every program on the machine. A stranger there claims to lead with a high
// term and appends an admin token of its own to the log.
func TestRaftAcceptsNoEntriesFromStrangers(t *testing.T) {
	t.Parallel()
	c := config(t, t.TempDir()) // without TLS for the API, as in `tunemesh dev`
	s := open(t, c)
	defer s.Close()
	secret, token := auth.NewToken("stranger", api.RoleAdmin, time.Now())
	entry, err := state.Encode(state.CreateToken{Token: token})
	if err != nil {
		t.Fatal(err)
	}

	stranger, err := raft.NewTCPTransportWithLogger("127.0.0.1:0", nil, 1, 2*time.Second, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	defer stranger.Close()
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("stranger"), Addr: []byte(stranger.LocalAddr())}
	const term = 1000
	appendEntries := func(commit uint64, entries ...*raft.Log) (uint64, error) {
		var reply raft.AppendEntriesResponse
		err := stranger.AppendEntries("s", raft.ServerAddress(c.RaftAddr),
			&raft.AppendEntriesRequest{RPCHeader: header, Term: term, Entries: entries, LeaderCommitIndex: commit}, &reply)
		return reply.LastLog, err
	}
	last, err := appendEntries(0)
	if err == nil {
		t.Error("the server responded to a stranger's heartbeat")
		_, err = appendEntries(last+1, &raft.Log{Index: last + 1, Term: term, Type: raft.LogCommand, Data: entry})
		t.Logf("appending an entry: %v", err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL()+"/api/v1/tokens?stale", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+secret)
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusUnauthorized || strings.Contains(string(body), "items") {
		t.Errorf("a token that a stranger put into the log got %s: %s", resp.Status, body)
	}
}
