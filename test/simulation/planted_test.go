package simulation

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"
	"time"
)

// The checks must be able to fail. Each of these meshes has a planted bug, and a few seeds of a
// suitable fault must find it. The same plans must find nothing without the bug.
//
// A seed does not decide the order of goroutines, so one chance per seed would be a matter of luck.
// Each plan gives its bug several, and the first seed almost always finds it. If more are needed,
// the faults or the clients have stopped reaching the bug: repair them instead of adding seeds.
func TestPlantedBugsAreFound(t *testing.T) {
	if os.Getenv("TUNEMESH_SIMULATION_SEEDS") == "" {
		t.Skip("takes a minute: run make suite NAME=simulation")
	}
	for _, tt := range []struct {
		name   string
		broken func() plant
		kind   string        // the fault that reveals the bug
		every  time.Duration // how often it happens
		want   []string      // one of these violations must be found
	}{
		{"a crash takes fsynced entries along", func() plant { return plant{forgottenEntries: 8} },
			killAll, 15 * time.Second, []string{"I1", "I9"}},
		{"a stale fence is accepted", func() plant { return plant{staleFences: true} }, lateResult, 15 * time.Second, []string{"I3"}},
		{"each server serves reads", func() plant { return plant{staleReads: true} }, cutServers, 15 * time.Second, []string{"I9"}},
		{"a restarted agent forgets what runs", func() plant { return plant{forgetfulLauncher: true} },
			killAgent, 10 * time.Second, []string{"I8"}},
		{"the event store loses lines", func() plant { return plant{drops: oneIn(20)} }, resetConns, 20 * time.Second, []string{"I5"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			const seeds = 5
			for seed := range uint64(seeds) {
				p := newPlan(seed).with(tt.kind, tt.every)
				o := simulate(t, p, tt.broken())
				if v := firstMatch(o.violations, tt.want); v != "" {
					t.Logf("found at seed %d: %s", seed, v)
					if o = simulate(t, p, plant{}); len(o.violations) > 0 {
						t.Errorf("also found without the bug: %s", strings.Join(o.violations, "\n"))
					}
					return
				}
			}
			t.Errorf("not found within %d seeds", seeds)
		})
	}
}

// with returns the plan with only one kind of fault, again and again.
func (p plan) with(kind string, every time.Duration) plan {
	r := rand.New(rand.NewPCG(p.seed, 2))
	p.faults = nil
	for at := every; at+every < p.length; at += every {
		f := fault{at: at, kind: kind, target: r.IntN(p.servers), holds: time.Second}
		f.other = (f.target + 1) % p.servers
		switch kind {
		case cutServers:
			f.holds = every / 2
		case killAgent: // each in turn, because all stages may run on one of them
			f.target = len(p.faults) % p.agents
		case lateResult:
			f.holds = pastLease(r)
		}
		p.faults = append(p.faults, f)
	}
	for i := range p.jobs {
		p.jobs[i].cancelAt = 0
		for k := range p.jobs[i].stages {
			p.jobs[i].stages[k] = plannedStage{lines: 12, pause: 2 * time.Second, ending: endsWell, bare: true}
			if kind == resetConns { // needs several lines per batch
				p.jobs[i].stages[k].lines, p.jobs[i].stages[k].pause = 80, 300*time.Millisecond
			}
		}
	}
	return p
}

// firstMatch returns a violation that starts with one of the words.
func firstMatch(violations, words []string) string {
	for _, v := range violations {
		for _, w := range words {
			if strings.HasPrefix(v, w+":") {
				return v
			}
		}
	}
	return ""
}

// oneIn returns a function that is true once in n calls.
func oneIn(n int) func() bool {
	var mu sync.Mutex
	r := rand.New(rand.NewPCG(1, 1))
	return func() bool {
		mu.Lock()
		defer mu.Unlock()
		return r.IntN(n) == 0
	}
}

// The same seed must always give the same plan.
func TestASeedAlwaysGivesTheSamePlan(t *testing.T) {
	same := fmt.Sprintf("%+v", newPlan(7))
	if again := fmt.Sprintf("%+v", newPlan(7)); again != same {
		t.Errorf("the same seed gives two plans:\n%s\n%s", same, again)
	}
	if other := fmt.Sprintf("%+v", newPlan(8)); other == same {
		t.Error("two seeds give the same plan")
	}
	kinds := map[string]bool{}
	for seed := range uint64(200) {
		for _, f := range newPlan(seed).faults {
			kinds[f.kind] = true
		}
	}
	if want := len(serverFaults) + len(netFaults) + len(agentFaults) + len(gossipFaults); len(kinds) != want {
		t.Errorf("200 seeds have faults of %d kinds, want %d", len(kinds), want)
	}
}
