package rest

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/consensus"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// callingNode returns the node that the caller's credential belongs to, or "".
func callingNode(ctx context.Context) string { return auth.Caller(ctx).NodeID }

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
	reply, err := s.agents.Register(ctx, callingNode(ctx), in.ID, in.Body, s.nodeAddress(in.request))
	reply.Servers = s.serverURLs(ctx)
	return respond(reply, err)
}

type ownDrainIn struct {
	ID   string `path:"id" doc:"id of the node"`
	Body api.OwnDrain
}

func (s *Server) drainOwnNode(ctx context.Context, in *ownDrainIn) (*one[api.Node], error) {
	return respond(s.agents.Drain(ctx, callingNode(ctx), in.ID, in.Body.Drain))
}

type heartbeatIn struct {
	ID   string `path:"id" doc:"id of the node"`
	Body api.Heartbeat
}

func (s *Server) heartbeat(ctx context.Context, in *heartbeatIn) (*one[api.HeartbeatReply], error) {
	reply, err := s.agents.Heartbeat(ctx, callingNode(ctx), in.ID, in.Body)
	if err == nil {
		s.live.Loads.Add(in.ID, in.Body.Load, s.Clock())
	}
	return respond(reply, err)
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
	poll, cancel, err := s.longPoll(ctx, in.Wait)
	if err != nil {
		return nil, err
	}
	defer cancel()
	return respond(s.agents.Assignments(ctx, poll, callingNode(ctx), in.ID, in.Index))
}

type eventsIn struct {
	Fence uint64 `path:"fence" doc:"fence of the attempt"`
	Body  api.EventBatch
}

func (s *Server) appendEvents(ctx context.Context, in *eventsIn) (*one[api.EventAck], error) {
	return respond(s.agents.AppendEvents(ctx, callingNode(ctx), in.Fence, in.Body))
}

type uploadsIn struct {
	Fence uint64 `path:"fence" doc:"fence of the attempt"`
	Body  api.UploadRequest
}

func (s *Server) requestUploads(ctx context.Context, in *uploadsIn) (*one[api.UploadReply], error) {
	return respond(s.agents.Uploads(ctx, callingNode(ctx), in.Fence, in.Body))
}

type checkpointIn struct {
	Fence uint64 `path:"fence" doc:"fence of the attempt"`
	Body  api.CheckpointReport
}

type done struct{}

func (s *Server) reportCheckpoint(ctx context.Context, in *checkpointIn) (*done, error) {
	return nil, s.agents.Checkpoint(ctx, callingNode(ctx), in.Fence, in.Body)
}

type reportIn struct {
	Fence uint64 `path:"fence" doc:"fence of the attempt"`
	Body  api.AttemptReport
}

func (s *Server) reportAttempt(ctx context.Context, in *reportIn) (*done, error) {
	return nil, s.agents.Report(ctx, callingNode(ctx), in.Fence, in.Body)
}

// leadingDispatch is a Dispatch whose errors tell agents when to try another server.
type leadingDispatch struct {
	Dispatch
	log *slog.Logger
}

func (d leadingDispatch) Heartbeat(node string, h api.Heartbeat) (api.HeartbeatReply, error) {
	reply, err := d.Dispatch.Heartbeat(node, h)
	return reply, d.explain(err)
}

func (d leadingDispatch) Report(ctx context.Context, fence uint64, r api.AttemptReport) error {
	return d.explain(d.Dispatch.Report(ctx, fence, r))
}

// explain passes on errors of state and consensus. Any other error means that the scheduling loop does
// not run, so this server does not lead.
func (d leadingDispatch) explain(err error) error {
	var domain *state.Error
	switch {
	case err == nil, errors.As(err, &domain), errors.Is(err, consensus.ErrUnknownOutcome), errors.Is(err, consensus.ErrOverloaded),
		errors.Is(err, consensus.ErrDiskFull), errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return err
	}
	d.log.Debug("the scheduling loop is not running", "error", err)
	return problem.NotLeader()
}
