package live

import (
	"cmp"
	"fmt"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/events"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

// streamRequest holds the parameters of a job's stream, and the viewer's position in it.
type streamRequest struct {
	format
	job        string
	after      uint64
	generation string // generation of the stream that numbered after; empty if unknown
	again      bool   // the viewer has a Last-Event-ID
	follow     bool

	types, levels, stages filter
	// filters is the three as a string, which is equal for equal filters.
	filters string
}

// filter is a sorted set of values. If it is empty, every value passes.
type filter []string

// filterOf parses a list of values that are separated by commas.
func filterOf(list string) (f filter) {
	if list == "" {
		return nil
	}
	for item := range strings.SplitSeq(list, ",") {
		f = append(f, strings.TrimSpace(item))
	}
	slices.Sort(f)
	return slices.Compact(f)
}

func (f filter) passes(value string) bool {
	_, found := slices.BinarySearch(f, value)
	return found || len(f) == 0
}

// check returns an error if the filter has a value that is not known.
func (f filter) check(field string, known ...string) error {
	for _, value := range f {
		if !slices.Contains(known, value) {
			return problem.Field(field, "is %.100q, want one of %s", value, strings.Join(known, ", "))
		}
	}
	return nil
}

// resumesAfter returns the id of the last message that the viewer has, and the field that names it.
func resumesAfter(r *http.Request) (id, field string) {
	if id := r.Header.Get(lastEventID); id != "" {
		return id, lastEventID
	}
	return r.URL.Query().Get("after"), "after"
}

const lastEventID = "Last-Event-ID"

func parseStream(r *http.Request, job string) (streamRequest, error) {
	query := r.URL.Query()
	after, field := resumesAfter(r)
	q := streamRequest{job: job, follow: true, again: field == lastEventID}
	q.types, q.levels, q.stages = filterOf(query.Get("type")), filterOf(query.Get("level")), filterOf(query.Get("stage"))
	q.filters = fmt.Sprintf("%q", []filter{q.types, q.levels, q.stages})
	err := cmp.Or(q.types.check("type", "log", "metric", "state", "gap"), q.levels.check("level", "info", "warn", "error"))
	if err != nil {
		return q, err
	}
	if after != "" {
		number, generation, _ := strings.Cut(after, ".")
		if q.after, err = strconv.ParseUint(number, 10, 64); err != nil {
			return q, problem.Field(field, "is %q, want the id or number of an event", after)
		}
		q.generation = generation
	}
	for name, value := range map[string]*bool{"follow": &q.follow, "gzip": &q.gzip} {
		if text := query.Get(name); text != "" {
			if *value, err = strconv.ParseBool(text); err != nil {
				return q, problem.Field(name, "is %q, want true or false", text)
			}
		}
	}
	q.lines = WantsLines(r)
	// Browsers always accept gzip, but compression may delay events on the way. So a stream
	// that follows a job is compressed only on request.
	q.gzip = acceptsGzip(r.Header.Get("Accept-Encoding")) && (q.gzip || !q.follow)
	return q, nil
}

// WantsLines reports whether a client prefers JSON lines to server-sent events.
func WantsLines(r *http.Request) bool {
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

// wants reports whether an event passes the filters. Events that report missing events always
// pass.
func (q streamRequest) wants(e api.Event) bool {
	return e.Gap != nil || events.IsGone(e) || q.types.passes(string(e.Type)) && q.levels.passes(e.Level) && q.stages.passes(e.Stage)
}
