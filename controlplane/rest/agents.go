package rest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/events"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

var nodeID = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$`)

type registerIn struct {
	ID   string `path:"id" doc:"id of the node"`
	Body api.Registration

	request *http.Request
}

// Resolve implements huma.Resolver.
func (in *registerIn) Resolve(ctx huma.Context) []error {
	in.request, _ = humago.Unwrap(ctx)
	return nil
}

func (s *Server) registerNode(ctx context.Context, in *registerIn) (*one[api.RegistrationReply], error) {
	if err := requireNode(ctx, in.ID); err != nil {
		return nil, err
	}
	r := in.Body
	switch {
	case !nodeID.MatchString(in.ID):
		return nil, problem.Field("id", "is %q: use letters, digits and . _ -, at most 128", in.ID)
	case r.Name == "" || len(r.Name) > maxFileName:
		return nil, problem.Field("name", "is %d bytes long, want 1 to %d", len(r.Name), maxFileName)
	case r.Protocol < 1:
		return nil, problem.Field("protocol", "is %d: this server supports 1 to %d", r.Protocol, api.ProtocolVersion)
	case r.Capability.CPU.Cores < 0 || r.Capability.MemoryBytes < 0 || r.Capability.DiskBytes < 0:
		return nil, problem.Field("capability", "contains a negative size")
	}
	if target, from := r.Capability.MetricsAddr, s.nodeAddress(in.request); target != "" && !mayScrape(target, from) {
		s.Log.Warn("Prometheus is not told of a node's metrics, because their address is not the one that the node connects from",
			"node", in.ID, "metrics", fmt.Sprintf("%.100s", target), "from", from.String())
		r.Capability.MetricsAddr = ""
	}
	node := api.Node{
		ID: in.ID, Name: r.Name, PublicKey: r.PublicKey, Labels: r.Labels, Capability: r.Capability,
		Digest: r.Digest, Version: r.Version, Protocol: r.Protocol,
	}
	if _, err := s.Raft.Apply(ctx, state.UpsertNode{Node: node, At: s.Clock().UTC()}); err != nil {
		return nil, err
	}
	known, err := s.node(ctx, in.ID)
	if err != nil {
		return nil, err
	}
	reply := api.RegistrationReply{Node: known.Body, HeartbeatInterval: s.HeartbeatInterval, LeaseTTL: s.LeaseTTL, Protocol: api.ProtocolVersion}
	if s.Gossip != nil && known.Body.Approval == "" {
		reply.GossipPeers, reply.GossipKeys = s.Gossip()
	}
	reply.Servers = s.serverURLs(ctx)
	return &one[api.RegistrationReply]{reply}, nil
}

type ownDrainIn struct {
	ID   string `path:"id" doc:"id of the node"`
	Body api.OwnDrain
}

func (s *Server) drainOwnNode(ctx context.Context, in *ownDrainIn) (*one[api.Node], error) {
	if err := requireNode(ctx, in.ID); err != nil {
		return nil, err
	}
	if in.Body.Drain != nil {
		if _, err := s.Raft.Apply(ctx, state.SetDrain{NodeID: in.ID, Drain: *in.Body.Drain, Own: true}); err != nil {
			return nil, err
		}
	}
	return s.node(ctx, in.ID)
}

type heartbeatIn struct {
	ID   string `path:"id" doc:"id of the node"`
	Body api.Heartbeat
}

func (s *Server) heartbeat(ctx context.Context, in *heartbeatIn) (*one[api.HeartbeatReply], error) {
	if err := requireNode(ctx, in.ID); err != nil {
		return nil, err
	}
	reply, err := s.Dispatch.Heartbeat(in.ID, in.Body)
	if err == nil {
		s.loads.add(in.ID, in.Body.Load, s.Clock())
	}
	if err == nil && s.lacksKeys(in.ID, in.Body.GossipKeys) {
		reply.Registered = false // the agent registers again and gets the keys
	}
	if err == nil && len(reply.Stale) > 0 {
		// The agent will stop these attempts and discard their work. A server that was
		// partitioned or frozen may still believe that it leads, without knowing what the
		// new leader has placed: confirm the leadership first.
		if err := s.Raft.ConsistentRead(ctx); err != nil {
			return nil, err
		}
		reply.Stale = slices.DeleteFunc(reply.Stale, func(fence uint64) bool {
			a, err := s.whole.Attempt(fence)
			return err == nil && !a.State.Terminal() && a.NodeID == in.ID
		})
	}
	return &one[api.HeartbeatReply]{reply}, s.fromDispatch(err)
}

// lacksKeys reports whether a node must get the gossip keys: they have changed, or the node was
// approved since its last heartbeat. digest describes the keys that it has; it is empty if the node
// has none.
func (s *Server) lacksKeys(id, digest string) bool {
	node, err := s.whole.Node(id)
	if err != nil || s.Gossip == nil {
		return false
	}
	if node.Approval != "" {
		s.unapproved.Store(id, true)
		return false
	}
	if _, was := s.unapproved.LoadAndDelete(id); was {
		return true
	}
	if digest == "" {
		return false // it takes no part in gossip
	}
	_, keys := s.Gossip()
	return api.GossipKeysDigest(keys) != digest
}

// maxWait limits the duration of a long poll.
const maxWait = time.Minute

// longPoll returns a context for an agent's request that waits. It ends after the wait, or when the
// server closes or stops leading.
func (s *Server) longPoll(ctx context.Context, wait string) (context.Context, context.CancelFunc, error) {
	limit, err := time.ParseDuration(wait)
	if err != nil || limit < 0 {
		return nil, nil, problem.Field("wait", "is %.100q, want a duration such as 55s", wait)
	}
	ctx, stop := s.whileLeading(ctx)
	ctx, cancel := context.WithTimeout(ctx, min(limit, maxWait))
	return ctx, func() { cancel(); stop() }, nil
}

type assignmentsIn struct {
	ID    string `path:"id" doc:"id of the node"`
	Index uint64 `query:"index" doc:"index of the assignments that the caller has; 0 for none"`
	Wait  string `query:"wait" doc:"how long to wait for a change: a Go duration, at most 1m" default:"0s" example:"55s"`
}

func (s *Server) assignments(ctx context.Context, in *assignmentsIn) (*one[api.Assignments], error) {
	if err := requireNode(ctx, in.ID); err != nil {
		return nil, err
	}
	poll, cancel, err := s.longPoll(ctx, in.Wait)
	if err != nil {
		return nil, err
	}
	defer cancel()
	asked := s.Dispatch.Polling(in.ID)
	if err := s.Raft.ConsistentRead(ctx); err != nil {
		return nil, err
	}
	if _, err := s.whole.Node(in.ID); err != nil {
		return nil, err
	}
	for fresh := true; ; fresh = false {
		changed := s.whole.WatchNode(in.ID)
		view := s.whole.At()
		attempts, index := view.Desired(in.ID)
		// Any other index is a change, not only a larger one: a mesh that was set up again
		// starts counting from the beginning.
		if index != in.Index || poll.Err() != nil {
			if !fresh {
				// The agent stops every attempt that is missing from the response. A server
				// that was frozen while it waited may not know yet that another server leads.
				if err := s.Raft.ConsistentRead(ctx); err != nil {
					return nil, err
				}
				view = s.whole.At()
				attempts, index = view.Desired(in.ID)
			}
			list, err := s.compose(ctx, view, attempts)
			return &one[api.Assignments]{api.Assignments{Index: index, Attempts: list}}, err
		}
		select {
		case <-changed:
		case <-asked:
			cancel()
		case <-poll.Done():
		}
		// Placements of a new leader would not appear here.
		if !s.Raft.IsLeader() {
			return nil, problem.NotLeader()
		}
	}
}

// attempt returns the attempt with a fence, which must belong to the calling node. A fence that
// the state does not contain is stale: it can never become current.
func (s *Server) attempt(ctx context.Context, fence uint64) (api.Attempt, error) {
	a, err := s.whole.Attempt(fence)
	if errors.Is(err, state.ErrNotFound) {
		// As in heartbeat: only the confirmed leader may call a fence stale.
		if err := s.Raft.ConsistentRead(ctx); err != nil {
			return a, err
		}
		a, err = s.whole.Attempt(fence)
	}
	if errors.Is(err, state.ErrNotFound) {
		return a, problem.StaleFence(fmt.Sprintf("no attempt has fence %d", fence))
	}
	if err == nil {
		err = requireNode(ctx, a.NodeID)
	}
	return a, err
}

// savingAttempt is like attempt, but fails if the attempt may not upload files: to a checkpoint,
// or, if its name is empty, to the artifacts. A cancelled attempt may save a last checkpoint.
func (s *Server) savingAttempt(ctx context.Context, fence uint64, checkpoint string) (api.Attempt, error) {
	a, err := s.attempt(ctx, fence)
	if err == nil && a.State.Terminal() && (checkpoint == "" || !s.whole.MaySave(fence)) {
		return a, problem.StaleFence(fmt.Sprintf("the attempt with fence %d is %s", fence, a.State))
	}
	return a, err
}

type eventsIn struct {
	Fence uint64 `path:"fence" doc:"fence of the attempt"`
	Body  api.EventBatch
}

// maxBatch limits the number of events in one request.
const maxBatch = 10_000

func (s *Server) appendEvents(ctx context.Context, in *eventsIn) (*one[api.EventAck], error) {
	if in.Body.FirstSeq == 0 {
		return nil, problem.Field("first_seq", "is 0, but lines are numbered from 1")
	}
	if len(in.Body.Events) > maxBatch {
		return nil, problem.Field("events", "has %d items, at most %d are allowed", len(in.Body.Events), maxBatch)
	}
	// Late lines of an attempt that has ended are accepted: they may say why it ended.
	a, err := s.attempt(ctx, in.Fence)
	if err != nil {
		return nil, err
	}
	list := in.Body.Events
	next := in.Body.FirstSeq
	for i := range list {
		if next, err = nextSeq(next, list[i]); err != nil {
			return nil, err
		}
		s.setOrigin(&list[i], a)
	}
	next, err = s.Events.Append(ctx, a.JobID, events.Source(a.Fence), in.Body.FirstSeq, list)
	if err != nil && !errors.Is(err, events.ErrHole) {
		s.Log.Error("cannot store events", "job", a.JobID, "fence", a.Fence, "err", err)
		return nil, problem.New(http.StatusServiceUnavailable, api.ProblemOverloaded, "the event log did not store the events: send them again")
	}
	if err == nil {
		s.metrics.observe(list, s.Clock())
		s.running.observe(list)
	}
	return &one[api.EventAck]{api.EventAck{NextSeq: next, Archived: s.archivedUpTo(a, next-1)}}, nil
}

// nextSeq returns the number of the line after an event that starts at line seq.
func nextSeq(seq uint64, e api.Event) (uint64, error) {
	if e.Gap == nil {
		return seq + 1, nil
	}
	const maxLines = 1 << 40
	if g := e.Gap; g.From != seq || g.To < g.From || g.To-g.From >= maxLines {
		return 0, problem.Field("events.gap", "covers lines %d to %d, but line %d comes next", g.From, g.To, seq)
	}
	return e.Gap.To + 1, nil
}

// archivedUpTo reports whether an attempt's lines up to last are archived. If the job has ended
// and they are not, they arrived late, and Dispatch is told to archive them.
func (s *Server) archivedUpTo(a api.Attempt, last uint64) bool {
	parts := s.whole.EventArchives(a.JobID)
	if len(parts) == 0 {
		return false
	}
	if events.BaseOf(parts).Sources[events.Source(a.Fence)] >= last {
		return true
	}
	if j, err := s.whole.Job(a.JobID); err == nil && j.State.Terminal() {
		s.Dispatch.Late(a.JobID)
	}
	return false
}

// setOrigin overwrites the origin of an event with what the server knows of the attempt, so
// that an agent cannot send events in the name of another attempt.
func (s *Server) setOrigin(e *api.Event, a api.Attempt) {
	e.JobID, e.Stage, e.Attempt, e.Fence, e.NodeID = a.JobID, a.Stage, a.Number, a.Fence, a.NodeID
	e.From, e.To = "", ""
	switch e.Level {
	case api.LevelInfo, api.LevelWarn, api.LevelError:
	default:
		e.Level = api.LevelInfo
	}
	switch {
	case e.Gap != nil:
		e.Type = api.EventGap
	case e.Type != api.EventMetric: // only the control plane reports state changes
		e.Type = api.EventLog
	}
	if e.Timestamp.IsZero() {
		e.Timestamp = s.Clock()
	}
	e.Timestamp = e.Timestamp.UTC()
}

type uploadsIn struct {
	Fence uint64 `path:"fence" doc:"fence of the attempt"`
	Body  api.UploadRequest
}

// maxFiles limits the number of files of an attempt.
const maxFiles = 10_000

var sha256Hex = regexp.MustCompile(`^[0-9a-f]{64}$`)

func (s *Server) requestUploads(ctx context.Context, in *uploadsIn) (*one[api.UploadReply], error) {
	a, err := s.savingAttempt(ctx, in.Fence, in.Body.Checkpoint)
	if err != nil {
		return nil, err
	}
	if len(in.Body.Files) > maxFiles {
		return nil, problem.Field("files", "has %d items, at most %d are allowed", len(in.Body.Files), maxFiles)
	}
	if in.Body.Checkpoint != "" {
		if err := artifacts.CheckSegment(in.Body.Checkpoint); err != nil {
			return nil, problem.Field("checkpoint", "%v", err)
		}
	}
	names := map[string][]string{} // by place
	reply := api.UploadReply{Files: make([]api.Artifact, 0, len(in.Body.Files))}
	for i, f := range in.Body.Files {
		field := fmt.Sprintf("files[%d]", i)
		out, err := s.destination(in.Body.Checkpoint, a, f, field, api.MaxPut)
		if err != nil {
			return nil, err
		}
		names[f.Place] = append(names[f.Place], f.Name)
		if out.URL, err = s.putLink(ctx, out); err != nil {
			return nil, err
		}
		reply.Files = append(reply.Files, out)
	}
	for _, list := range names {
		if dir, name := artifacts.Nested(list); dir != "" {
			return nil, problem.Field("files", "%q cannot be both a file and the folder of %q", dir, name)
		}
	}
	return &one[api.UploadReply]{reply}, nil
}

// putLink returns a presigned PUT URL that accepts only the file's own bytes.
func (s *Server) putLink(ctx context.Context, a api.Artifact) (string, error) {
	return s.Objects.PresignSealedPut(ctx, a.Bucket, a.Key, a.SHA256)
}

// destination returns where a file of an attempt is stored.
func (s *Server) destination(checkpoint string, a api.Attempt, f api.UploadFile, field string, maxSize int64) (api.Artifact, error) {
	out := api.Artifact{Name: f.Name, Size: f.Size, SHA256: f.SHA256}
	if err := artifacts.CheckName(f.Name); err != nil {
		return out, problem.Field(field+".name", "%v", err)
	}
	if f.Size < 0 || f.Size > maxSize {
		return out, problem.Field(field+".size", "is %d bytes, want 0 to %d", f.Size, maxSize)
	}
	if !sha256Hex.MatchString(f.SHA256) {
		return out, problem.Field(field+".sha256", "is not a SHA-256 in hex")
	}
	if checkpoint != "" {
		out.Bucket, out.Key = api.BucketCheckpoints, artifacts.CheckpointKey(a.JobID, checkpoint, a.Fence, f.Name)
		return out, nil
	}
	var err error
	if out.Bucket, out.Key, err = artifacts.PlaceKey(f.Place, a.JobID, a.Fence, f.Name); err != nil {
		return out, problem.Field(field+".place", "%v", err)
	}
	if !s.seals.seal(a.Fence, out.Bucket+"/"+out.Key, out.SHA256, s.hasEnded) {
		return out, problem.Field(field+".sha256", "differs from that of an earlier request for %s: an artifact cannot change", f.Name)
	}
	return out, nil
}

func (s *Server) hasEnded(fence uint64) bool {
	a, err := s.whole.Attempt(fence)
	return err != nil || a.State.Terminal()
}

type checkpointIn struct {
	Fence uint64 `path:"fence" doc:"fence of the attempt"`
	Body  api.CheckpointReport
}

type done struct{}

func (s *Server) reportCheckpoint(ctx context.Context, in *checkpointIn) (*done, error) {
	a, err := s.savingAttempt(ctx, in.Fence, in.Body.Name)
	if err != nil {
		return nil, err
	}
	saved := in.Body
	if err := artifacts.CheckSegment(saved.Name); err != nil {
		return nil, problem.Field("name", "%v", err)
	}
	if len(saved.Files) == 0 || len(saved.Files) > maxFiles {
		return nil, problem.Field("files", "has %d items, want 1 to %d", len(saved.Files), maxFiles)
	}
	for i := range saved.Files {
		saved.Files[i].URL = ""
		field := fmt.Sprintf("files[%d]", i)
		if err := artifacts.CheckName(saved.Files[i].Name); err != nil {
			return nil, problem.Field(field+".name", "%v", err)
		}
		if !artifacts.OwnsCheckpoint(saved.Files[i], a.JobID, saved.Name, a.Fence) {
			return nil, problem.Field(field+".key", "is not a key of this attempt's checkpoint %s", saved.Name)
		}
	}
	if err := s.verifyStored(ctx, "files", saved.Files); err != nil {
		return nil, err
	}
	_, err = s.Raft.Apply(ctx, state.RecordCheckpoint{Fence: a.Fence, Saved: saved, At: s.Clock().UTC()})
	return nil, err
}

// verifyStored returns an error if the object store lacks a reported file.
func (s *Server) verifyStored(ctx context.Context, field string, list []api.Artifact) error {
	err := s.Objects.Verify(ctx, list)
	var missing *artifacts.MissingError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &missing):
		for i, a := range list {
			if a.Bucket == missing.Artifact.Bucket && a.Key == missing.Artifact.Key {
				field = fmt.Sprintf("%s[%d]", field, i)
				break
			}
		}
		p := notStored("%v: upload it before reporting it", err)
		p.Errors = []api.FieldError{{Field: field, Message: missing.Error()}}
		return p
	}
	s.Log.Error("cannot check reported files", "err", err)
	return problem.New(http.StatusServiceUnavailable, api.ProblemOverloaded, "the object store does not answer: send the report again")
}

type reportIn struct {
	Fence uint64 `path:"fence" doc:"fence of the attempt"`
	Body  api.AttemptReport
}

// maxOutput limits a stage's output in bytes, as the stage contract documents.
const maxOutput = 64 << 10

func (s *Server) reportAttempt(ctx context.Context, in *reportIn) (*done, error) {
	r := in.Body
	a, err := s.attempt(ctx, in.Fence)
	if err != nil {
		return nil, err
	}
	switch r.State {
	case api.AttemptRunning, api.AttemptSucceeded, api.AttemptFailed, api.AttemptCancelled:
	default:
		return nil, problem.Field("state", "is %q, want running, succeeded, failed or cancelled", r.State)
	}
	if len(r.Output) > maxOutput {
		return nil, problem.Field("output", "is %d bytes, at most %d are allowed: write large results to artifacts", len(r.Output), maxOutput)
	}
	if len(r.Output) > 0 && string(r.Output) != "null" && r.Output[0] != '{' {
		return nil, problem.Field("output", "is not a JSON object")
	}
	if len(r.Artifacts) > maxFiles {
		return nil, problem.Field("artifacts", "has %d items, at most %d are allowed", len(r.Artifacts), maxFiles)
	}
	if r.State == api.AttemptFailed && r.Error == nil {
		return nil, problem.Field("error", "is required if the state is failed")
	}
	if r.Error != nil {
		r.Error.Retryable = contract.Class(r.Error.Class).Retryable()
	}
	for i := range r.Artifacts {
		r.Artifacts[i].URL = ""
		field := fmt.Sprintf("artifacts[%d]", i)
		if err := artifacts.CheckName(r.Artifacts[i].Name); err != nil {
			return nil, problem.Field(field+".name", "%v", err)
		}
		if !artifacts.Owns(r.Artifacts[i], a.JobID, a.Fence) {
			return nil, problem.Field(field+".key", "is not a key of this attempt's files")
		}
	}
	// A report of an attempt that has ended is refused below, without asking the store.
	if !a.State.Terminal() && len(r.Artifacts) > 0 {
		if err := s.verifyStored(ctx, "artifacts", r.Artifacts); err != nil {
			return nil, err
		}
	}
	return nil, s.fromDispatch(s.Dispatch.Report(ctx, in.Fence, r))
}
