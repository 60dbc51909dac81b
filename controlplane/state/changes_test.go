package state_test

import (
	"bytes"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/scheduler"
)

// A reader that follows the changes gets the same result as one that reads everything each time.
func TestFollowingChangesMissesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, err := state.New()
		if err != nil {
			t.Fatal(err)
		}
		backlogs := map[string]state.Backlog{}
		type reserved struct {
			index uint64
			usage scheduler.Used
		}
		nodes := map[string]reserved{}
		var since, restores uint64
		var fences []uint64
		for index := uint64(1); index <= uint64(rapid.IntRange(1, 80).Draw(t, "length")); index++ {
			entry, err := state.Encode(genCommand(t, fences))
			if err != nil {
				t.Fatal(err)
			}
			r, err := s.Apply(index, entry)
			if err != nil {
				t.Fatal(err)
			}
			for _, p := range r.Placed {
				if p.Fence != 0 {
					fences = append(fences, p.Fence)
				}
			}
			if rapid.IntRange(0, 9).Draw(t, "restore") == 0 {
				var snapshot bytes.Buffer
				before := s.Hash()
				if err := s.WriteSnapshot(&snapshot); err != nil {
					t.Fatal(err)
				}
				if err := s.Restore(&snapshot); err != nil {
					t.Fatal(err)
				}
				if after := s.Hash(); after != before {
					t.Fatal("the number of restores must not be part of the snapshot")
				}
			}
			if !rapid.Bool().Draw(t, "read") {
				continue
			}
			v := s.At()
			if n := v.Restores(); n != restores {
				restores, since = n, 0
				clear(backlogs)
				clear(nodes)
			}
			for _, b := range v.BacklogsSince(since) {
				backlogs[b.JobID] = b
			}
			since = v.Index()
			for job := range backlogs {
				if _, ok := v.Backlog(job); !ok {
					delete(backlogs, job) // trimmed
				}
			}
			all := map[string]state.Backlog{}
			for _, b := range v.TransitionBacklogs() {
				all[b.JobID] = b
			}
			if !maps.Equal(all, backlogs) {
				t.Fatalf("following the changes gave the backlogs %+v, want %+v", backlogs, all)
			}

			desired, each := map[string]uint64{}, []string{}
			v.EachNode(func(n *api.Node, index uint64) {
				desired[n.ID], each = index, append(each, n.ID)
				if _, want := v.Desired(n.ID); index != want {
					t.Fatalf("the desired set of %s changed at %d, want %d", n.ID, index, want)
				}
			})
			if !slices.IsSorted(each) || len(each) != len(v.Nodes()) {
				t.Fatalf("EachNode visited %q, want all %d nodes by id", each, len(v.Nodes()))
			}
			for _, n := range v.Nodes() {
				if at := desired[n.ID]; nodes[n.ID].index != at || at == 0 {
					nodes[n.ID] = reserved{at, v.UsageOf(n.ID)}
				}
				want, got := v.UsageOf(n.ID), nodes[n.ID].usage
				if want.CPUCores != got.CPUCores || want.MemoryBytes != got.MemoryBytes ||
					!slices.Equal(want.GPUs, got.GPUs) || !slices.Equal(want.Slots, got.Slots) {
					t.Fatalf("node %s has %+v reserved, but following the changes gave %+v", n.ID, want, got)
				}
			}
			var ready []string
			v.EachReady(func(j *api.Job, st *api.Stage) { ready = append(ready, j.ID+"/"+st.Name) })
			var want []string
			for _, st := range v.ReadyStages() {
				want = append(want, st.JobID+"/"+st.Name)
			}
			if !slices.Equal(ready, want) {
				t.Fatalf("EachReady visited %q, want %q", ready, want)
			}
		}
	})
}

func TestAncestorsComeInTheOrderOfTheJob(t *testing.T) {
	m := newMesh(t)
	p := api.Pipeline{}
	for _, name := range []string{"f", "e", "d", "c", "b", "a"} {
		p.Stages = append(p.Stages, api.StageSpec{Name: name})
	}
	for _, e := range []string{"ab", "ac", "bd", "cd", "ef"} {
		p.Edges = append(p.Edges, api.Edge{From: e[:1], To: e[1:]})
	}
	m.must(state.CreateJob{Spec: api.JobSpec{ID: "j"}, Pipeline: p, At: m.now})
	for _, n := range p.Stages {
		st, err := m.store.Stage("j", n.Name)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, before := range m.store.Ancestors(st) {
			got = append(got, before.Name)
		}
		if want := map[string][]string{"b": {"a"}, "c": {"a"}, "d": {"a", "c", "b"}, "f": {"e"}}[n.Name]; !slices.Equal(got, want) {
			t.Errorf("ancestors of %s: %q, want %q", n.Name, got, want)
		}
	}
}
