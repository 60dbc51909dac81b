package simulation

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
	gossip "github.com/tunemesh/tunemesh/internal/mesh"
)

// watched is a mesh in which one stage runs for hours, without a grace period. The agents reach the
// leader through a follower.
type watched struct {
	*mesh
	t    *testing.T
	lead *serverLife
	job  string
}

// watch runs a test with three servers and two agents. It adds nodes that only have a lease, and members
// that only gossip, until there are that many of each.
func watch(t *testing.T, nodes, members int, test func(*watched)) {
	dir, err := os.MkdirTemp(memoryDir(), "simulation-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	synctest.Test(t, func(t *testing.T) {
		m, err := newMesh(plan{seed: 1, servers: 3, agents: 2}, plant{}, dir, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		w, c := &watched{mesh: m, t: t}, newClients(m)
		defer func() {
			c.web.CloseIdleConnections()
			w.must(m.close())
			for _, f := range m.faults {
				t.Error(f)
			}
		}()
		w.must(c.begin())
		c.stop()
		c.running.Wait()
		if first := m.servers[0]; m.leader() == first { // the one that agents try first
			w.must(first.running().raft.TransferLeadership(t.Context(), ""))
		}
		time.Sleep(10 * time.Second)
		w.lead = m.leader().running()
		w.addNodes(nodes - len(m.agents))
		for i := range members - len(m.servers) - len(m.agents) {
			name := fmt.Sprintf("m%d", i)
			member, err := m.joinGossip(m.net.host(name, fmt.Sprintf("10.1.%d.%d", i/250, i%250+1)).boot(), name, gossip.RoleAgent)
			w.must(err)
			defer member.Close()
			time.Sleep(100 * time.Millisecond)
		}
		j := c.newJob(0, plannedJob{stages: []plannedStage{{lines: 1000, pause: time.Minute, ending: endsWell}}})
		if w.job = j.id; !c.create(0, j, w.lead.url()) {
			t.Fatal("the job was not accepted")
		}
		test(w)
	})
}

func (w *watched) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *watched) addNodes(n int) {
	var adding sync.WaitGroup
	for lane := range 100 {
		adding.Go(func() {
			for i := lane; i < n; i += 100 {
				id := fmt.Sprintf("idle-%d", i)
				_, err := w.lead.raft.Apply(w.t.Context(), state.UpsertNode{Node: api.Node{ID: id, Name: id}, At: time.Now()})
				if err == nil {
					_, err = w.lead.dispatch.Heartbeat(id, api.Heartbeat{})
				}
				if err != nil {
					w.t.Error(err)
				}
			}
		})
	}
	adding.Wait()
}

// until waits until something is true and returns the time.
func (w *watched) until(what string, done func() bool) time.Time {
	w.t.Helper()
	for limit := time.Now().Add(6 * time.Minute); !done(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(limit) {
			w.t.Fatalf("waited in vain until %s", what)
		}
	}
	return time.Now()
}

// node returns an agent's node as the leader knows it.
func (w *watched) node(a *agent) api.Node {
	n, err := w.lead.raft.Store().Node(a.id)
	w.must(err)
	w.lead.dispatch.FillNode(&n)
	return n
}

func (w *watched) inGossip(a *agent) bool {
	return slices.ContainsFunc(w.lead.gossip.Members(), func(m gossip.Member) bool { return m.Name == a.id })
}

// attempt returns the newest attempt of the stage.
func (w *watched) attempt() api.Attempt {
	s, _ := w.lead.raft.Store().Stage(w.job, "s0")
	a, _ := w.lead.raft.Store().Attempt(s.Fence)
	return a
}

// calm waits until all is well, and returns the agent that runs the stage.
func (w *watched) calm() *agent {
	w.until("all is well", func() bool {
		return w.attempt().State == api.AttemptRunning &&
			!slices.ContainsFunc(w.agents, func(a *agent) bool { return !w.inGossip(a) || w.node(a).Status != api.NodeAlive })
	})
	// Faults must hit at any time between two heartbeats.
	time.Sleep(20*time.Second + w.shared(time.Now().String()).upTo(20*time.Second))
	synctest.Wait()
	return w.agents[slices.IndexFunc(w.agents, func(a *agent) bool { return a.id == w.attempt().NodeID })]
}

// death has the times from the death of a machine until gossip has lost it, until it has lost its lease,
// and until its stage may run elsewhere.
type death struct{ gossip, lease, moved time.Duration }

func (w *watched) killMachine() (d death) {
	a := w.calm()
	fence, died := w.attempt().Fence, time.Now()
	a.kill(true)
	w.until("the machine is lost and its stage has moved", func() bool {
		old, _ := w.lead.raft.Store().Attempt(fence)
		for at, happened := range map[*time.Duration]bool{
			&d.gossip: !w.inGossip(a), &d.lease: w.node(a).Status == api.NodeDisconnected, &d.moved: old.State == api.AttemptLost,
		} {
			if happened && *at == 0 {
				*at = time.Since(died)
			}
		}
		return min(d.gossip, d.lease, d.moved) > 0
	})
	a.start()
	return d
}

// cutFromGossip checks that a node keeps its lease and its stage although gossip has lost it.
func (w *watched) cutFromGossip() {
	a := w.calm()
	before := w.attempt()
	defer a.host.blockGossip()()
	for end := w.until("gossip has lost the node", func() bool { return !w.inGossip(a) }).Add(90 * time.Second); time.Now().Before(end); {
		if n, now := w.node(a), w.attempt(); n.Status != api.NodeAlive || now.Fence != before.Fence || now.State != api.AttemptRunning {
			w.t.Fatalf("the node is %s; attempt %d is %s, and was %d", n.Status, now.Fence, now.State, before.Fence)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// changeGPUs adds a GPU to a machine, or removes the one it has. It returns how long the leader
// took to know.
func (w *watched) changeGPUs() time.Duration {
	w.calm()
	a, changed := w.agents[0], time.Now()
	n := 1 - int(a.gpus.Load())
	a.gpus.Store(int64(n))
	return w.until("the GPUs are known", func() bool { return len(w.node(a).Capability.GPUs) == n }).Sub(changed)
}

// measure repeats a measurement and describes the range of each of its results.
func measure(rounds int, f func() []time.Duration) (ranges []any) {
	var all [][]time.Duration
	for range rounds {
		all = append(all, f())
	}
	for i := range all[0] {
		order := func(a, b []time.Duration) int { return cmp.Compare(a[i], b[i]) }
		ranges = append(ranges, fmt.Sprintf("%.1f to %.1f s", slices.MinFunc(all, order)[i].Seconds(), slices.MaxFunc(all, order)[i].Seconds()))
	}
	return ranges
}

// Only the suite measures a large mesh, and what leases and the regular detection achieve alone.
// docs/reliability.md has the figures.
func TestFailuresAreNoticedEarly(t *testing.T) {
	suite, rounds := os.Getenv("TUNEMESH_SIMULATION_SEEDS") != "", number("TUNEMESH_SIMULATION_ROUNDS", 1)
	for _, size := range []struct{ nodes, members int }{{2, 5}, {10_000, 100}} {
		t.Run(fmt.Sprintf("%d nodes, %d members", size.nodes, size.members), func(t *testing.T) {
			if size.nodes > 2 && !suite {
				t.Skip("takes half a minute: run make suite NAME=simulation")
			}
			t.Parallel()
			watch(t, size.nodes, size.members, func(w *watched) {
				const figures = "a dead machine is lost by gossip after %s, loses its lease after %s, its stage may move after %s"
				w.t.Logf(figures+"; a GPU is known after %s", measure(rounds, func() []time.Duration {
					d, gpu := w.killMachine(), w.changeGPUs()
					if d.lease > d.gossip+5*time.Second || gpu > 6*time.Second {
						w.t.Errorf("gossip lost a dead machine after %s, its lease ended after %s; a GPU was known after %s", d.gossip, d.lease, gpu)
					}
					return []time.Duration{d.gossip, d.lease, d.moved, gpu}
				})...)
				w.cutFromGossip()
				if !suite {
					return
				}
				w.lead.gossip.OnLost(nil)
				w.t.Logf("with leases alone: "+figures, measure(rounds, func() []time.Duration {
					d := w.killMachine()
					return []time.Duration{d.gossip, d.lease, d.moved}
				})...)
				if size.nodes == 2 {
					w.noGPULoads.Store(true)
					w.t.Logf("with the regular detection alone: a GPU is known after %s", w.changeGPUs().Round(time.Second))
				}
			})
		})
	}
}

func TestAnAgentThatRestartsTooSlowlyToAnswerKeepsItsStage(t *testing.T) {
	t.Parallel()
	watch(t, 2, 5, func(w *watched) {
		a := w.calm()
		before := w.attempt()
		a.kill(false)
		w.lead.dispatch.Suspect(a.id) // as if it had left the gossip
		time.Sleep(12 * time.Second)
		if status := w.node(a).Status; status != api.NodeDisconnected {
			w.t.Errorf("the node is %s while its agent is down", status)
		}
		a.start()
		if w.calm(); w.attempt().Fence != before.Fence {
			w.t.Errorf("attempt %d was replaced by %d", before.Fence, w.attempt().Fence)
		}
	})
}
