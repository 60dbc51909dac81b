package mesh

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// healTimeout is how fast the membership must recover after a partition has healed.
const healTimeout = 10 * time.Second

// fleet is a mesh on a simulated network: servers that know each other, and agents that know the
// servers.
type fleet struct {
	t       *testing.T
	network *network
	members map[string]*Mesh
}

func newFleet(t *testing.T, servers, agents int) *fleet {
	f := &fleet{t: t, network: newNetwork(), members: map[string]*Mesh{}}
	key := make([]byte, 32)
	var addresses []string
	for i := range servers {
		addresses = append(addresses, f.network.addHost(fmt.Sprintf("s%d", i+1)).address())
	}
	for i := range servers {
		name := fmt.Sprintf("s%d", i+1)
		f.members[name] = f.network.open(t, addresses[i], Config{Name: name, Key: key, Peers: func() []string { return addresses }})
	}
	for i := range agents {
		f.join(fmt.Sprintf("a%d", i+1), addresses)
	}
	return f
}

// join starts an agent that knows these servers.
func (f *fleet) join(name string, servers []string) {
	f.t.Helper()
	f.members[name] = f.network.open(f.t, f.network.addHost(name).address(), Config{Name: name, Key: make([]byte, 32), Join: servers})
}

// memberNames returns the names of the members that a member sees. Their number must match
// memberlist's own.
func (f *fleet) memberNames(name string) []string {
	synctest.Wait()
	var out []string
	for _, m := range f.members[name].Members() {
		out = append(out, m.Name)
	}
	if n := f.members[name].list.NumMembers(); n != len(out) {
		f.t.Errorf("memberlist of %s has %d members, but Members returns %v", name, n, out)
	}
	return out
}

// waitFor waits until every member sees the members that want returns for it, and returns how long
// that took.
func (f *fleet) waitFor(limit time.Duration, want func(name string) []string) time.Duration {
	f.t.Helper()
	for began := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		wrong := ""
		for name := range f.members {
			if got := f.memberNames(name); !slices.Equal(got, want(name)) {
				wrong = fmt.Sprintf("%s sees %v, want %v", name, got, want(name))
				break
			}
		}
		if wrong == "" {
			return time.Since(began)
		}
		if time.Since(began) > limit {
			f.t.Fatalf("after %s: %s", limit, wrong)
		}
	}
}

// sameSide returns a function that returns the members on the same side as a member.
func (f *fleet) sameSide(side func(string) int) func(string) []string {
	return func(name string) []string {
		var out []string
		for other := range f.members {
			if side(other) == side(name) {
				out = append(out, other)
			}
		}
		slices.Sort(out)
		return out
	}
}

func together(string) int { return 0 }

// During a partition, each side removes the other. After the network has healed, every member sees
// all others within 10 s. This uses simulated time and the default intervals.
func TestMembershipRecoversAfterAPartition(t *testing.T) {
	agentsApart := func(name string) int {
		if strings.HasPrefix(name, "a") {
			return 1
		}
		return 0
	}
	alone := func(who string) func(string) int {
		return func(name string) int {
			if name == who {
				return 1
			}
			return 0
		}
	}
	for what, c := range map[string]struct {
		servers, agents int
		side            func(string) int
	}{
		"agents alone":             {3, 2, agentsApart},
		"an agent alone":           {3, 2, alone("a1")},
		"a server alone":           {3, 2, alone("s2")},
		"one server and one agent": {1, 1, agentsApart},
		"every agent alone": {3, 4, func(name string) int {
			if strings.HasPrefix(name, "a") {
				return int(name[1])
			}
			return 0
		}},
		"a dozen in halves": {3, 9, func(name string) int { return int(name[len(name)-1]) % 2 }},
	} {
		t.Run(what, func(t *testing.T) {
			var slowest, slowestSplit time.Duration
			// memberlist gossips to dead members for another 30 s before it forgets them.
			for _, hold := range []time.Duration{0, 40 * time.Second, 2 * time.Minute} {
				synctest.Test(t, func(t *testing.T) {
					f := newFleet(t, c.servers, c.agents)
					f.waitFor(healTimeout, f.sameSide(together))
					f.network.split(func(from, to string) bool { return c.side(from) != c.side(to) })
					// If no other member confirms a suspicion, it lasts 24 s, and longer with more
					// members.
					split := f.waitFor(10*time.Minute, f.sameSide(c.side))
					time.Sleep(hold)
					f.waitFor(0, f.sameSide(c.side))
					f.network.heal()
					took := f.waitFor(healTimeout, f.sameSide(together))
					slowest, slowestSplit = max(slowest, took), max(slowestSplit, split)
				})
			}
			t.Logf("separated after at most %s, recovered after at most %s", slowestSplit, slowest)
		})
	}
}

// A killed member can come back with the same name at another address, as an agent with a random
// port does.
func TestAKilledMemberCanComeBackAtAnotherAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3, 2)
		f.waitFor(healTimeout, f.sameSide(together))
		f.network.kill("a1")
		without := func(string) []string { return []string{"a2", "s1", "s2", "s3"} }
		dead := f.members["a1"]
		delete(f.members, "a1")
		f.waitFor(time.Minute, without)
		f.join("a1", []string{f.members["s1"].Addr()})
		took := f.waitFor(healTimeout, f.sameSide(together))
		t.Logf("visible to all members after %s", took)
		if f.members["a1"].Addr() == dead.Addr() {
			t.Error("the member has the same address as before")
		}
	})
}

// memberlist's Shutdown returns while a probe still waits for a member that does not respond.
// synctest fails the test if a goroutine is left at its end.
func TestCloseWaitsForAProbeInProgress(t *testing.T) {
	for _, after := range []time.Duration{1200 * time.Millisecond, 1700 * time.Millisecond, 3 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t, 2, 0)
			f.waitFor(healTimeout, f.sameSide(together))
			f.network.split(func(string, string) bool { return true })
			time.Sleep(after)
		})
	}
}

// memberlist's own exchange would take up to 30 s.
func TestANewDocumentReachesTheServersAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3, 2)
		time.Sleep(time.Minute) // until the exchanges that follow a join are over
		if err := f.members["a1"].SetDocument([]byte("two GPUs")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
		for _, server := range []string{"s1", "s2", "s3"} {
			if got := f.members[server].Members()[0]; string(got.Document) != "two GPUs" {
				t.Errorf("%s has the document %q of %s", server, got.Document, got.Name)
			}
		}
	})
}

// A node behind NAT once lost its lease when its router restarted.
func TestOnlyAMemberThatCouldBeReachedIsReportedAsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3, 1)
		lost := make(chan string, 100)
		server := f.members["s1"]
		server.OnLost(func(name string) { lost <- name })
		hidden := f.network.addHost("hidden")
		hidden.advertised = net.IPv4(192, 168, 0, 2)
		f.network.open(t, hidden.address(), Config{Name: "hidden", Key: make([]byte, 32), Join: []string{server.Addr()}})
		time.Sleep(3 * time.Second)
		if seen := f.memberNames("s1"); !slices.Contains(seen, "hidden") {
			t.Fatalf("the server sees only %v", seen)
		}
		f.network.kill("hidden")
		f.network.kill("a1")
		time.Sleep(time.Minute)
		if seen := f.memberNames("s1"); len(seen) != 3 || len(lost) != 1 || <-lost != "a1" {
			t.Errorf("the server sees %v; want only the servers, and only a1 reported as lost", seen)
		}
	})
}
