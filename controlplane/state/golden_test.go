package state_test

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// go test ./controlplane/state -run Golden -update writes the golden files of the
// current protocol version. The files of a released version never change again:
// the next version gets its own directory.
var update = flag.Bool("update", false, "write the golden files")

// goldenCommands returns a log that has every kind of command. It is the only list of examples that a
// new command must join: the tests of random logs and of workspaces take their cases from it.
func goldenCommands() []state.Command {
	at := time.Date(2026, 11, 24, 12, 0, 0, 123456789, time.UTC)
	const first, second = "job_01JD0000000000000000000001", "job_01JD0000000000000000000002"
	const third, fourth = "job_01JD0000000000000000000003", "job_01JD0000000000000000000004"
	p := api.Pipeline{
		Stages: []api.StageSpec{
			{Name: "dataset", Kind: "dataset", MaxAttempts: 3},
			{Name: "training", Kind: "training", MaxAttempts: 2, MaxDisconnect: "10m",
				Requires: api.Requirements{Engine: "native", Labels: map[string]string{"zone": "b"}}},
			{Name: "extra", Kind: "custom", Command: []string{"sh", "-c", "true"}, MaxAttempts: 1, Config: json.RawMessage(`{"k":"<&>"}`)},
		},
		Edges: []api.Edge{{From: "dataset", To: "training"}},
	}
	loss, bert := 0.25, "bert@lab"
	amended := mini("aa")
	amended.Parameters, amended.Bundled = 7, true
	nodeToken := func(id, node string) api.Token {
		return api.Token{ID: id, Name: "node " + node, Role: api.RoleNode, Hash: []byte(id), NodeID: node, CreatedAt: at}
	}

	var log []state.Command
	add := func(c ...state.Command) { log = append(log, c...) }
	// place returns the fence of the last placement.
	place := func(p ...state.Placement) uint64 {
		add(state.PlaceAttempts{Placements: p})
		return uint64(len(log)*state.MaxPlacements + len(p) - 1)
	}
	add(
		state.SetMinVersion{Version: 1},
		state.UpsertServer{Server: state.Server{ID: "s-1", Name: "cp1", RaftAddress: "10.0.0.5:7700",
			HTTPAddress: "https://10.0.0.5:7700", GossipAddress: "10.0.0.5:7702", Version: "1", Protocol: 1}},
		state.UpsertServer{Server: state.Server{ID: "s-2"}},
		state.RemoveServer{ID: "s-2"},
		keyring(), step(state.AddKey, 2), step(state.UseKey, 2), step(state.RemoveKey, 1), step(state.AddKey, 3),
		state.SetClusterSettings{Settings: api.ClusterSettings{RequireApproval: true}},
		state.SetBackupSchedule{Schedule: api.BackupSchedule{Every: "24h",
			Recipients: []string{"age1x"}, Bucket: true, Folder: "/mnt/nas", KeepDays: 14, KeepWeeks: 8}},
		state.RecordBackup{Backup: api.Backup{Name: "20261124T120000Z", TakenAt: at, Bytes: 9, Places: []string{api.BackupInBucket}}},
		state.CreateToken{Token: api.Token{ID: "t1", Name: "anna", Role: api.RoleUser, Hash: []byte{0, 1, 2}, CreatedAt: at}},
		state.CreateToken{Token: api.Token{ID: "t2", Role: api.RoleViewer, Hash: []byte{9}, CreatedAt: at}},
		state.CreateToken{Token: api.Token{ID: "t5", Kind: api.TokenCode, Parent: "t1",
			Role: api.RoleUser, Hash: []byte{10}, CreatedAt: at, ExpiresAt: at.Add(time.Minute)}},
		state.OpenSession{Code: "t5", Session: api.Token{ID: "t6", Kind: api.TokenSession, Parent: "t1",
			Role: api.RoleUser, Hash: []byte{11}, CreatedAt: at, ExpiresAt: at.Add(time.Hour)}, At: at},
		state.RevokeToken{ID: "t2"},
		state.AddSigningKey{Key: state.SigningKey{ID: "k1", Private: bytes.Repeat([]byte{7}, 64), CreatedAt: at}},
		state.SetProvider{Provider: &api.Provider{Name: "Lab", Issuer: "https://id.lab",
			ClientID: "mesh", ClientSecret: "s", Rules: []api.GroupRule{{Group: "ops", Admin: true}}}},
		state.CreateUser{User: api.User{ID: "u1", Email: "anna@lab", Admin: true, CreatedAt: at},
			Password: "$argon2id$", Memberships: []api.Membership{{Workspace: "default", Role: api.MemberEditor}}},
		state.CreateUser{User: api.User{ID: "u2", CreatedAt: at},
			Invitation: &api.Token{ID: "t7", Kind: api.TokenInvite, UserID: "u2", Hash: []byte{12}, CreatedAt: at, ExpiresAt: at.Add(time.Hour)}},
		state.ChangeUser{ID: "u2", Code: "t7", Email: &bert, Identity: &state.Identity{Issuer: "https://id.lab", Subject: "7"}, At: at},
		state.CreateUser{User: api.User{ID: "u3", CreatedAt: at}},
		state.DeleteUser{ID: "u3"},
		state.CreateToken{Token: api.Token{ID: "t3", Role: api.RoleNode,
			Hash: []byte{1}, CreatedAt: at, ExpiresAt: at.Add(time.Hour), MaxUses: 3}},
		state.CreateToken{Token: api.Token{ID: "t4", Role: api.RoleServer, Hash: []byte{2}, CreatedAt: at, MaxUses: 1}},
		state.UseToken{ID: "t4", By: "s-3", At: at},
		state.EnrolNode{NodeID: "n1", Name: "ws-anna", PublicKey: []byte{4}, Credential: nodeToken("c1", "n1"), TokenID: "t3", At: at},
		state.EnrolNode{NodeID: "n2", Name: "ws-bert", PublicKey: []byte{5}, Credential: nodeToken("c2", "n2"), TokenID: "t3", At: at},
		state.EnrolNode{NodeID: "n3", Name: "ws-carl", PublicKey: []byte{6}, Credential: nodeToken("c3", "n3"), TokenID: "t3", At: at},
		state.ApproveNode{NodeID: "n1"},
		state.RemoveNode{NodeID: "n3"},
		state.UpsertNode{At: at, Node: api.Node{ID: "n1", Name: "ws-anna", PublicKey: []byte{4},
			Labels: map[string]string{"zone": "b", "rack": "1"}, Digest: "d", Protocol: 1, Capability: api.Capability{
				OS: "linux", CPU: api.CPU{Cores: 3}, MemoryBytes: 8 << 30, Engines: []api.Engine{{Name: "native", Available: true}}}}},
		state.SetDrain{NodeID: "n2", Drain: true},
		state.CreateDataset{Dataset: api.Dataset{ID: "ds_1", Name: "tickets.csv",
			Format: "csv", Size: 12, SHA256: "ab", Key: "raw/ds_1.csv", CreatedAt: at}},
		state.CreateModel{Model: mini("aa")},
		state.CreateModel{Model: amended, Amend: true},
		state.CreateJob{Spec: api.JobSpec{ID: first, Name: "größer", DatasetID: "ds_1", Config: json.RawMessage(`{"epochs":3}`)},
			Pipeline: p, Model: "mini", Owner: api.Owner{Name: "anna"}, At: at},
	)
	name, note := "renamed", "the one with typos"
	add(
		state.Describe{Of: api.DeletionJob, ID: first, Name: &name, Notes: &note,
			Labels: []state.Label{{Name: "team", Value: &note}, {Name: "old"}}},
		state.Describe{Of: api.DeletionDataset, ID: "ds_1", Notes: &note},
		state.Describe{Of: api.DeletionModel, ID: "mini", Notes: &note},
	)
	dataset := place(state.Placement{JobID: first, Stage: "dataset", NodeID: "n1", Devices: api.Devices{CPUCores: 1}, At: at})
	add(
		state.ReportAttempts{Reports: []state.Report{{Fence: dataset, Report: api.AttemptReport{State: api.AttemptRunning}, At: at}}},
		state.ReportAttempts{
			Reports: []state.Report{{Fence: dataset, At: at.Add(time.Second), Report: api.AttemptReport{State: api.AttemptSucceeded,
				Output: json.RawMessage(`{"rows":1000}`), Metrics: map[string]float64{"rows": 1000, "bytes": 12.5},
				Artifacts: []api.Artifact{{Name: "raw.csv", Size: 12}}}}}},
		state.MarkPublished{Stages: []state.StageRef{{JobID: first, Stage: "dataset", Fence: dataset}}, At: at},
	)
	extra := place(
		state.Placement{JobID: first, Stage: "training", NodeID: "n1", Devices: api.Devices{Engine: "native"}, Slot: "training", At: at},
		state.Placement{JobID: first, Stage: "extra", NodeID: "n1", Devices: api.Devices{CPUCores: 1}, At: at})
	training := extra - 1
	add(
		state.RecordCheckpoint{Fence: training, Saved: api.CheckpointReport{Name: "epoch_1", Files: []api.Artifact{{Name: "state.bin"}}}, At: at},
		state.MarkUnknown{Fences: []uint64{training}, At: at},
		state.Reconnected{Fences: []uint64{training}, At: at},
		state.MarkLost{Losses: []state.Loss{{Fence: training, Reason: "its node is disconnected"}}, At: at},
		state.ReportAttempts{Reports: []state.Report{{Fence: extra, At: at, LastEvents: []api.Event{{Seq: 4, Message: "boom", Loss: &loss}},
			Report: api.AttemptReport{State: api.AttemptFailed, Artifacts: []api.Artifact{{Name: "core"}},
				Error: &api.StageError{Class: "crashed", Code: "EXIT", Message: "exit status 1", Retryable: true}}}}},
		state.CreateJob{Spec: api.JobSpec{ID: second}, Pipeline: p, Owner: api.Owner{Name: "bert"}, At: at.Add(time.Minute)},
		state.CancelJob{JobID: second, By: "bert", At: at.Add(time.Hour)},
		state.ResumeJob{JobID: second, By: "bert", At: at.Add(2 * time.Hour)},
		state.TrimTransitions{JobID: second, Upto: 3},
		state.ArchiveEvents{JobID: second, Part: part(1, 3)},
		state.CreateModel{Model: mini("bb"), Replace: true},
		state.CreateJob{Spec: api.JobSpec{ID: third}, Pipeline: chain("a"), Model: "mini", Owner: api.Owner{Name: "anna"}, At: at},
		state.SetStores{Stores: api.Stores{S3: api.ObjectStore{Endpoint: "minio.lab:9000", AccessKey: "a", SecretKey: "b"},
			RedisURL: "redis://redis.lab"}},
	)

	spare := mini("cc")
	spare.Name = "spare"
	deleted := func(kind api.DeletionKind, id string) state.DeletionRef {
		return state.DeletionRef{Kind: kind, ID: id, Index: uint64(len(log))}
	}
	add(
		state.CreateModel{Model: spare},
		state.CreateDataset{Dataset: api.Dataset{ID: "ds_2", Name: "old.csv",
			Format: "csv", Size: 7, SHA256: "cd", Key: "raw/ds_2.csv", CreatedAt: at}},
		state.CreateJob{Spec: api.JobSpec{ID: fourth, DatasetID: "ds_2"}, Pipeline: chain("a"),
			Model: "spare", Continues: []string{first}, Owner: api.Owner{Name: "anna"}, At: at},
	)
	old := place(state.Placement{JobID: fourth, Stage: "a", NodeID: "n1", At: at})
	add(
		state.RecordCheckpoint{Fence: old, Saved: api.CheckpointReport{Name: "epoch_1",
			Files: []api.Artifact{{Name: "state.bin", Bucket: "checkpoints", Key: "old", Size: 9}}}, At: at},
		state.CancelJob{JobID: fourth, At: at},
		state.DeleteCheckpoints{JobID: fourth, Names: []string{"epoch_1"}, Force: true, By: "anna", At: at},
		state.DeleteDataset{ID: "ds_2", Dependents: state.Dependents{Force: true}, By: "anna", At: at},
		state.DeleteModel{Name: "spare", Dependents: state.Dependents{Jobs: []string{fourth}}, By: "anna", At: at},
	)
	add(state.FinishDeletion{Deletion: deleted(api.DeletionModel, "spare"), Files: 3, Bytes: 30})
	add(state.ForgetDeletions{Deletions: []state.DeletionRef{deleted(api.DeletionModel, "spare")}})
	add(state.DeleteJob{JobID: fourth, At: at}) // again
	add(
		state.PutWorkspace{Name: "vision", Quota: api.Quota{RunningJobs: 2, GPUHours: 10.5}, Create: true, At: at},
		state.PutWorkspace{Name: "old", Create: true, At: at},
		state.SetMember{Workspace: "vision", UserID: "user_1", Role: api.MemberEditor, At: at},
		state.DeleteWorkspace{Name: "old"},
		state.SetNodeWorkspaces{NodeID: "n1", Workspaces: []string{"vision"}},
		state.CreateDataset{Dataset: api.Dataset{ID: "ds_3", Workspace: "vision", Name: "cats.csv",
			Format: "csv", Size: 7, SHA256: "cd", Key: "raw/ds_3.csv", CreatedAt: at}},
	)
	anna := state.WithActor(context.Background(),
		&api.AuditEvent{At: at, UserID: "user_1", TokenID: "t1", Name: "größe <&>", Address: "192.0.2.7", RequestID: "r1", Action: "drain-node"})
	add(
		state.Attribute(anna, state.SetDrain{NodeID: "n1", Drain: true}),
		state.RecordAudit{Events: []api.AuditEvent{{At: at, Address: "192.0.2.8", Action: "list-tokens", Result: "wrong token", Count: 7}}},
		state.Attribute(anna, state.SetDrain{NodeID: "n1"}),
		state.ArchiveAudit{Part: state.AuditPart{First: 1, Last: 2, From: at, Until: at, File: api.Artifact{Name: "1-2", Size: 3}}},
	)
	// Add new commands here, so that the entries above keep their indexes. Each must succeed.
	return log
}

// A newer release must read the logs and snapshots of older ones and compute the same state from
// them.
func TestGoldenLogAndSnapshotOfVersion1(t *testing.T) {
	dir := filepath.Join("testdata", "v1")
	if *update {
		writeGolden(t, dir)
	}
	log, err := os.ReadFile(filepath.Join(dir, "log.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	want, err := os.ReadFile(filepath.Join(dir, "snapshot.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	s, _ := state.New()
	kinds := map[string]bool{}
	for i, entry := range bytes.Split(bytes.TrimSpace(log), []byte("\n")) {
		applied(t, s, uint64(i+1), entry)
		c, _ := state.Decode(entry)
		kinds[c.Kind()] = true
	}
	for _, kind := range state.Kinds() {
		if !kinds[kind] {
			t.Errorf("the golden log has no %s: add one at the end of goldenCommands, and run this test with -update", kind)
		}
	}
	if !bytes.Equal(encoded(t, goldenCommands()), log) {
		t.Error("goldenCommands no longer gives the golden log: if you have only added commands, run this test with -update")
	}
	var got bytes.Buffer
	if err := s.WriteSnapshot(&got); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got.Bytes(), want) {
		t.Errorf("the golden log gives a different state:\n%s\nwant\n%s", got.Bytes(), want)
	}
	restored, _ := state.New()
	if err := restored.Restore(bytes.NewReader(want)); err != nil || restored.Hash() != s.Hash() {
		t.Errorf("the golden snapshot differs from its log: %v", err)
	}
	if k := restored.GossipKeys(); !bytes.Equal(k.Primary, key(2)) || !bytes.Equal(k.Coming, key(3)) || len(k.Going) != 0 {
		t.Errorf("gossip keys %+v", k)
	}
	for job, want := range map[string]string{"job_01JD0000000000000000000001": "aa", "job_01JD0000000000000000000003": "bb"} {
		if got := base(t, restored.View, job); got != want {
			t.Errorf("job %s uses the base model %s, want %s", job, got, want)
		}
	}
}

// applied applies an entry, which must succeed.
func applied(t *testing.T, s *state.Store, index uint64, entry []byte) {
	t.Helper()
	r, err := s.Apply(index, entry)
	if err != nil || r.Err != nil {
		t.Fatalf("entry %d: %v, %v", index, err, r.Err)
	}
	for _, err := range r.Errs {
		if err != nil {
			t.Fatalf("entry %d: %v", index, err)
		}
	}
}

// encoded returns the entries of commands, one per line.
func encoded(t *testing.T, commands []state.Command) (log []byte) {
	t.Helper()
	for _, c := range commands {
		entry, err := state.Encode(c)
		if err != nil {
			t.Fatal(err)
		}
		log = append(append(log, entry...), '\n')
	}
	return log
}

func TestACommandThatIsNotRegisteredNeverReachesTheLog(t *testing.T) {
	if _, err := state.Encode(state.Unregistered{}); err == nil || !strings.Contains(err.Error(), "not registered") {
		t.Errorf("got %v", err)
	}
}

func writeGolden(t *testing.T, dir string) {
	t.Helper()
	s, _ := state.New()
	log := encoded(t, goldenCommands())
	for i, entry := range bytes.Split(bytes.TrimSpace(log), []byte("\n")) {
		applied(t, s, uint64(i+1), entry)
	}
	var snapshot bytes.Buffer
	if err := s.WriteSnapshot(&snapshot); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string][]byte{"log.jsonl": log, "snapshot.jsonl": snapshot.Bytes()} {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
