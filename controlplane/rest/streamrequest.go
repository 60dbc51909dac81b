package rest

import (
	"context"
	"fmt"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/events"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

func eventsOperation() huma.Operation {
	return op("GET", "/api/v1/jobs/{id}/events", tagJobs, "stream-events", "Stream a job's events", func(o *huma.Operation) {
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
	})
}

// streamRequest holds the parameters of an event stream.
type streamRequest struct {
	job        string
	after      uint64
	generation string // generation of the stream that numbered after; empty if unknown
	again      bool   // the client has a Last-Event-ID
	follow     bool
	ndjson     bool
	gzip       bool
	types      map[string]bool
	levels     map[string]bool
	stages     map[string]bool
	// filter is the three sets as a string, which is equal for equal filters.
	filter string
}

func parseStream(r *http.Request) (streamRequest, error) {
	q := r.URL.Query()
	out := streamRequest{job: r.PathValue("id"), follow: true, levels: set(q.Get("level"), strings.TrimSpace), types: set(q.Get("type"), strings.TrimSpace), stages: set(q.Get("stage"), strings.TrimSpace)}
	out.filter = names(out.types) + ";" + names(out.levels) + ";" + names(out.stages)
	after, field := q.Get("after"), "after"
	if id := r.Header.Get("Last-Event-ID"); id != "" {
		after, field, out.again = id, "Last-Event-ID", true
	}
	var err error
	for _, f := range []struct {
		name  string
		given map[string]bool
		known []string
	}{{"type", out.types, []string{"log", "metric", "state", "gap"}}, {"level", out.levels, []string{"info", "warn", "error"}}} {
		for value := range f.given {
			if !slices.Contains(f.known, value) {
				return out, problem.Field(f.name, "is %.100q, want one of %s", value, strings.Join(f.known, ", "))
			}
		}
	}
	if after != "" {
		number, generation, _ := strings.Cut(after, ".")
		if out.after, err = strconv.ParseUint(number, 10, 64); err != nil {
			return out, problem.Field(field, "is %q, want the id or number of an event", after)
		}
		out.generation = generation
	}
	compress := false
	for name, value := range map[string]*bool{"follow": &out.follow, "gzip": &compress} {
		if f := q.Get(name); f != "" {
			if *value, err = strconv.ParseBool(f); err != nil {
				return out, problem.Field(name, "is %q, want true or false", f)
			}
		}
	}
	out.ndjson = wantsLines(r)
	// Browsers always accept gzip, but compression may delay events on the way. So a stream
	// that follows a job is compressed only on request.
	out.gzip = acceptsGzip(r.Header.Get("Accept-Encoding")) && (compress || !out.follow)
	return out, nil
}

// wantsLines reports whether a client prefers JSON lines to server-sent events.
func wantsLines(r *http.Request) bool {
	for accept := range strings.SplitSeq(r.Header.Get("Accept"), ",") {
		if kind, _, err := mime.ParseMediaType(accept); err == nil && kind == "application/x-ndjson" {
			return true
		}
	}
	return false
}

func acceptsGzip(header string) bool {
	for part := range strings.SplitSeq(header, ",") {
		name, weight, _ := strings.Cut(part, ";")
		if strings.TrimSpace(name) == "gzip" {
			q, err := strconv.ParseFloat(strings.TrimPrefix(strings.TrimSpace(weight), "q="), 64)
			return err != nil || q > 0
		}
	}
	return false
}

func set(list string, clean func(string) string) map[string]bool {
	if list == "" {
		return nil
	}
	out := map[string]bool{}
	for item := range strings.SplitSeq(list, ",") {
		out[clean(strings.TrimSpace(item))] = true
	}
	return out
}

func names(set map[string]bool) string {
	var out []string
	for name := range set {
		out = append(out, strconv.Quote(name))
	}
	slices.Sort(out)
	return strings.Join(out, ",")
}

// wants reports whether an event passes the filters. Events that report missing events always
// pass.
func (q streamRequest) wants(e api.Event) bool {
	return e.Gap != nil || events.IsGone(e) || (q.types == nil || q.types[string(e.Type)]) && (q.levels == nil || q.levels[e.Level]) && (q.stages == nil || q.stages[e.Stage])
}

// resolve returns the event after which a client continues. If that is the beginning although
// the client has events, reset says why.
func (s *Server) resolve(ctx context.Context, q streamRequest, generation string) (after uint64, reset string, err error) {
	if q.after == 0 || q.generation == generation && generation != "" {
		return q.after, "", nil
	}
	for _, p := range s.view(ctx).EventArchives(q.job) {
		if q.generation == p.Generation && q.after <= p.Last {
			return q.after, "", nil
		}
	}
	if q.generation != "" {
		return 0, "the event store was lost and rebuilt: events may have new numbers", nil
	}
	at, err := s.Events.Position(ctx, q.job)
	if err == nil && q.after > at.Last {
		reset = fmt.Sprintf("the stream has only %d events, so event %d does not exist", at.Last, q.after)
		return 0, reset, nil
	}
	return q.after, "", err
}
