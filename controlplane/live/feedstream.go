package live

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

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

// feedRequest holds the parameters of a stream of changes.
type feedRequest struct {
	format
	topics, jobs filter
	cursor       uint64 // index that the viewer has, 0 for none
	old          bool   // the cursor is too old to know all deletions
}

// WantsMetrics reports whether a request for the stream of changes has the topic metrics, which only the
// leader receives from the agents.
func WantsMetrics(r *http.Request) bool {
	return slices.Contains(filterOf(r.URL.Query().Get("topics")), string(api.TopicMetrics))
}

func parseFeed(r *http.Request, now time.Time) (feedRequest, error) {
	query := r.URL.Query()
	topics := filterOf(cmp.Or(query.Get("topics"), "jobs,nodes,datasets,models"))
	q := feedRequest{format: format{lines: WantsLines(r)}, topics: topics, jobs: filterOf(query.Get("job"))}
	for _, name := range topics {
		if !slices.Contains(api.Topics, api.Topic(name)) {
			return q, problem.Field("topics", "has no topic %q: choose from jobs, nodes, datasets, models and metrics", name)
		}
	}
	after, field := resumesAfter(r)
	if after == "" {
		return q, nil
	}
	index, at, _ := strings.Cut(after, "-")
	var err error
	if q.cursor, err = strconv.ParseUint(index, 10, 64); err != nil {
		return q, problem.Field(field, "is %q, want the cursor of a synced message", after)
	}
	seconds, err := strconv.ParseInt(at, 36, 64)
	q.old = at != "" && (err != nil || now.Sub(time.Unix(seconds, 0)) > cursorAge)
	return q, nil
}

// ServeChanges streams the current state of the viewer's objects, and then each change, until the viewer
// has lost access or the context of the request ends. It returns an error only if it has written nothing.
func (h *Hub) ServeChanges(w http.ResponseWriter, r *http.Request, v Viewer) error {
	q, err := parseFeed(r, h.c.Clock())
	if err != nil {
		return err
	}
	end, err := h.Admit(v.TokenID)
	if err != nil {
		return err
	}
	defer end()
	h.respond(r.Context(), w, q.format, func(out *writer) error { return h.follow(r.Context(), v, q, out) })
	return nil
}

// errSlow ends the stream of a viewer that did not keep up. It can continue from its cursor.
var errSlow = errors.New("the viewer reads too slowly")

// follow writes changes until the viewer is gone.
func (h *Hub) follow(ctx context.Context, v Viewer, q feedRequest, out *writer) error {
	view, err := v.View()
	if err != nil {
		return err
	}
	now := h.feed.join(ctx, view)
	defer h.feed.leave()
	if view, err = v.View(); err != nil { // not older than the overview
		return err
	}
	have, number := now.index, now.at
	if err := out.write(append(q.encode(view, h.resume(ctx, view, q, now), 0), q.synced(have, h.c.Clock())...)); err != nil {
		return err
	}
	beat := time.NewTicker(h.c.Heartbeat)
	defer beat.Stop()
	for {
		rounds, next, ok := h.feed.after(number)
		if !ok {
			return errSlow
		}
		if view, err = v.View(); err != nil { // after the rounds, so that it is not older than they are
			return err
		}
		var data []byte
		for _, r := range rounds {
			data = append(data, q.encode(view, r.messages, now.index)...)
			have = max(have, r.index)
		}
		number += len(rounds)
		if len(data) > 0 {
			if err := out.write(append(data, q.synced(have, h.c.Clock())...)); err != nil {
				return err
			}
			continue
		}
		select {
		case <-next:
		case <-beat.C:
			if err := out.write(q.synced(have, h.c.Clock())); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// resume returns what a viewer lacks: everything, or what changed since its cursor.
func (h *Hub) resume(ctx context.Context, view state.View, q feedRequest, now *overview) []message {
	if q.cursor == 0 {
		return now.messages
	}
	jobs, few := view.JobsSince(q.cursor, cursorJobs)
	why := ""
	switch {
	case q.cursor > view.Index() || q.cursor>>historyBits != view.Index()>>historyBits:
		why = "the mesh was restored from a backup or set up again"
	case q.old || !few:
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
		if m.index > q.cursor || m.topic == api.TopicNodes || m.topic == api.TopicJobs && isUnfinished(view, m.id) {
			out.messages = append(out.messages, m)
			known[string(m.topic)+"/"+m.id] = true
		}
	}
	for _, j := range jobs {
		if !known[string(api.TopicJobs)+"/"+j.ID] {
			out.addJob(h.Summary(ctx, view, j), j.Index)
		}
	}
	out.addRemoved(view, q.cursor)
	return out.messages
}

func isUnfinished(view state.View, job string) bool {
	j, err := view.Job(job)
	return err == nil && !j.State.Terminal()
}

// encode returns the messages that a viewer wants and may see. It leaves out objects that have not
// changed after an index.
func (q feedRequest) encode(view state.View, list []message, after uint64) []byte {
	var out []byte
	for _, m := range list {
		switch {
		case !m.seenIn(view):
		case m.topic != "" && !q.topics.passes(string(m.topic)):
		case m.index > 0 && m.index <= after:
		case (m.topic == api.TopicJobs || m.topic == api.TopicMetrics) && !q.jobs.passes(m.id):
		default:
			out = q.frame(out, "", m.data)
		}
	}
	return out
}

// synced tells the viewer its cursor. Only this message has an id, so a browser that lost the
// connection in the middle of a round gets the whole round again.
func (q feedRequest) synced(index uint64, now time.Time) []byte {
	cursor := strconv.FormatUint(index, 10) + "-" + strconv.FormatInt(now.Unix(), 36) // with the time, because deletions are forgotten
	data, _ := json.Marshal(api.Change{Type: api.ChangeSynced, Cursor: cursor})       // strings always encode
	return q.frame(nil, cursor, data)
}
