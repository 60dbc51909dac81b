//go:build linux

package chaos

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// smi is a stand-in for nvidia-smi. It finds a GPU if there is a file named after it and the host.
const smi = `#!/bin/sh
[ -e "$0.$(ip netns identify | sed 's/.*-//')" ] || exit 9
case "$*" in
*utilization.gpu*) echo "0, 0, 0, 40" ;;
*) echo "0, NVIDIA Test, GPU-1, 8192, 8192, 550.1, 8.9" ;;
esac
`

// noGossip is a firewall that drops only gossip.
const noGossip = `table inet gossip {
	chain in  { type filter hook input priority 0;  meta l4proto { tcp, udp } th dport ` + gossipPort + ` drop; }
	chain out { type filter hook output priority 0; meta l4proto { tcp, udp } th dport ` + gossipPort + ` drop; }
}`

// sight is what the server knows of a node.
type sight struct {
	api.Node
	// member is nil if gossip has lost the node.
	member *api.GossipMember
}

// until waits until the server's sight of an agent is as wanted, and returns the time. The limit is long
// enough to measure a binary that relies on leases and on the regular detection alone.
func (m *mesh) until(t *testing.T, a *member, what string, wanted func(sight) bool) time.Time {
	t.Helper()
	c := m.client()
	if err := m.eventually(6*time.Minute, func() error {
		nodes, err1 := c.Nodes(t.Context())
		gossip, err2 := c.Gossip(t.Context())
		if err := errors.Join(err1, err2); err != nil {
			return err
		}
		s := sight{Node: nodes[slices.IndexFunc(nodes, func(n api.Node) bool { return n.Name == a.name })]}
		if i := slices.IndexFunc(gossip.Members, func(g api.GossipMember) bool { return g.ID == s.ID }); i >= 0 {
			s.member = &gossip.Members[i]
		}
		if !wanted(s) {
			return fmt.Errorf("it is %s with %d GPUs; in the gossip: %+v", s.Status, len(s.Capability.GPUs), s.member)
		}
		return nil
	}); err != nil {
		t.Fatalf("waited in vain until %s %s: %v", a.name, what, err)
	}
	return time.Now()
}

// A machine gets a GPU and loses it again. Then a busy node is cut off from the gossip, and a machine dies.
func TestGossipFindsADeadMachineAndSparesALivingOne(t *testing.T) {
	needsMesh(t)
	if _, err := exec.LookPath("nft"); err != nil {
		t.Skip("needs the program nft (nftables)")
	}
	if _, err := os.Stat("/dev/nvidiactl"); err == nil {
		t.Skip("needs a machine without an NVIDIA driver, or the agents would not use the stand-in for nvidia-smi")
	}
	t.Parallel() // mostly waits
	tool := filepath.Join(t.TempDir(), "nvidia-smi")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(os.WriteFile(tool, []byte(smi), 0o755))
	// With fewer members, nobody could confirm a suspicion, and it would last 24 s.
	m := start(t, shape{servers: 1, agents: 5, env: []string{"PATH=" + filepath.Dir(tool) + ":" + os.Getenv("PATH")}})
	for _, a := range m.agents {
		m.until(t, a, "has joined", func(s sight) bool { return s.member != nil && s.Status == api.NodeAlive })
	}
	lost := func(s sight) bool { return s.member == nil }

	changing := m.agents[0]
	for _, gpus := range []int{1, 0} {
		if gpus > 0 {
			must(os.WriteFile(tool+"."+changing.name, nil, 0o644))
		} else {
			must(os.Remove(tool + "." + changing.name))
		}
		changed := time.Now()
		took := m.until(t, changing, "has registered again", func(s sight) bool { return len(s.Capability.GPUs) == gpus }).Sub(changed)
		t.Logf("%d GPUs: known after %.1f s", gpus, took.Seconds())
		if took > 15*time.Second {
			t.Fatal("want 5 s, and some more on a busy machine")
		}
		m.until(t, changing, "reports it by gossip", func(s sight) bool { return !lost(s) && s.member.GPUs != nil && *s.member.GPUs == gpus })
	}

	w := newWorkload(m, 1)
	w.prepare(t)
	w.longJob(t, "job_01G0SS1P000000000000000000", 140, "")
	var busy string
	for _, text := range m.runningPIDs(t, 2) {
		busy, _, _ = strings.Cut(text, ":")
	}
	i := slices.IndexFunc(m.agents, func(a *member) bool { return a.name == busy })
	living, dead := m.agents[i], m.agents[(i+1)%5]

	must(living.host.do(func() error {
		nft := exec.Command("nft", "-f", "-")
		nft.Stdin = strings.NewReader(noGossip)
		return nft.Run()
	}))
	cut := time.Now()
	t.Logf("cut off from the gossip: lost by gossip after %.1f s", m.until(t, living, "is lost", lost).Sub(cut).Seconds())

	m.fabric.between("dead", []string{dead.name}, m.fabric.others(dead.name), link{cut: true}) // not even a reset gets out
	died := time.Now()
	dead.kill(0)
	dead.stop(0)
	var unseen time.Time
	disconnected := m.until(t, dead, "has lost its lease", func(s sight) bool {
		if lost(s) && unseen.IsZero() {
			unseen = time.Now()
		}
		return lost(s) && s.Status == api.NodeDisconnected
	})
	t.Logf("a dead machine: lost by gossip after %.1f s, loses its lease after %.1f s",
		unseen.Sub(died).Seconds(), disconnected.Sub(died).Seconds())
	if took := disconnected.Sub(unseen); took > 5*time.Second {
		t.Errorf("the lease ended %s after gossip had lost the node, want at most 5 s", took)
	}

	metrics, counted := m.ask(t.Context(), w.token, m.servers[0].url, "GET", "/metrics", nil, 10*time.Second), map[string]float64{}
	if number(metrics.Body, "lease_expiries_total", "leases", counted); counted["leases"] != 1 {
		t.Errorf("%g leases were lost, want only that of the dead machine (%v)", counted["leases"], metrics.Err)
	}
	if rep := w.checked(t, ""); rep.succeeded != 1 || rep.attempts != 1 {
		t.Errorf("%s: want one job with one attempt", rep)
	}
}
