package rest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/consensus"
	"github.com/tunemesh/tunemesh/controlplane/events"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/controlplane/shape"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// asProblem converts an error of another package into a problem document.
func (s *Server) asProblem(err error) error {
	var done *problem.Error
	var domain *state.Error
	var given *api.Problem
	var stopped *reader.LimitError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &done):
		return err
	case errors.As(err, &given): // the leader's response to a read replica
		return &problem.Error{Problem: *given}
	case errors.Is(err, state.ErrStaleFence):
		return problem.StaleFence(err.Error())
	case errors.As(err, &domain) && errors.Is(err, state.ErrNotFound):
		return problem.NotFound("%s", domain.Message)
	case errors.As(err, &domain) && errors.Is(err, state.ErrChanged):
		return problem.New(http.StatusPreconditionFailed, api.ProblemChanged, "%s", domain.Message).
			WithHint("read it again and decide anew")
	case errors.As(err, &domain) && errors.Is(err, state.ErrConflict):
		return problem.Conflict("%s", domain.Message)
	case errors.As(err, &domain) && errors.Is(err, state.ErrInvalid):
		if domain.Field == "" {
			return problem.New(http.StatusUnprocessableEntity, api.ProblemInvalid, "%s", domain.Message)
		}
		return problem.Field(domain.Field, "%s", domain.Message)
	case errors.As(err, &stopped):
		return problem.New(http.StatusUnprocessableEntity, api.ProblemTooCostly, "%s", stopped).
			WithHint("if you trust the files, read them on your own machine with `tunemesh dataset preview`, or try a part of the data")
	case errors.Is(err, reader.ErrBusy):
		return problem.New(http.StatusTooManyRequests, api.ProblemTooMany, "%s", err).
			WithHint("wait until your earlier previews and checks have ended")
	case errors.Is(err, consensus.ErrUnknownOutcome):
		p := problem.New(http.StatusServiceUnavailable, api.ProblemNotLeader, "the server does not know whether this change took effect")
		p.Outcome = "unknown"
		p.Hint = "repeat the request with the same id"
		return p
	case errors.Is(err, consensus.ErrNotLeader):
		return problem.NotLeader()
	case errors.Is(err, consensus.ErrProtocol):
		return problem.Conflict("%v", err).
			WithHint("run tunemesh cluster peers to see which servers run an older version")
	case errors.Is(err, consensus.ErrDiskFull):
		return problem.Unavailable("the server's disk is nearly full").
			WithHint("free space on the disk of the control plane's data directory")
	case errors.Is(err, consensus.ErrOverloaded):
		return problem.Unavailable("the server is overloaded")
	case errors.Is(err, events.ErrAway), errors.Is(err, events.ErrClosed):
		return problem.Unavailable("the event store does not respond: try again")
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return problem.Unavailable("the server did not finish in time")
	}
	s.Log.Error("request failed", "error", err)
	return problem.New(http.StatusInternalServerError, api.ProblemInternal, "internal error; see the server's log")
}

// writeProblem writes a problem document outside of huma.
func writeProblem(w http.ResponseWriter, r *http.Request, p *api.Problem) {
	h := w.Header()
	h.Set("Content-Type", problem.ContentType)
	if (p.Status == http.StatusServiceUnavailable || p.Status == http.StatusTooManyRequests) && h.Get("Retry-After") == "" {
		h.Set("Retry-After", problem.RetryAfter)
	}
	w.WriteHeader(p.Status)
	_ = json.NewEncoder(w).Encode(shape.Shorten(*p))
}

// writeError writes any error as a problem document.
func (s *Server) writeError(w http.ResponseWriter, r *http.Request, err error) {
	var p *problem.Error
	if errors.As(s.asProblem(err), &p) {
		writeProblem(w, r, &p.Problem)
	}
}

// typeOf returns the type of a problem that huma has found.
func typeOf(status int) string {
	for _, t := range api.ProblemTypes {
		if t.Status == status {
			return t.Type
		}
	}
	return api.ProblemInternal
}

var requiredProperty = regexp.MustCompile(`^expected required property (\S+) to be present$`)

// fromHuma converts huma's own errors into problem documents, with the path of each field.
func (s *Server) fromHuma(ctx huma.Context, _ string, v any) (any, error) {
	e, ok := v.(*huma.ErrorModel)
	if !ok {
		return v, nil
	}
	p := &problem.Error{Problem: api.Problem{Type: api.ProblemInvalid, Title: e.Title, Status: e.Status, Detail: e.Detail}}
	if e.Status != http.StatusUnprocessableEntity {
		p.Type = typeOf(e.Status)
	}
	if e.Status == http.StatusUnsupportedMediaType { // the default of curl and of Python's urllib is a form
		p.Detail = fmt.Sprintf("the body has the type %.100q, want application/json", ctx.Header("Content-Type"))
		p.Hint = "send the header Content-Type: application/json"
		return p, nil
	}
	for _, d := range e.Errors[:min(len(e.Errors), shape.MaxErrors+1)] {
		if d == nil {
			continue
		}
		field, message := d.Location, explain(s.document(ctx.Operation().Path).OpenAPI().Components.Schemas, ctx.Operation(), d)
		for _, part := range []string{"body.", "query.", "path.", "header."} {
			field = strings.TrimPrefix(field, part)
		}
		if strings.HasPrefix(d.Location, "query.") {
			field, _, _ = strings.Cut(field, "[") // one of several values
		}
		if m := requiredProperty.FindStringSubmatch(message); m != nil {
			field = strings.TrimPrefix(strings.TrimPrefix(field, "body")+"."+m[1], ".")
			message = "is required"
		}
		p.Errors = append(p.Errors, api.FieldError{Field: field, Message: message})
	}
	return p, nil
}
