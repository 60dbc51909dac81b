package rest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

const (
	// cursorAge is how old a cursor may be. Deletions are forgotten after a week.
	cursorAge = 6 * 24 * time.Hour
	// cursorJobs is how many changed jobs a returning viewer may get before a reset is cheaper.
	cursorJobs = 2000
	// historyBits is where the number of restores begins in a Raft index: each restore of a backup
	// moves the index ahead by 2^32.
	historyBits = 32
)

// feedRoutes registers the stream of all changes.
func (s *Server) feedRoutes() {
	raw(s, api.RoleViewer, op("GET", "/api/v1/events", tagServer, "stream-changes", "Stream the changes of jobs, nodes, datasets and models", func(o *huma.Operation) {
		o.Description = "One stream for all lists of a page. It begins with the current state of the newest 200 jobs, datasets and models, and of all nodes, then `synced`; after that, each message holds the new state of one object. " +
			"To continue after a broken connection, pass the cursor of the last `synced` as `after`: you get what changed since, also from another leader. On `reset`, drop all objects that you have.\n\n" +
			"The topic metrics adds new metrics and progress of running jobs, at most 100 events per job and second. They are not repeated after a broken connection: read the curves from /api/v1/metrics again.\n\n" +
			"The format is server-sent events, or JSON lines with `Accept: application/x-ndjson`. Empty lines and comments keep the connection alive."
		text := &huma.Schema{Type: "string"}
		o.Parameters = []*huma.Param{
			{Name: "topics", In: "query", Description: "jobs, nodes, datasets, models and metrics, separated by commas; all but metrics by default", Schema: text, Example: "jobs,nodes"},
			{Name: "job", In: "query", Description: "only these jobs, separated by commas; other topics are not filtered", Schema: text},
			{Name: "after", In: "query", Description: "cursor of the last synced message", Schema: text},
			{Name: "Last-Event-ID", In: "header", Description: "like after; browsers send it themselves", Schema: text},
		}
		schema := s.api.OpenAPI().Components.Schemas.Schema(reflect.TypeFor[api.Change](), true, "Change")
		o.Responses = map[string]*huma.Response{"200": {Description: "Changes", Content: map[string]*huma.MediaType{"text/event-stream": {}, "application/x-ndjson": {Schema: schema}}}}
	}), s.streamChanges)
}

// viewer is a client of the feed.
type viewer struct {
	topics map[api.Topic]bool
	jobs   map[string]bool // nil for all
	ndjson bool
	cursor uint64 // index that the client has, 0 for none
	old    bool   // the cursor is too old to know all deletions
}

func parseViewer(r *http.Request, now time.Time) (viewer, error) {
	q := r.URL.Query()
	v := viewer{topics: map[api.Topic]bool{api.TopicJobs: true, api.TopicNodes: true, api.TopicDatasets: true, api.TopicModels: true}, jobs: set(q.Get("job"), strings.TrimSpace), ndjson: wantsLines(r)}
	if q.Get("topics") != "" {
		v.topics = map[api.Topic]bool{}
		for name := range set(q.Get("topics"), strings.TrimSpace) {
			if !slices.Contains(api.Topics, api.Topic(name)) {
				return v, problem.Field("topics", "has no topic %q: choose from jobs, nodes, datasets, models and metrics", name)
			}
			v.topics[api.Topic(name)] = true
		}
	}
	after, field := q.Get("after"), "after"
	if id := r.Header.Get("Last-Event-ID"); id != "" {
		after, field = id, "Last-Event-ID"
	}
	if after == "" {
		return v, nil
	}
	index, at, _ := strings.Cut(after, "-")
	var err error
	if v.cursor, err = strconv.ParseUint(index, 10, 64); err != nil {
		return v, problem.Field(field, "is %q, want the cursor of a synced message", after)
	}
	seconds, err := strconv.ParseInt(at, 36, 64)
	v.old = at != "" && (err != nil || now.Sub(time.Unix(seconds, 0)) > cursorAge)
	return v, nil
}

// cursorOf returns the cursor for an index. It has the time, because deletions are forgotten.
func cursorOf(index uint64, now time.Time) string {
	return strconv.FormatUint(index, 10) + "-" + strconv.FormatInt(now.Unix(), 36)
}

func (s *Server) streamChanges(w http.ResponseWriter, r *http.Request) error {
	v, err := parseViewer(r, s.Clock())
	if err != nil {
		return err
	}
	if err := s.fresh(r.Context(), ReadParams{}); err != nil {
		return err
	}
	end, err := s.openStream(r)
	if err != nil {
		return err
	}
	defer end()
	ctx, stop := s.whileLeading(r.Context())
	defer stop()
	out := &streamWriter{rc: http.NewResponseController(w), w: w, ndjson: v.ndjson, limit: s.StreamWriteTime}
	if out.begin(false) != nil {
		return nil // the client is gone
	}
	if err := s.follow(ctx, v, out); err != nil && ctx.Err() == nil {
		s.Log.Debug("a stream of changes ended early", "err", err)
	}
	out.finish()
	return nil
}

// errSlow ends the stream of a viewer that did not keep up. It can continue from its cursor.
var errSlow = errors.New("the client reads too slowly")

// follow writes changes until the client is gone.
func (s *Server) follow(ctx context.Context, v viewer, out *streamWriter) error {
	now := s.feed.join(ctx)
	defer s.feed.leave()
	have, number := now.index, now.at
	if err := out.write(append(v.encode(s.view(ctx), s.resume(ctx, v, now), 0), v.synced(have, s.Clock())...)); err != nil {
		return err
	}
	beat := time.NewTicker(s.StreamHeartbeat)
	defer beat.Stop()
	for {
		if err := s.mayStay(ctx); err != nil {
			return err
		}
		rounds, next, ok := s.feed.after(number)
		if !ok {
			return errSlow
		}
		var data []byte
		view := s.view(ctx)
		for _, r := range rounds {
			data = append(data, v.encode(view, r.messages, now.index)...)
			have = max(have, r.index)
		}
		number += len(rounds)
		if len(data) > 0 {
			if err := out.write(append(data, v.synced(have, s.Clock())...)); err != nil {
				return err
			}
			continue
		}
		select {
		case <-next:
		case <-beat.C:
			if err := out.write(v.synced(have, s.Clock())); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// resume returns what a viewer lacks: everything, or what changed since its cursor.
func (s *Server) resume(ctx context.Context, v viewer, now *overview) []message {
	if v.cursor == 0 {
		return now.messages
	}
	view := s.view(ctx)
	jobs, few := view.JobsSince(v.cursor, cursorJobs)
	why := ""
	switch {
	case v.cursor > view.Index() || v.cursor>>historyBits != view.Index()>>historyBits:
		why = "the mesh was restored from a backup or set up again"
	case v.old || !few:
		why = "too much has changed since the cursor"
	}
	var out round
	if why != "" {
		out.add(api.Change{Type: api.ChangeReset, Reason: why}, 0)
		return append(out.messages, now.messages...)
	}
	// What only a leader knows has no index: send the jobs that have not ended and all nodes.
	known := map[string]bool{}
	for _, m := range now.messages {
		if m.index > v.cursor || m.topic == api.TopicNodes || m.topic == api.TopicJobs && unfinished(view, m.id) {
			out.messages = append(out.messages, m)
			known[string(m.topic)+"/"+m.id] = true
		}
	}
	for _, j := range jobs {
		if !known[string(api.TopicJobs)+"/"+j.ID] {
			short := s.summarize(ctx, view, j)
			out.add(api.Change{Type: api.ChangeUpdated, Topic: api.TopicJobs, ID: j.ID, Job: &short}, j.Index)
		}
	}
	for _, r := range view.RemovedSince(v.cursor) {
		out.add(api.Change{Type: api.ChangeDeleted, Topic: r.Topic, ID: r.ID}, r.Index)
	}
	return out.messages
}

func unfinished(view state.View, job string) bool {
	j, err := view.Job(job)
	return err == nil && !j.State.Terminal()
}

// encode returns the messages that a viewer wants and may see. It leaves out objects that have not
// changed after an index.
func (v viewer) encode(view state.View, list []message, after uint64) []byte {
	var out []byte
	for _, m := range list {
		switch {
		case !m.seenIn(view):
		case m.topic != "" && !v.topics[m.topic]:
		case m.index > 0 && m.index <= after:
		case v.jobs != nil && (m.topic == api.TopicJobs || m.topic == api.TopicMetrics) && !v.jobs[m.id]:
		default:
			out = v.frame(out, m.data)
		}
	}
	return out
}

func (v viewer) frame(out, data []byte) []byte {
	if v.ndjson {
		return append(append(out, data...), '\n')
	}
	return append(append(append(out, "data: "...), data...), "\n\n"...)
}

// synced tells the client its cursor. Only this message has an id, so a browser that lost the
// connection in the middle of a round gets the whole round again.
func (v viewer) synced(index uint64, now time.Time) []byte {
	cursor := cursorOf(index, now)
	data, err := json.Marshal(api.Change{Type: api.ChangeSynced, Cursor: cursor})
	if err != nil {
		return nil
	}
	if v.ndjson {
		return append(data, '\n')
	}
	return fmt.Appendf(nil, "id: %s\ndata: %s\n\n", cursor, data)
}
