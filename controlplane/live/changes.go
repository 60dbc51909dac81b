package live

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// round is what changed up to an index.
type round struct {
	index    uint64
	messages []message
}

// message is an encoded api.Change.
type message struct {
	topic api.Topic
	id    string
	// index is that of the object's last change, or 0 if the message has something that is not in the
	// replicated state.
	index uint64
	data  []byte
	// homes are the workspaces whose members may see it; nil for everybody.
	homes []string
	// variant says for which views it is made, if it has more than members may know.
	variant variant
}

type variant int

const (
	forAll     variant = iota
	forMesh            // only for those who see all workspaces
	forMembers         // only for others
)

// seenIn reports whether a message may be sent to somebody with a view.
func (m message) seenIn(view state.View) bool {
	if m.variant == forMesh && !view.Whole() || m.variant == forMembers && view.Whole() {
		return false
	}
	return m.homes == nil || slices.ContainsFunc(m.homes, view.Sees)
}

// seen is what the feed last saw of things that have no index.
type seen struct {
	begun    bool
	nodes    map[string]string // node -> status and load
	attempts map[uint64]api.AttemptState
	waiting  map[string]string // job -> why its stages wait
}

// changes returns what changed after an index, and since the last call.
func (h *Hub) changes(ctx context.Context, after uint64, last *seen) round {
	view := h.c.State.At()
	out := round{index: view.Index()}
	jobs := map[string]uint64{} // jobs to send, with the index of their last change
	if out.index != after {
		list, _ := view.JobsSince(after, 1<<20)
		for _, j := range list {
			jobs[j.ID] = j.Index
		}
		for _, d := range view.Datasets() {
			if d.Index > after {
				out.addDataset(d)
			}
		}
		for _, m := range view.Models() {
			if m.Index > after {
				out.addModel(m)
			}
		}
		out.addRemoved(view, after)
	}
	for _, id := range last.jobs(h.c.Leader, view) {
		jobs[id] = 0
	}
	for id, index := range jobs {
		if j, err := view.Job(id); err == nil {
			out.addJob(h.Summary(ctx, view, j), index)
		}
	}
	for _, n := range view.Nodes() {
		h.c.Leader.FillNode(&n)
		if now := statusOf(n); last.nodes[n.ID] != now {
			if last.nodes[n.ID] = now; last.begun || n.Index > after {
				out.addNode(n)
			}
		}
	}
	for job, list := range h.Progress.take(last.attempts) {
		if j, err := view.Job(job); err == nil {
			out.add(api.Change{Type: api.ChangeEvents, Topic: api.TopicMetrics, ID: job, Events: list}, 0, state.HomeOf(j.Workspace))
		}
	}
	last.begun = true
	return out
}

// jobs returns the jobs with attempts that started or were cut off, or stages that wait for another
// reason. Neither counts as a change of the job in the state.
func (l *seen) jobs(leader Leader, view state.View) []string {
	var out []string
	attempts := map[uint64]api.AttemptState{}
	view.EachLive(func(a *api.Attempt) {
		attempts[a.Fence] = a.State
		if l.begun && l.attempts[a.Fence] != a.State {
			out = append(out, a.JobID)
		}
	})
	waiting := map[string]string{}
	checked := 0
	view.EachReady(func(j *api.Job, st *api.Stage) {
		if checked++; checked > feedWaiting {
			return
		}
		waiting[j.ID] += leader.WaitReason(j.ID, st.Name) + "\n"
	})
	for id, reason := range waiting {
		if l.begun && l.waiting[id] != reason {
			out = append(out, id)
		}
	}
	l.attempts, l.waiting = attempts, waiting
	return out
}

// statusOf returns a text that changes whenever viewers should get a node again.
func statusOf(n api.Node) string {
	n.LastSeen = nil
	data, _ := json.Marshal(n)
	return string(data)
}

// overview returns the current state of the newest objects of each kind, and of all nodes.
func (h *Hub) overview(ctx context.Context, view state.View) *overview {
	out := round{index: view.Index()}
	jobs, _ := view.Jobs(state.JobFilter{}, feedObjects)
	for _, j := range jobs {
		out.addJob(h.Summary(ctx, view, j), j.Index)
	}
	for _, n := range view.Nodes() {
		h.c.Leader.FillNode(&n)
		out.add(api.Change{Type: api.ChangeUpdated, Topic: api.TopicNodes, ID: n.ID, Node: &n}, 0)
	}
	datasets := view.Datasets()
	for _, d := range datasets[:min(len(datasets), feedObjects)] {
		out.addDataset(d)
	}
	models := view.Models()
	for _, m := range models[:min(len(models), feedObjects)] {
		out.addModel(m)
	}
	return &overview{taken: time.Now(), index: out.index, messages: out.messages}
}

func (r *round) addJob(j api.JobSummary, index uint64) {
	r.add(api.Change{Type: api.ChangeUpdated, Topic: api.TopicJobs, ID: j.ID, Job: &j}, index, state.HomeOf(j.Workspace))
}

func (r *round) addDataset(d api.Dataset) {
	r.add(api.Change{Type: api.ChangeUpdated, Topic: api.TopicDatasets, ID: d.ID, Dataset: &d}, d.Index, state.HomeOf(d.Workspace))
}

func (r *round) addModel(m api.Model) {
	r.add(api.Change{Type: api.ChangeUpdated, Topic: api.TopicModels, ID: m.Name, Model: &m}, m.Index, m.Workspace)
}

// addRemoved encodes the deletions after an index.
func (r *round) addRemoved(view state.View, after uint64) {
	for _, gone := range view.RemovedSince(after) {
		r.add(api.Change{Type: api.ChangeDeleted, Topic: gone.Topic, ID: gone.ID}, gone.Index, gone.Workspace)
	}
}

// addNode encodes a node. Members of a workspace do not learn the names of the others that use it.
func (r *round) addNode(n api.Node) {
	change := api.Change{Type: api.ChangeUpdated, Topic: api.TopicNodes, ID: n.ID, Node: &n}
	r.add(change, 0)
	if len(n.Workspaces) == 0 {
		return
	}
	r.messages[len(r.messages)-1].variant = forMesh
	homes := n.Workspaces
	n.Workspaces = nil
	r.add(change, 0, homes...)
	r.messages[len(r.messages)-1].variant = forMembers
}

// add encodes a change. index is that of the object, or 0; see message. An empty home stands for
// everybody.
func (r *round) add(c api.Change, index uint64, homes ...string) {
	data, err := json.Marshal(c)
	if err != nil { // only a config that is not JSON, which the state refuses
		return
	}
	r.messages = append(r.messages, message{topic: c.Topic, id: c.ID, index: index, data: data, homes: homes})
}
