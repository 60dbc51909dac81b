package rest

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/serve"
)

type nextRequestIn struct {
	Fence uint64 `path:"fence" doc:"fence of the attempt"`
	Wait  string `query:"wait" doc:"how long to wait: a Go duration, at most 1m" default:"0s" example:"50s"`
}

func (s *Server) nextRequest(ctx context.Context, in *nextRequestIn) (*one[api.ServingRequest], error) {
	poll, cancel, err := s.longPoll(ctx, in.Wait)
	if err != nil {
		return nil, err
	}
	defer cancel()
	a, err := s.agents.Live(ctx, callingNode(ctx), in.Fence)
	if err != nil {
		return nil, err
	}
	return respond(s.relay.Next(poll, a.JobID), nil)
}

func (s *Server) relayResponse(w http.ResponseWriter, r *http.Request) error {
	fence, err := strconv.ParseUint(r.PathValue("fence"), 10, 64)
	if err != nil {
		return problem.Field("fence", "is not a number")
	}
	a, err := s.agents.Attempt(r.Context(), callingNode(r.Context()), fence)
	if err != nil {
		return err
	}
	status, err := strconv.Atoi(r.Header.Get(api.ServingStatusHeader))
	if err != nil || status < 200 || status > 599 {
		return problem.Field(api.ServingStatusHeader, "is %q, want an HTTP status", r.Header.Get(api.ServingStatusHeader))
	}
	abort := func() { _ = http.NewResponseController(w).SetReadDeadline(time.Now()) }
	response := serve.Response{Status: status, ContentType: r.Header.Get("Content-Type"), Body: r.Body, Abort: abort}
	if err := s.relay.Respond(a.JobID, r.PathValue("id"), response); err != nil {
		return abortIfBroken(err)
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// abortIfBroken closes the connection after serve.ErrBroken, and returns any other error.
func abortIfBroken(err error) error {
	if errors.Is(err, serve.ErrBroken) {
		panic(http.ErrAbortHandler)
	}
	return err
}

func describeRelayResponse(o *huma.Operation) {
	text := &huma.Schema{Type: "string"}
	o.Parameters = []*huma.Param{{Name: "fence", In: "path", Required: true, Schema: text},
		{Name: "id", In: "path", Required: true, Schema: text},
		{Name: api.ServingStatusHeader, In: "header", Required: true, Description: "HTTP status of the response", Schema: text}}
	o.RequestBody = &huma.RequestBody{Required: true, Content: map[string]*huma.MediaType{"application/octet-stream": {}}}
	o.Responses = map[string]*huma.Response{"204": {Description: "The client has the response"}}
}
