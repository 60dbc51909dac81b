package attempts_test

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/attempts"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/events"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/controlplane/uploads"
	"github.com/tunemesh/tunemesh/test/memstate"
)

// mesh has the nodes n and rogue, and the job j with an attempt on n. It stands in for the scheduling
// loop and the object store.
type mesh struct {
	*attempts.Agents
	uploads.Objects
	state  *memstate.State
	events events.Log
	fence  uint64
	probe  chan struct{}
}

func newMesh(t *testing.T) *mesh {
	m := &mesh{state: memstate.New(t, "n", "rogue"), events: memstate.Events(t), probe: make(chan struct{})}
	m.state.Submit("", "j")
	m.fence = m.state.Place("j", "n")
	log := slog.New(slog.DiscardHandler)
	m.Agents = attempts.New(attempts.Config{
		State: m.state.Store, Raft: m.state, Dispatch: dispatch{m}, Events: m.events, Files: uploads.Files{Objects: m, Log: log},
		Observe: func([]api.Event) {}, Clock: time.Now, Log: log,
	})
	return m
}

func (*mesh) PresignGet(_ context.Context, bucket, key string) (string, error) {
	return bucket + "/" + key, nil
}

func (m *mesh) PresignSealedPut(ctx context.Context, bucket, key, _ string, _ int64) (string, error) {
	return m.PresignGet(ctx, bucket, key)
}

// Verify has every file but those named missing.
func (*mesh) Verify(_ context.Context, list []api.Artifact) error {
	for _, a := range list {
		if a.Name == "missing" {
			return &artifacts.MissingError{Artifact: a, Got: -1}
		}
	}
	return nil
}

// dispatch calls every fence stale, like a leader that has missed the placements of its successor.
type dispatch struct{ m *mesh }

func (dispatch) Heartbeat(_ string, h api.Heartbeat) (api.HeartbeatReply, error) {
	return api.HeartbeatReply{Registered: true, Stale: h.Fences}, nil
}
func (d dispatch) Polling(string) <-chan struct{} { return d.m.probe }
func (dispatch) FillNode(*api.Node)               {}
func (dispatch) Late(string)                      {}

func (d dispatch) Report(ctx context.Context, fence uint64, r api.AttemptReport) error {
	_, err := d.m.state.Apply(ctx, state.ReportAttempts{Reports: []state.Report{{Fence: fence, Report: r, At: time.Now()}}})
	return err
}

var sum = strings.Repeat("a", 64)

// artifact returns a file of the attempt as it must be reported.
func (m *mesh) artifact(t *testing.T, checkpoint, name string) api.Artifact {
	t.Helper()
	request := api.UploadRequest{Checkpoint: checkpoint, Files: []api.UploadFile{{Name: name, Size: 1, SHA256: sum}}}
	reply, err := m.Uploads(t.Context(), "n", m.fence, request)
	if err != nil {
		t.Fatal(err)
	}
	return reply.Files[0]
}

// outcome returns the invalid field or the status of a problem, the text of another error, or "ok".
func outcome(err error) string {
	switch p, isProblem := errors.AsType[*problem.Error](err); {
	case err == nil:
		return "ok"
	case !isProblem:
		return err.Error()
	case len(p.Errors) == 1:
		return p.Errors[0].Field
	default:
		return fmt.Sprint(p.Status)
	}
}

func errOf[T any](_ T, err error) error { return err }

func TestOnlyItsNodeCanTouchAnAttemptAndOnlyTheLeaderCallsItStale(t *testing.T) {
	m, ctx := newMesh(t), t.Context()
	for _, c := range []struct {
		caller  string
		fence   uint64
		deposed bool
		want    string
	}{
		{"rogue", m.fence, false, "403"},
		{"", m.fence, false, "403"}, // a join token
		{"n", 999, false, "410"},
		{"n", 999, true, memstate.ErrDeposed.Error()},
	} {
		m.state.Deposed.Store(c.deposed)
		for name, err := range map[string]error{
			"events":     errOf(m.AppendEvents(ctx, c.caller, c.fence, api.EventBatch{FirstSeq: 1})),
			"uploads":    errOf(m.Uploads(ctx, c.caller, c.fence, api.UploadRequest{})),
			"part":       errOf(m.Part(ctx, c.caller, c.fence, api.MultipartBegin, api.MultipartRequest{})),
			"checkpoint": m.Checkpoint(ctx, c.caller, c.fence, api.CheckpointReport{}),
			"report":     m.Report(ctx, c.caller, c.fence, api.AttemptReport{State: api.AttemptRunning}),
			"serving":    errOf(m.Live(ctx, c.caller, c.fence)),
		} {
			if got := outcome(err); got != c.want {
				t.Errorf("%s, %+v: %s", name, c, got)
			}
		}
	}
}

func TestANodeActsOnlyForItself(t *testing.T) {
	m, ctx := newMesh(t), t.Context()
	for _, caller := range []string{"rogue", ""} {
		for name, err := range map[string]error{
			"register":    errOf(m.Register(ctx, caller, "n", api.Registration{Name: "n", Protocol: 1}, netip.Addr{})),
			"drain":       errOf(m.Drain(ctx, caller, "n", new(true))),
			"heartbeat":   errOf(m.Heartbeat(ctx, caller, "n", api.Heartbeat{})),
			"assignments": errOf(m.Assignments(ctx, ctx, caller, "n", 0)),
		} {
			if got := outcome(err); got != "403" {
				t.Errorf("%s as %q: %s", name, caller, got)
			}
		}
	}
}

// Found by the chaos tests: a leader that had been frozen told an agent that an attempt was stale,
// although the new leader had placed it. The agent discarded the attempt's work.
func TestADeposedLeaderDoesNotRespondToHeartbeatsWithStaleFences(t *testing.T) {
	m := newMesh(t)
	reply, err := m.Heartbeat(t.Context(), "n", "n", api.Heartbeat{Fences: []uint64{m.fence, 999}})
	if err != nil || len(reply.Stale) != 1 || reply.Stale[0] != 999 {
		t.Errorf("the leader: %+v, %v; want only the unknown fence called stale", reply, err)
	}
	m.state.Deposed.Store(true)
	if _, err := m.Heartbeat(t.Context(), "n", "n", api.Heartbeat{Fences: []uint64{999}}); !errors.Is(err, memstate.ErrDeposed) {
		t.Errorf("a deposed leader: %v", err)
	}
}

// An agent stops every attempt that is missing from its assignments, so a deposed leader must send none.
func TestWhatEndsAPoll(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*mesh)
		after     time.Duration
		attempts  int
		err       error
	}{
		"nothing":            {func(*mesh) {}, time.Minute, 1, nil},
		"a placement":        {func(m *mesh) { m.state.Submit("", "k"); m.state.Place("k", "n") }, 0, 2, nil},
		"one elsewhere":      {func(m *mesh) { m.state.Submit("", "k"); m.state.Place("k", "rogue") }, time.Minute, 1, nil},
		"a probe":            {func(m *mesh) { close(m.probe) }, 0, 1, nil},
		"a change of leader": {func(m *mesh) { m.state.Deposed.Store(true) }, time.Minute, 0, memstate.ErrDeposed},
	} {
		synctest.Test(t, func(t *testing.T) {
			m, began := newMesh(t), time.Now()
			poll, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_, have := m.state.Store.Desired("n")
			go func() { synctest.Wait(); c.meanwhile(m) }()
			got, err := m.Assignments(t.Context(), poll, "n", "n", have)
			if len(got.Attempts) != c.attempts || !errors.Is(err, c.err) || time.Since(began) != c.after {
				t.Errorf("%s: %d attempts and %v after %v", name, len(got.Attempts), err, time.Since(began))
			}
			if _, err := m.Assignments(t.Context(), poll, "n", "n", 0); !errors.Is(err, c.err) {
				t.Errorf("%s: the next poll: %v", name, err)
			}
		})
	}
	if _, err := newMesh(t).Assignments(t.Context(), t.Context(), "new", "new", 0); !errors.Is(err, state.ErrNotFound) {
		t.Errorf("a node that did not register: %v", err)
	}
}

func TestInvalidUploadsAreRefused(t *testing.T) {
	m := newMesh(t)
	good := api.UploadFile{Name: "a", Size: 1, SHA256: sum}
	for _, c := range []struct {
		checkpoint  string
		file        api.UploadFile
		whole, part string // what is wrong with it as the second file, and as one in parts
	}{
		{"", api.UploadFile{Name: "b", SHA256: sum}, "ok", "upload_id"},
		{"", api.UploadFile{Name: "../x", SHA256: sum}, "files[1].name", "file.name"},
		{"", api.UploadFile{Name: "b", Size: -1, SHA256: sum}, "files[1].size", "file.size"},
		{"", api.UploadFile{Name: "b", Size: api.MaxPut + 1, SHA256: sum}, "files[1].size", "upload_id"},
		{"", api.UploadFile{Name: "b", Size: api.MaxObject + 1, SHA256: sum}, "files[1].size", "file.size"},
		{"", api.UploadFile{Name: "b", SHA256: "x"}, "files[1].sha256", "file.sha256"},
		{"", api.UploadFile{Name: "a", SHA256: strings.Repeat("b", 64)}, "files[1].sha256", "file.sha256"}, // sealed
		{"", api.UploadFile{Name: "b", SHA256: sum, Place: "raw"}, "files[1].place", "file.place"},
		{"", api.UploadFile{Name: "a/b", SHA256: sum}, "files", "upload_id"},
		{"a/b", good, "checkpoint", "checkpoint"},
		{"..", good, "checkpoint", "checkpoint"},
	} {
		_, whole := m.Uploads(t.Context(), "n", m.fence, api.UploadRequest{Checkpoint: c.checkpoint, Files: []api.UploadFile{good, c.file}})
		_, part := m.Part(t.Context(), "n", m.fence, api.MultipartLinks, api.MultipartRequest{Checkpoint: c.checkpoint, File: c.file})
		if outcome(whole) != c.whole || outcome(part) != c.part {
			t.Errorf("%+v: %s and %s", c, outcome(whole), outcome(part))
		}
	}
}

func TestInvalidReportsAreRefused(t *testing.T) {
	m := newMesh(t)
	own, missing, saved := m.artifact(t, "", "own"), m.artifact(t, "", "missing"), m.artifact(t, "step_1", "own")
	with := func(files ...api.Artifact) api.AttemptReport {
		return api.AttemptReport{State: api.AttemptSucceeded, Artifacts: files}
	}
	for _, c := range []struct {
		want   string
		report api.AttemptReport
	}{
		{"state", api.AttemptReport{State: api.AttemptLost}},
		{"output", api.AttemptReport{State: api.AttemptSucceeded, Output: []byte("[]")}},
		{"output", api.AttemptReport{State: api.AttemptSucceeded, Output: []byte("{" + strings.Repeat(" ", 64<<10) + "}")}},
		{"error", api.AttemptReport{State: api.AttemptFailed}},
		{"artifacts", with(make([]api.Artifact, 10_001)...)},
		{"artifacts[1].key", with(own, saved)},
		{"artifacts[1]", with(own, missing)},
		{"ok", with(own)},
	} {
		if got := outcome(m.Report(t.Context(), "n", m.fence, c.report)); got != c.want {
			t.Errorf("%s, want %s", got, c.want)
		}
	}
	if stage, _ := m.state.Store.Stage("j", "only"); len(stage.Artifacts) != 1 || stage.Artifacts[0].URL != "" {
		t.Errorf("the state has %+v, want one artifact without a URL", stage.Artifacts)
	}
}

func TestOnlyOwnAndStoredFilesAreACheckpoint(t *testing.T) {
	m := newMesh(t)
	own := m.artifact(t, "step_1", "own")
	for want, saved := range map[string]api.CheckpointReport{
		"name":         {Name: "../step_1", Files: []api.Artifact{own}},
		"files":        {Name: "step_1"},
		"files[0].key": {Name: "step_2", Files: []api.Artifact{own}},
		"files[1]":     {Name: "step_1", Files: []api.Artifact{own, m.artifact(t, "step_1", "missing")}},
		"ok":           {Name: "step_1", Files: []api.Artifact{own}},
	} {
		if got := outcome(m.Checkpoint(t.Context(), "n", m.fence, saved)); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
	got, err := m.Assignments(t.Context(), t.Context(), "n", "n", 0)
	if err != nil || got.Attempts[0].Checkpoint.Files[0].URL == "" {
		t.Errorf("the assignment has no link to the checkpoint: %+v, %v", got, err)
	}
	if stage, _ := m.state.Store.Stage("j", "only"); stage.Checkpoints[0].Files[0].URL != "" {
		t.Error("the link is in the state")
	}
}

func TestEventsAreNumberedAndGetTheirOriginFromTheServer(t *testing.T) {
	m := newMesh(t)
	forged := api.Event{Type: api.EventState, Level: "fatal", JobID: "k", Stage: "other", NodeID: "rogue", Fence: 1, To: "succeeded"}
	for _, c := range []struct {
		first uint64
		event api.Event
		want  string
		next  uint64
	}{
		{0, forged, "first_seq", 0},
		{1, forged, "ok", 2},
		{1, forged, "ok", 2}, // again
		{5, forged, "ok", 2}, // after a hole
		{2, api.Event{Gap: &api.Gap{From: 3, To: 4}}, "events.gap", 0},
		{2, api.Event{Gap: &api.Gap{From: 2, To: 1 << 60}}, "events.gap", 0},
		{2, api.Event{Gap: &api.Gap{From: 2, To: 9}}, "ok", 10},
	} {
		ack, err := m.AppendEvents(t.Context(), "n", m.fence, api.EventBatch{FirstSeq: c.first, Events: []api.Event{c.event}})
		if outcome(err) != c.want || ack.NextSeq != c.next {
			t.Errorf("line %d: %s and next %d, want %s and %d", c.first, outcome(err), ack.NextSeq, c.want, c.next)
		}
	}
	list, err := m.events.Read(t.Context(), "j", 0, 10)
	if err != nil || len(list) != 2 {
		t.Fatalf("%+v, %v", list, err)
	}
	e := list[0]
	if e.Type != api.EventLog || e.Level != api.LevelInfo || e.Stage != "only" || e.NodeID != "n" || e.Fence != m.fence || e.To != "" {
		t.Errorf("the forged event was stored as %+v", e)
	}
}

func TestEnrollingNeedsTheKeyAFreshChallengeAndAToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(t)
		public, private, _ := ed25519.GenerateKey(nil)
		_, stranger, _ := ed25519.GenerateKey(nil)
		id := fmt.Sprintf("node_%.6x", sha256.Sum256(public))
		join, token := auth.NewToken("join", api.RoleNode, time.Now())
		m.state.Must(state.CreateToken{Token: token})
		for _, c := range []struct {
			name, challengeOf, token string
			key                      ed25519.PrivateKey
			age                      time.Duration
			want                     string
		}{
			{"another key", id, join, stranger, 0, "401"},
			{"another node's challenge", "n", join, private, 0, "401"},
			{"an old challenge", id, join, private, 2 * time.Minute, "401"},
			{"no token", id, "", private, 0, "401"},
			{"all is right", id, join, private, time.Minute, "ok"},
			{"a known node without a token", id, "", private, 0, "ok"},
		} {
			challenge, _ := m.Challenge(c.challengeOf)
			time.Sleep(c.age)
			before := m.state.Store.Index()
			r := api.EnrolRequest{Name: "box", PublicKey: public, Challenge: challenge.Challenge}
			r.Signature = ed25519.Sign(c.key, api.EnrolMessage(id, r.Challenge))
			_, _, err := m.Enroll(t.Context(), id, c.token, r)
			if wrote := m.state.Store.Index() > before; outcome(err) != c.want || wrote != (err == nil) {
				t.Errorf("%s: %s, want %s; written to the log: %t", c.name, outcome(err), c.want, wrote)
			}
		}
	})
}
