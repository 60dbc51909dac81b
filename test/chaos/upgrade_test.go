//go:build linux

package chaos

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// nextBuild builds this source tree as a release that speaks the next protocol
// version, in which draining a node is a newer command. The changed files replace
// the real ones only for the compiler (go build -overlay).
func nextBuild(t *testing.T) string {
	t.Helper()
	dir, root := t.TempDir(), sourceDir()
	next := api.ProtocolVersion + 1
	replace := map[string]string{}
	for _, c := range []struct{ file, old, new string }{
		{"api/doc.go", fmt.Sprintf("const ProtocolVersion = %d\n", api.ProtocolVersion), fmt.Sprintf("const ProtocolVersion = %d\n", next)},
		{"controlplane/state/cmd_change_node.go", "[SetDrain](protocol{version: 1, since: 1})",
			fmt.Sprintf("[SetDrain](protocol{version: 2, since: %d})", next)},
	} {
		path, err := filepath.Abs(filepath.Join(root, c.file))
		if err != nil {
			t.Fatal(err)
		}
		source, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Contains(source, []byte(c.old)) {
			t.Fatalf("%s has no %q", c.file, c.old)
		}
		replace[path] = filepath.Join(dir, filepath.Base(path))
		if err := os.WriteFile(replace[path], bytes.Replace(source, []byte(c.old), []byte(c.new), 1), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	config, binary := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "tunemesh-next")
	if err := os.WriteFile(config, overlay, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := buildBinary(root, binary, "chaos-next", "-overlay", config); err != nil {
		t.Fatal(err)
	}
	return binary
}

// T12: servers and agents are upgraded one after another to a build that speaks the
// next protocol version, under load: nothing is lost and trainers keep running. While
// one server speaks the old version, the others may go back to it, and a command of
// the next version is refused. Agents may always go back. Once all servers speak the
// next version, a server that goes back stops and says why.
func TestARollingUpgrade(t *testing.T) {
	needsMesh(t)
	t.Parallel()
	old, next := builtBinary, nextBuild(t)
	m := start(t, shape{servers: 3, agents: 2, binary: old})
	w := newWorkload(m, 1)
	if err := w.begin(3); err != nil {
		t.Fatal(err)
	}
	if err := m.eventually(30*time.Second, func() error {
		if len(m.trainers()) < 2 {
			return errors.New("no stage is running")
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	servers, agents := m.servers, m.agents
	before := m.protocol(t)
	m.roll(t, next, servers[:2]...)
	m.newerCommandWaits(t, servers[0])
	m.roll(t, old, servers[1], servers[0])
	m.roll(t, next, append(append([]*member(nil), servers...), agents...)...)
	m.roll(t, old, agents...)
	m.roll(t, next, agents...)
	if after := m.protocol(t); after != before+1 {
		t.Errorf("the upgraded servers speak protocol version %d, want %d", after, before+1)
	}
	if err := m.eventually(30*time.Second, func() error { return m.drainNothing(t) }); err != nil {
		t.Errorf("a command of the next version is refused although all servers speak it: %v", err)
	}
	m.goesBack(t, servers[2], old, next)
	w.paused.Store(true)
	rep := w.checked(t, "")
	if rep.lost > 0 {
		t.Errorf("%d attempts were lost in a rolling upgrade", rep.lost)
	}
	for _, f := range newStorm(w).equalStates() {
		t.Error(f)
	}
}

// drainNothing proposes the command that is newer in the next build, without an
// effect: the node takes attempts already.
func (m *mesh) drainNothing(t *testing.T) error {
	c := m.client()
	nodes, err := c.Nodes(t.Context())
	if err != nil {
		return err
	}
	_, err = c.DrainNode(t.Context(), nodes[0].ID, false)
	return err
}

// newerCommandWaits checks that an upgraded leader proposes no newer command while
// another server cannot read it.
func (m *mesh) newerCommandWaits(t *testing.T, upgraded *member) {
	t.Helper()
	if err := m.eventually(60*time.Second, func() error {
		if leader := m.leader(); leader != upgraded {
			return errors.Join(fmt.Errorf("%s does not lead", upgraded.name), m.client().TransferLeadership(t.Context(), upgraded.name))
		}
		err := m.drainNothing(t)
		if err == nil || !strings.Contains(err.Error(), "upgrade all servers first") {
			return fmt.Errorf("a command that one server cannot read: %v, want that it is refused", err)
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
}

// protocol returns the protocol version of the first server.
func (m *mesh) protocol(t *testing.T) int {
	t.Helper()
	v, err := m.client(m.servers[0].url).Version(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return v.Protocol
}

// roll replaces one member after another. It waits until each is back.
func (m *mesh) roll(t *testing.T, binary string, members ...*member) {
	t.Helper()
	for _, s := range members {
		held := 0
		for _, text := range m.trainers() {
			if strings.HasPrefix(text, s.name+":") && strings.Contains(text, " shim ") {
				held++
			}
		}
		s.restart(append([]string{binary}, s.argv[1:]...))
		if s.url != "" {
			if err := m.awaitReady(60*time.Second, s); err != nil {
				t.Fatal(err)
			}
			continue
		}
		if held > 0 {
			t.Logf("%s was replaced while it ran %d stages", s.name, held)
		}
		if err := m.eventually(20*time.Second, func() error {
			if m.scrape(t.Context(), s) == nil {
				return fmt.Errorf("%s does not respond yet", s.name)
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
}

// goesBack downgrades a server although all servers speak the next protocol version.
// It stops at the first entry that it cannot read, and its log says why. The others
// are not affected, and the newer program takes its place again.
func (m *mesh) goesBack(t *testing.T, s *member, old, next string) {
	t.Helper()
	before, err := os.ReadFile(s.log)
	if err != nil {
		t.Fatal(err)
	}
	s.restart(append([]string{old}, s.argv[1:]...))
	if err := m.eventually(60*time.Second, func() error {
		_ = m.drainNothing(t) // should the server have started from a newer snapshot
		log, err := os.ReadFile(s.log)
		if err == nil && !bytes.Contains(log[len(before):], []byte("this server is older than the cluster")) {
			err = fmt.Errorf("%s was downgraded, is not ready, and does not say why", s.name)
		}
		return err
	}); err != nil {
		t.Error(err)
	}
	s.replace(append([]string{next}, s.argv[1:]...))
	s.kill(100 * time.Millisecond) // in case the old program is still running
	if err := m.awaitReady(60*time.Second, m.servers...); err != nil {
		t.Fatal(err)
	}
}
