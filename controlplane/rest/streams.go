package rest

import (
	"net/http"
	"reflect"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/live"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

func describeEvents(o *huma.Operation) {
	text := func(name, in, what string) *huma.Param {
		return &huma.Param{Name: name, In: in, Required: in == "path", Description: what, Schema: &huma.Schema{Type: "string"}}
	}
	o.Description = "Sends server-sent events, or JSON lines if the request has Accept: application/x-ndjson. The stream starts after the given event and continues with new events. After a disconnect, send the last id as Last-Event-ID to any server to continue without a gap. " +
		"An id consists of the event's number, a dot, and an id of the stream. If the event store was lost and rebuilt, numbers may refer to other events. The client then gets the event \"reset\" and the stream from the beginning. It can skip events that it already has, because fence and source_seq never change. " +
		"If events are missing, an event in their place says so, whatever the filters. Once the job has finished, the stream ends with the event \"end\". A client that connects again after that gets status 204. Each event has the schema Event."
	o.Parameters = []*huma.Param{
		text("id", "path", "id of the job"),
		text("after", "query", "id or number of the last event that the client has"),
		text("Last-Event-ID", "header", "the same, as browsers send it; takes precedence over after"),
		text("follow", "query", "false: end after the newest event instead of waiting for more"),
		text("type", "query", "only events of these types, separated by commas: log, metric, state, gap"),
		text("level", "query", "only events of these levels, separated by commas: info, warn, error"),
		text("stage", "query", "only events of these stages, separated by commas"),
		text("stale", "query", "true: let this server respond from its own state, which may be outdated"),
		text("gzip", "query", "true: also compress a stream that waits for new events, if Accept-Encoding allows it; proxies that decompress it may delay events"),
	}
	o.Responses = map[string]*huma.Response{"200": {Description: "The stream", Content: map[string]*huma.MediaType{
		"text/event-stream": {}, "application/x-ndjson": {Schema: &huma.Schema{Type: "string"}},
	}}, "204": {Description: "The job has finished, and the client that connects again has all events"}}
	o.Errors = []int{http.StatusGone}
}

func (s *Server) streamEvents(w http.ResponseWriter, r *http.Request) error {
	return s.stream(r, func(r *http.Request, v live.Viewer) error { return s.live.ServeJob(w, r, v, r.PathValue("id")) })
}

func (s *Server) streamChanges(w http.ResponseWriter, r *http.Request) error {
	return s.stream(r, func(r *http.Request, v live.Viewer) error { return s.live.ServeChanges(w, r, v) })
}

// stream serves a request for as long as this server is up to date and the caller has access.
func (s *Server) stream(r *http.Request, serve func(*http.Request, live.Viewer) error) error {
	if err := s.fresh(r.Context(), ReadParams{}); err != nil {
		return err
	}
	ctx, stop := s.whileLeading(r.Context())
	defer stop()
	caller := auth.Caller(ctx)
	return serve(r.WithContext(ctx), live.Viewer{TokenID: caller.ID, View: func() (state.View, error) {
		if !s.accounts.Active(caller) {
			return state.View{}, problem.New(http.StatusUnauthorized, api.ProblemUnauthorized, "your access has ended")
		}
		return s.view(ctx), nil
	}})
}

func (s *Server) describeStreamChanges(o *huma.Operation) {
	o.Description = "One stream for all lists of a page. It begins with the current state of the newest 200 jobs, datasets and models, and of all nodes, then `synced`; after that, each message holds the new state of one object. " +
		"To continue after a broken connection, pass the cursor of the last `synced` as `after`: you get what changed since, also from another leader. On `reset`, drop all objects that you have.\n\n" +
		"The topic metrics adds new metrics and progress of running jobs, at most 100 events per job and second. They are not repeated after a broken connection: read the curves from /api/v1/metrics again.\n\n" +
		"The format is server-sent events, or JSON lines with `Accept: application/x-ndjson`. Empty lines and comments keep the connection alive."
	text := &huma.Schema{Type: "string"}
	o.Parameters = []*huma.Param{
		{Name: "topics", In: "query", Description: "jobs, nodes, datasets, models and metrics, separated by commas; all but metrics by default",
			Schema: text, Example: "jobs,nodes"},
		{Name: "job", In: "query", Description: "only these jobs, separated by commas; other topics are not filtered", Schema: text},
		{Name: "after", In: "query", Description: "cursor of the last synced message", Schema: text},
		{Name: "Last-Event-ID", In: "header", Description: "like after; browsers send it themselves", Schema: text},
	}
	schema := s.api.OpenAPI().Components.Schemas.Schema(reflect.TypeFor[api.Change](), true, "Change")
	o.Responses = map[string]*huma.Response{"200": {Description: "Changes",
		Content: map[string]*huma.MediaType{"text/event-stream": {}, "application/x-ndjson": {Schema: schema}}}}
}
