package state_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// by sends a command as somebody.
func (m *mesh) by(name string, c state.Command) state.Command {
	return state.Attribute(state.WithActor(context.Background(), &api.AuditEvent{At: m.now, Name: name, TokenID: "token_" + name}), c)
}

// checkAudit checks the entries that are in the state, and returns them as texts.
func checkAudit(t *testing.T, v state.View) []string {
	t.Helper()
	entries, parts := v.AuditLog()
	var chain api.AuditChain
	var out []string
	for i, e := range entries {
		if err := chain.Check(e); err != nil && (i > 0 || len(parts) == 0) {
			t.Error(err)
		}
		out = append(out, fmt.Sprintf("%s %s %s: %s", e.Name, e.Action, e.Object, e.Result))
	}
	return out
}

func TestTheAuditLogHasWhatPeopleDidAlsoIfItWasRefused(t *testing.T) {
	m := newMesh(t)
	m.must(m.by("anna", state.CreateJob{Spec: api.JobSpec{ID: "j1"}, Pipeline: chain("a"), At: m.now}))
	m.must(state.PlaceAttempts{Placements: []state.Placement{{JobID: "j1", Stage: "a", NodeID: "n1", At: m.now}}}) // of the leader
	m.refused(state.ErrNotFound, "j2", m.by("bert", state.CancelJob{JobID: "j2", At: m.now}))
	m.refused(state.ErrChanged, "", m.by("bert", state.IfUnchanged(state.DeleteJob{JobID: "j1", At: m.now}, state.KindJob, "j1", 7)))
	m.must(m.by("bert", state.CancelJob{JobID: "j1", At: m.now}))
	got, want := checkAudit(t, m.store.View), []string{
		"anna create-job job/j1: done", "bert cancel-job job/j2: not found", "bert delete-job job/j1: changed", "bert cancel-job job/j1: done",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestEveryManipulationOfTheAuditLogIsNamed(t *testing.T) {
	m := newMesh(t)
	for i := range 9 {
		m.must(m.by("anna", state.SetClusterSettings{Settings: api.ClusterSettings{Retention: api.Retention{Days: i}}}))
	}
	whole, _ := m.store.AuditLog()
	for want, change := range map[string]func([]api.AuditEntry) []api.AuditEntry{
		"": func(l []api.AuditEntry) []api.AuditEntry { return l },
		"entry 4 was changed: its hash does not match what it says": func(l []api.AuditEntry) []api.AuditEntry { l[3].Name = "bert"; return l },
		"entry 4 was replaced: entry 5 contains another hash of it": func(l []api.AuditEntry) []api.AuditEntry {
			l[3].Name = "bert"
			l[3].Hash = l[3].Sum()
			return l
		},
		"entry 4 is missing":                              func(l []api.AuditEntry) []api.AuditEntry { return slices.Delete(l, 3, 4) },
		"entries 1 to 3 are missing":                      func(l []api.AuditEntry) []api.AuditEntry { return l[3:] },
		"entry 4 is out of place: it comes after entry 5": func(l []api.AuditEntry) []api.AuditEntry { l[3], l[4] = l[4], l[3]; return l },
	} {
		var chain api.AuditChain
		var faults []string
		for _, e := range change(slices.Clone(whole)) {
			if err := chain.Check(e); err != nil {
				faults = append(faults, err.Error())
			}
		}
		if want == "" && len(faults) > 0 || want != "" && !slices.Contains(faults, want) {
			t.Errorf("got %q, want %q", faults, want)
		}
	}
}

func TestAnArchivedPartOfTheAuditLogMustFollowTheLast(t *testing.T) {
	m := newMesh(t)
	for range 6 {
		m.must(m.by("anna", state.SetClusterSettings{}))
	}
	m.refused(state.ErrInvalid, "newest is 6", state.ArchiveAudit{Part: state.AuditPart{First: 1, Last: 6}})
	for _, c := range []struct {
		first, last uint64
		done        bool
	}{{1, 3, true}, {1, 3, false}, {5, 5, false}, {4, 4, true}} {
		if r := m.must(state.ArchiveAudit{Part: state.AuditPart{First: c.first, Last: c.last}}); r.Created != c.done {
			t.Errorf("entries %d to %d: created %t, want %t", c.first, c.last, r.Created, c.done)
		}
	}
	if entries, parts := m.store.AuditLog(); len(entries) != 2 || len(parts) != 2 || entries[0].Seq != 5 {
		t.Errorf("%d entries and %d parts are left: %+v", len(entries), len(parts), entries)
	}
	checkAudit(t, m.store.View)
}

func TestARestoreContinuesTheAuditLog(t *testing.T) {
	m := newMesh(t)
	m.must(m.by("anna", state.SetClusterSettings{}))
	m.must(m.by("anna", state.SetClusterSettings{}))
	var backup bytes.Buffer
	if err := m.store.WriteSnapshot(&backup); err != nil {
		t.Fatal(err)
	}
	m.must(m.by("bert", state.SetClusterSettings{}))
	fresh := newMesh(t)
	fresh.must(fresh.by("carl", state.SetClusterSettings{}))
	for name, c := range map[string]struct {
		cluster *mesh
		want    string
	}{"the same cluster": {m, "anna anna bert"}, "a new cluster": {fresh, "anna anna carl"},
		"one without entries": {newMesh(t), "anna anna"}} {
		restored, err := state.New()
		if err == nil {
			err = restored.Restore(bytes.NewReader(backup.Bytes()))
		}
		if err == nil {
			err = restored.AdaptTo(c.cluster.store.At(), 1000)
		}
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, text := range checkAudit(t, restored.View) {
			names = append(names, strings.Fields(text)[0])
		}
		if got := strings.Join(names, " "); got != c.want {
			t.Errorf("%s: the log has entries by %s, want %s", name, got, c.want)
		}
	}
}

// A new command must say in objectOf what it changes, unless only agents and servers send it.
func TestTheAuditLogKnowsTheObjectOfEachCommand(t *testing.T) {
	background := []string{"archive_events", "archive_audit", "record_audit",
		"finish_deletion", "forget_deletions", "mark_lost", "mark_published", "mark_unknown",
		"place_attempts", "reconnected", "record_checkpoint", "report_attempts", "set_keyring",
		"set_min_version", "trim_transitions", "upsert_node", "upsert_server", "remove_server"}
	ctx := state.WithActor(context.Background(), &api.AuditEvent{})
	for _, c := range goldenCommands() {
		if slices.Contains(background, c.Kind()) {
			continue
		}
		background = append(background, c.Kind()) // once is enough
		entry, err := state.Encode(state.Attribute(ctx, c))
		if err != nil {
			t.Fatal(err)
		}
		s, _ := state.New()
		if _, err := s.Apply(1, entry); err != nil {
			t.Fatal(err)
		}
		if entries, _ := s.AuditLog(); len(entries) != 1 || !strings.Contains(entries[0].Object, "/") {
			t.Errorf("%s : entries %+v, want one with an object", c.Kind(), entries)
		}
	}
}
