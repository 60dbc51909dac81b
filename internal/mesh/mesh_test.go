package mesh_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/tunemesh/tunemesh/internal/mesh"
	"github.com/tunemesh/tunemesh/test/freeport"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var key = bytes.Repeat([]byte{7}, 32)

func member(t *testing.T, c mesh.Config) *mesh.Mesh {
	t.Helper()
	c.BindAddr = "127.0.0.1"
	c.RejoinInterval = 100 * time.Millisecond
	c.SyncInterval = 200 * time.Millisecond
	m, err := mesh.Open(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	})
	return m
}

func waitFor(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(15 * time.Second); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		if ok() {
			return
		}
	}
	t.Fatalf("timed out after 15 s: %s", what)
}

func TestMembersSeeEachOtherAndTheirDocuments(t *testing.T) {
	server := member(t, mesh.Config{Name: "s-1", Key: key, Role: mesh.RoleServer})
	all := []*mesh.Mesh{server}
	for i := range 2 {
		all = append(all, member(t, mesh.Config{
			Name: fmt.Sprintf("n-%d", i), Key: key, Join: []string{server.Addr()},
			Role: mesh.RoleAgent, Document: fmt.Appendf(nil, `{"cores":%d}`, i),
		}))
	}
	for _, m := range all {
		waitFor(t, "three members with their documents", func() bool {
			seen := m.Members()
			return len(seen) == 3 &&
				seen[0].Name == "n-0" && string(seen[0].Document) == `{"cores":0}` && seen[0].Role == mesh.RoleAgent &&
				seen[1].Name == "n-1" && string(seen[1].Document) == `{"cores":1}` && seen[2].Role == mesh.RoleServer
		})
	}
	if err := all[1].Close(); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "the server notices that a member left", func() bool { return len(server.Members()) == 2 })
}

// A member that starts before its peer joins it later. The recovery from a partition depends on
// this too.
func TestAMemberJoinsAPeerThatStartsLater(t *testing.T) {
	port := freeport.Reserve(t)
	agent := member(t, mesh.Config{Name: "agent", Key: key, Join: []string{fmt.Sprintf("127.0.0.1:%d", port)}})
	time.Sleep(200 * time.Millisecond)
	member(t, mesh.Config{Name: "server", Key: key, BindPort: port})
	waitFor(t, "the agent sees the server", func() bool { return len(agent.Members()) == 2 })
}

func TestAMemberWithAnotherKeyCannotJoin(t *testing.T) {
	server := member(t, mesh.Config{Name: "server", Key: key})
	stranger := member(t, mesh.Config{Name: "stranger", Key: bytes.Repeat([]byte{8}, 32), Join: []string{server.Addr()}})
	time.Sleep(time.Second)
	if len(server.Members()) != 1 || len(stranger.Members()) != 1 {
		t.Errorf("members with different keys see each other: %v %v", server.Members(), stranger.Members())
	}
}

func TestAnInvalidConfigIsRefused(t *testing.T) {
	for _, tt := range []struct {
		config mesh.Config
		text   string
	}{
		{mesh.Config{}, "Name is required"},
		{mesh.Config{Name: "a", Key: []byte("short")}, "16, 24 or 32"},
		{mesh.Config{Name: "a", Document: make([]byte, mesh.MaxDocument+1)}, "at most"},
		{mesh.Config{Name: "a", BindAddr: "127.0.0.1", Join: []string{"192.0.2.1:7702"}}, "loopback"},
	} {
		m, err := mesh.Open(tt.config)
		if err == nil {
			m.Close()
		}
		if err == nil || !strings.Contains(err.Error(), tt.text) {
			t.Errorf("got %v, want an error that contains %q", err, tt.text)
		}
	}
}
