package state_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// genCommand draws a command that is often valid: names come from small sets, and fences mostly
// from those of existing attempts. A new command needs a case only if it affects stages and attempts.
func genCommand(t *rapid.T, fences []uint64) state.Command {
	at := time.Unix(1_700_000_000, 0).UTC().Add(time.Duration(rapid.IntRange(0, 100_000).Draw(t, "at")) * time.Second)
	job := rapid.SampledFrom([]string{"j1", "j2", "j3"}).Draw(t, "job")
	stage := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "stage")
	node := rapid.SampledFrom([]string{"n1", "n2"}).Draw(t, "node")
	fence := uint64(rapid.IntRange(0, 60).Draw(t, "fence"))
	if len(fences) > 0 && rapid.IntRange(0, 9).Draw(t, "real") > 0 {
		fence = rapid.SampledFrom(fences).Draw(t, "known")
	}
	switch rapid.IntRange(0, 19).Draw(t, "kind") {
	case 0, 1:
		p := rapid.SampledFrom([]api.Pipeline{chain("a"), chain("a", "b", "c"), {
			Stages: []api.StageSpec{{Name: "a", MaxAttempts: 1}, {Name: "b", MaxAttempts: 2}, {Name: "c", MaxAttempts: 3}},
			Edges:  []api.Edge{{From: "a", To: "c"}, {From: "b", To: "c"}},
		}}).Draw(t, "pipeline")
		return state.CreateJob{Spec: api.JobSpec{ID: job, Labels: map[string]string{"x": "<&>", "y": "ä"}}, Pipeline: p, At: at}
	case 2:
		return state.CancelJob{JobID: job, At: at}
	case 3, 4:
		return state.ResumeJob{JobID: job, At: at}
	case 5, 6, 7, 8, 9:
		d := api.Devices{CPUCores: rapid.IntRange(0, 3).Draw(t, "cores"), MemoryBytes: int64(rapid.IntRange(0, 10).Draw(t, "memory"))}
		if rapid.Bool().Draw(t, "gpu") {
			d.GPUs = []int{rapid.IntRange(0, 1).Draw(t, "which")}
		}
		one := state.Placement{JobID: job, Stage: stage, NodeID: node, Devices: d,
			Slot: rapid.SampledFrom([]string{"", "training"}).Draw(t, "slot"), At: at}
		if !rapid.Bool().Draw(t, "batch") {
			return state.PlaceAttempts{Placements: []state.Placement{one}}
		}
		other := one
		other.JobID, other.Stage = rapid.SampledFrom([]string{"j1", "j2", "j3"}).Draw(t, "other job"),
			rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "other stage")
		return state.PlaceAttempts{Placements: []state.Placement{one, other, one}}
	case 10, 11, 12, 13:
		r := rapid.SampledFrom([]api.AttemptReport{
			{State: api.AttemptRunning}, succeeded(`{"a": 1, "b":"<x>"}`), failed("crashed", true), failed("interrupted", true),
			failed("bad_input", false), {State: api.AttemptFailed}, {State: api.AttemptCancelled},
			{State: api.AttemptSucceeded, Metrics: map[string]float64{"z": 0.1, "a": 1e300}, Artifacts: []api.Artifact{{Name: "x"}}},
		}).Draw(t, "report")
		return state.ReportAttempts{
			Reports: []state.Report{{Fence: fence, Report: r, At: at, RetryAt: at.Add(time.Second), LastEvents: []api.Event{{Seq: 1}}}}}
	case 14:
		return state.MarkUnknown{Fences: []uint64{fence}, At: at}
	case 15:
		return state.MarkLost{Losses: []state.Loss{{Fence: fence, Reason: "r"}}, At: at}
	case 16:
		return state.Reconnected{Fences: []uint64{fence}, At: at}
	case 17:
		return rapid.SampledFrom([]state.Command{
			state.RecordCheckpoint{Fence: fence, Saved: api.CheckpointReport{Name: "epoch_1"}, At: at},
			state.MarkPublished{Stages: []state.StageRef{{JobID: job, Stage: stage, Fence: fence}}},
			state.TrimTransitions{JobID: job, Upto: fence},
			state.SetDrain{NodeID: node, Drain: fence%2 == 0},
			state.CreateToken{Token: api.Token{ID: "t", Hash: []byte{byte(fence)}}},
			state.RevokeToken{ID: "t"},
			state.CreateToken{Token: api.Token{ID: "code", Kind: api.TokenCode, Parent: "t", Hash: []byte{3}, ExpiresAt: at}},
			state.OpenSession{Session: api.Token{ID: "s", Kind: api.TokenSession, Parent: "t", Hash: []byte{4}, ExpiresAt: at},
				Code: []string{"", "code"}[fence%2], At: at},
			state.CreateUser{User: api.User{ID: "u" + node, Email: job, Admin: fence%2 == 0},
				Password: stage, Memberships: []api.Membership{{Workspace: "default", Role: api.MemberEditor}}},
			state.ChangeUser{ID: "u" + node, Email: &stage, Identity: &state.Identity{Issuer: "i", Subject: job},
				Memberships: []api.Membership{{Workspace: "default"}}},
			state.DeleteUser{ID: "u" + node},
			state.AddSigningKey{Key: state.SigningKey{ID: job, Private: make([]byte, 64)}, After: []string{"", "j1"}[fence%2]},
			state.SetProvider{Provider: &api.Provider{Issuer: "i"}},
			state.CreateDataset{Dataset: api.Dataset{ID: "ds", SHA256: "x", CreatedAt: at}},
			state.CreateModel{Model: api.Model{Name: "m", SHA256: job}, Replace: fence%2 == 0, Amend: fence%3 == 0},
			state.UpsertServer{Server: state.Server{ID: node}},
			state.RemoveServer{ID: node},
			state.SetMinVersion{Version: int(fence)},
			state.SetKeyring{Keyring: state.Keyring{CACert: []byte("c"), CAKey: []byte(job), GossipKey: []byte("g"), PeerSecret: "p"}},
			state.SetBackupSchedule{Schedule: api.BackupSchedule{Every: "1h", Recipients: []string{job}, Bucket: fence%2 == 0, Folder: "/x"}},
			state.RecordBackup{Backup: api.Backup{Name: job, TakenAt: at}},
			state.SetClusterSettings{Settings: api.ClusterSettings{RequireApproval: fence%2 == 0}},
			state.CreateToken{Token: api.Token{ID: "t", Role: api.RoleNode, Hash: []byte{byte(fence)}, MaxUses: 1, ExpiresAt: at}},
			state.UseToken{ID: "t", By: node, At: at},
			state.EnrolNode{NodeID: node, Name: job, PublicKey: []byte(node), TokenID: "t", At: at,
				Credential: api.Token{ID: "c" + node, NodeID: node, Role: api.RoleNode, Hash: []byte{1, byte(fence)}}},
			state.ApproveNode{NodeID: node, Reject: fence%3 == 0},
			state.RemoveNode{NodeID: node},
			state.DeleteJob{JobID: job, Dependents: state.Dependents{Force: fence%2 == 0}, At: at},
			state.DeleteCheckpoints{JobID: job, Force: fence%2 == 0, At: at},
			state.DeleteDataset{ID: "ds", At: at},
			state.PutWorkspace{Name: "w", Create: fence%2 == 0, At: at},
			state.SetMember{Workspace: "w", UserID: node, Role: []api.MemberRole{"", api.MemberAdmin}[fence%2], At: at},
			state.DeleteWorkspace{Name: "w"},
			state.SetNodeWorkspaces{NodeID: node, Workspaces: []string{"default", "w"}[:fence%2]},
			state.DeleteModel{Name: "m", At: at},
			state.Describe{Of: api.DeletionJob, ID: job, Name: &stage, Labels: []state.Label{{Name: "x"}, {Name: "z", Value: &node}}},
			state.FinishDeletion{Deletion: state.DeletionRef{Kind: api.DeletionJob, ID: job, Index: fence}, Files: 1, Bytes: 2},
			state.ForgetDeletions{Deletions: []state.DeletionRef{{Kind: api.DeletionModel, ID: "m", Index: fence}}},
			state.Attribute(state.WithActor(context.Background(), &api.AuditEvent{At: at, TokenID: "t"}), state.CancelJob{JobID: job, At: at}),
			state.RecordAudit{Events: []api.AuditEvent{{At: at, Action: stage}, {At: at, Action: job}}},
			state.ArchiveAudit{Part: state.AuditPart{First: 1, Last: fence % 5}},
			state.ChangeGossipKey{Step: []state.KeyStep{state.AddKey, state.UseKey, state.RemoveKey}[fence%3],
				Key: bytes.Repeat([]byte{byte(fence / 3)}, 32)},
		}).Draw(t, "other")
	default:
		return state.UpsertNode{At: at, Node: api.Node{ID: node, Labels: map[string]string{"l": job}, Capability: api.Capability{
			CPU: api.CPU{Cores: 3}, MemoryBytes: 12, GPUs: []api.GPU{{Index: 0}, {Index: 1}},
		}}}
	}
}

// invariants checks what must hold after each entry.
func invariants(t *rapid.T, v state.View, accepted map[string]uint64) {
	jobs, err := v.Jobs(state.JobFilter{}, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, j := range jobs {
		stages, _ := v.Stages(j.ID)
		byName := map[string]api.Stage{}
		for _, s := range stages {
			byName[s.Name] = s
		}
		var moving, failed int
		for _, s := range stages {
			where := fmt.Sprintf("%s/%s", j.ID, s.Name)
			done := true
			for _, p := range s.After {
				done = done && byName[p].State.Done()
			}
			switch s.State {
			case api.StageReady, api.StageRunning, api.StageSucceeded, api.StageFailed:
				if !done {
					t.Fatalf("%s is %s before its predecessors are done", where, s.State)
				}
			case api.StagePending:
				if done {
					t.Fatalf("%s is pending although its predecessors are done", where)
				}
			}
			if s.State == api.StageReady || s.State == api.StageRunning {
				moving++
			}
			if s.State == api.StageFailed {
				failed++
			}
			live := slices.DeleteFunc(v.Attempts(j.ID), func(a api.Attempt) bool { return a.Stage != s.Name || a.State.Terminal() })
			if running := s.State == api.StageRunning; running != (len(live) == 1) || running && live[0].Fence != s.Fence {
				t.Fatalf("%s is %s with the live attempts %+v", where, s.State, live)
			}
			// At most one attempt of a stage succeeds, and it is the last one.
			if s.State == api.StageSucceeded {
				if first, ok := accepted[where]; ok && first != s.Fence {
					t.Fatalf("%s succeeded twice, with the fences %d and %d", where, first, s.Fence)
				}
				accepted[where] = s.Fence
			} else if _, ok := accepted[where]; ok {
				t.Fatalf("%s had succeeded but is %s now", where, s.State)
			}
			if s.Tries > s.MaxAttempts {
				t.Fatalf("%s was tried %d times, want at most %d", where, s.Tries, s.MaxAttempts)
			}
		}
		if j.State.Terminal() != (moving == 0) {
			t.Fatalf("job %s is %s with %d stages that can run", j.ID, j.State, moving)
		}
		if dead := v.DeadLetters(j.ID); len(dead) != failed {
			t.Fatalf("job %s has %d failed stages and %d dead letters", j.ID, failed, len(dead))
		}
		transitionsAreLegal(t, v.Transitions(j.ID, 0))
	}
	v.EachLive(func(a *api.Attempt) {
		n, err := v.Node(a.NodeID)
		if err != nil {
			t.Fatal(err)
		}
		u := v.UsageOf(n.ID)
		gpus := slices.Clone(u.GPUs)
		slices.Sort(gpus)
		if u.CPUCores > n.Capability.CPU.Cores || u.MemoryBytes > n.Capability.MemoryBytes ||
			len(slices.Compact(gpus)) != len(u.GPUs) || len(u.Slots) > 1 {
			t.Fatalf("over capacity: %+v on %+v", u, n.Capability)
		}
	})
}

func transitionsAreLegal(t *rapid.T, list []state.Transition) {
	last := map[string]string{}
	for i, tr := range list {
		if i > 0 && tr.Number != list[i-1].Number+1 {
			t.Fatalf("transition %d follows %d", tr.Number, list[i-1].Number)
		}
		if from, ok := last[tr.Stage]; ok && from != tr.From {
			t.Fatalf("stage %q changes from %s, but its state was %s", tr.Stage, tr.From, from)
		}
		last[tr.Stage] = tr.To
		if tr.Stage != "" && !api.StageState(tr.From).CanBecome(api.StageState(tr.To)) {
			t.Fatalf("illegal transition %+v", tr)
		}
	}
}

// Any log gives a valid state, and the same one if it is saved and restored at random points.
func TestRandomLogsKeepTheInvariantsAndSurviveSnapshots(t *testing.T) {
	t.Parallel()
	checkLogs(t, nil, genCommand)
}

// Every kind of command is in the golden log, so this covers new ones without a case in genCommand. They
// come in any order and any number of times, in a state that has some of what they refer to.
func TestGoldenCommandsInAnyOrderKeepTheInvariantsAndSurviveSnapshots(t *testing.T) {
	t.Parallel()
	golden := goldenCommands()
	checkLogs(t, golden, func(t *rapid.T, _ []uint64) state.Command {
		// Not SampledFrom, which prefers the first ones.
		return golden[rapid.Uint32().Draw(t, "command")*2654435761%uint32(len(golden))]
	})
}

// checkLogs applies logs that begin with a part of start and continue with what next draws.
func checkLogs(t *testing.T, start []state.Command, next func(t *rapid.T, fences []uint64) state.Command) {
	rapid.Check(t, func(t *rapid.T) {
		straight, err := state.New()
		if err != nil {
			t.Fatal(err)
		}
		restored, _ := state.New()
		accepted := map[string]uint64{}
		var fences []uint64
		known := start[:len(start)-rapid.IntRange(0, len(start)).Draw(t, "left out")]
		for i := range len(known) + rapid.IntRange(1, 60).Draw(t, "length") {
			index, c := uint64(i+1), next(t, fences)
			if i < len(known) {
				c = known[i]
			}
			entry, err := state.Encode(c)
			if err != nil {
				t.Fatal(err)
			}
			r, err := straight.Apply(index, entry)
			if err != nil {
				t.Fatalf("%s: %v", c.Kind(), err)
			}
			again, err := restored.Apply(index, entry)
			if err != nil || (r.Err == nil) != (again.Err == nil) || r.Err != nil && r.Err.Error() != again.Err.Error() {
				t.Fatalf("%s: %v, then %v, %v", c.Kind(), r.Err, again.Err, err)
			}
			for _, p := range r.Placed {
				if p.Fence != 0 {
					fences = append(fences, p.Fence)
				}
			}
			if i < len(known) {
				continue
			}
			invariants(t, straight.At(), accepted)
			if rapid.IntRange(0, 7).Draw(t, "snapshot") == 7 {
				var b bytes.Buffer
				if err := restored.WriteSnapshot(&b); err != nil {
					t.Fatal(err)
				}
				if sum := sha256.Sum256(b.Bytes()); straight.Hash() != hex.EncodeToString(sum[:]) {
					t.Fatalf("the states differ after %s at index %d", c.Kind(), index)
				}
				if rapid.Bool().Draw(t, "fresh") {
					restored, _ = state.New()
				}
				if err := restored.Restore(&b); err != nil {
					t.Fatal(err)
				}
			}
		}
		if straight.Hash() != restored.Hash() {
			t.Fatal("the states differ")
		}
	})
}

// Apply never panics, and an entry that it refuses changes nothing.
func FuzzApply(f *testing.F) {
	for _, c := range []state.Command{
		state.CreateJob{Spec: api.JobSpec{ID: "j9"}, Pipeline: chain("a", "b")},
		state.PlaceAttempts{Placements: []state.Placement{{JobID: "j", Stage: "a", NodeID: "n1"}, {JobID: "j", Stage: "b", NodeID: "n1"}}},
		state.ReportAttempts{Reports: []state.Report{{Fence: 3, Report: succeeded(`{}`)}}},
		state.UpsertNode{Node: api.Node{ID: "n2"}}, state.CancelJob{JobID: "j"}, state.SetMinVersion{Version: 2},
		state.MarkLost{Losses: []state.Loss{{Fence: 3}}}, state.TrimTransitions{JobID: "j", Upto: 9},
	} {
		entry, err := state.Encode(c)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(entry)
	}
	f.Add([]byte(`{"k":"create_job","v":1,"c":{"spec":{"id":"x"},"pipeline":{"stages":[{"name":"\u0000"}]}}}`))
	f.Fuzz(func(t *testing.T, entry []byte) {
		m := newMesh(t)
		m.node("n1", 4)
		m.job("j", chain("a", "b"))
		m.place("j", "a", "n1")
		before := m.store.Hash()
		if _, err := m.store.Apply(m.index+1, entry); err != nil {
			if m.store.Hash() != before {
				t.Fatal("a refused entry changed the state")
			}
			return
		}
		var b bytes.Buffer
		if err := m.store.WriteSnapshot(&b); err != nil {
			t.Fatal(err)
		}
		other, _ := state.New()
		if err := other.Restore(&b); err != nil {
			t.Fatal(err)
		}
		if other.Hash() != m.store.Hash() {
			t.Fatal("the state does not survive a snapshot")
		}
	})
}

// Restore never panics, and a snapshot that it refuses changes nothing.
func FuzzRestore(f *testing.F) {
	m := newMesh(f)
	m.node("n1", 4)
	m.job("j", chain("a", "b"))
	m.place("j", "a", "n1")
	var b bytes.Buffer
	if err := m.store.WriteSnapshot(&b); err != nil {
		f.Fatal(err)
	}
	f.Add(b.Bytes())
	f.Add([]byte(`{"format":"tunemesh-state","version":1,"index":1}` + "\n" + `{"end":0}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		m := newMesh(t)
		m.node("n1", 4)
		before := m.store.Hash()
		if err := m.store.Restore(bytes.NewReader(data)); err != nil && m.store.Hash() != before {
			t.Fatal("a refused snapshot changed the state")
		}
	})
}

func TestAnInvalidSnapshotIsRefused(t *testing.T) {
	m := newMesh(t)
	m.node("n1", 4)
	m.job("j", chain("a", "b"))
	var b bytes.Buffer
	if err := m.store.WriteSnapshot(&b); err != nil {
		t.Fatal(err)
	}
	lines := bytes.SplitAfter(b.Bytes(), []byte("\n"))
	for name, data := range map[string][]byte{
		"empty":                 nil,
		"truncated":             b.Bytes()[:b.Len()/2],
		"without its last line": bytes.Join(lines[:len(lines)-2], nil),
		"a missing row":         bytes.Join(append(slices.Clone(lines[:3]), lines[4:]...), nil),
		"a newer version":       bytes.Replace(b.Bytes(), []byte(`"version":1`), []byte(`"version":2`), 1),
		"another format":        []byte(`{"format":"other","version":1}`),
		"an unknown table":      bytes.Replace(b.Bytes(), []byte(`"t":"jobs"`), []byte(`"t":"moons"`), 1),
	} {
		other := newMesh(t)
		other.node("n7", 1)
		before := other.store.Hash()
		if err := other.store.Restore(bytes.NewReader(data)); err == nil {
			t.Errorf("%s: restored", name)
		}
		if other.store.Hash() != before {
			t.Errorf("%s: the state changed", name)
		}
	}
}
