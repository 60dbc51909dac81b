package state

import (
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-memdb"

	"github.com/tunemesh/tunemesh/api"
)

// View reads the state. It returns copies of rows, whose slices and maps are shared with the state
// and must not be changed. Lists have a fixed order. Methods that return one item return
// ErrNotFound if it does not exist.
type View struct {
	txn func() *memdb.Txn
	// only has the workspaces that the view is limited to. It is nil if the view has all.
	only  map[string]bool
	scope string // see Scope
}

// Index returns the Raft index of the newest entry in the state, or 0 if there is none.
func (v View) Index() uint64 {
	if m := tableMeta.get(v, metaIndex); m != nil {
		return m.Value
	}
	return 0
}

// MinVersion returns the protocol version that all servers support, at least 1.
func (v View) MinVersion() int {
	if m := tableMeta.get(v, metaMinVersion); m != nil {
		return int(m.Value)
	}
	return 1
}

// Job returns a job.
func (v View) Job(id string) (api.Job, error) {
	r := tableJobs.get(v, id)
	if r == nil {
		return api.Job{}, v.noJob(id)
	}
	return r.Job, nil
}

// noJob returns the error for a job that does not exist or no longer exists.
func (v View) noJob(id string) error {
	if d := tableDeletions.get(v, string(api.DeletionJob), id); d != nil {
		return notFound("job %q was deleted on %s", id, d.DeletedAt.UTC().Format("2006-01-02"))
	}
	return notFound("there is no job %q", id)
}

// JobFilter selects jobs. Empty fields match every job.
type JobFilter struct {
	States    []api.JobState
	Owner     string // id or name
	DatasetID string
	Model     string
	Workspace string
	Name      string // a part of the name, in any case
	// Labels are names and values that must all be there. An empty value stands for any.
	Labels [][2]string
	// BeforeAt and BeforeID are the creation time and the id of the last job on the previous page.
	BeforeAt time.Time
	BeforeID string
}

func (f JobFilter) matches(j api.Job) bool {
	for _, want := range f.Labels {
		if have, ok := j.Labels[want[0]]; !ok || want[1] != "" && have != want[1] {
			return false
		}
	}
	return j.ID != f.BeforeID && (len(f.States) == 0 || slices.Contains(f.States, j.State)) &&
		(f.Owner == "" || j.Owner.ID == f.Owner || j.Owner.Name == f.Owner) &&
		(f.Workspace == "" || HomeOf(j.Workspace) == f.Workspace) &&
		(f.DatasetID == "" || j.DatasetID == f.DatasetID) && (f.Model == "" || j.Model == f.Model) &&
		strings.Contains(strings.ToLower(j.Name), strings.ToLower(f.Name))
}

// Jobs returns jobs, newest first. A limit of 0 means no limit.
func (v View) Jobs(f JobFilter, limit int) ([]api.Job, error) {
	newest := jobsByCreation.backward(v)
	if f.BeforeID != "" {
		newest = jobsByCreation.downFrom(v, f.BeforeAt, f.BeforeID)
	}
	jobs := []api.Job{}
	for j := range newest {
		if !f.matches(j.Job) {
			continue
		}
		if jobs = append(jobs, j.Job); len(jobs) == limit {
			break
		}
	}
	return jobs, nil
}

// Serving returns the jobs that serve a model, or did, newest first.
func (v View) Serving() []api.Job {
	return collect(servingJobs.backward(v), func(r *jobRow) api.Job { return r.Job })
}

// Stages returns a job's stages in topological order.
func (v View) Stages(jobID string) ([]api.Stage, error) {
	txn := v.begin()
	if tableJobs.get(txn, jobID) == nil {
		return nil, v.noJob(jobID)
	}
	return stagesOf(tableStages.each(txn, jobID)), nil
}

// Stage returns one stage of a job.
func (v View) Stage(jobID, name string) (api.Stage, error) {
	r := stagesByName.get(v, jobID, name)
	if r == nil {
		return api.Stage{}, notFound("there is no stage %q in job %q", name, jobID)
	}
	return r.Stage, nil
}

// Interruptions returns how many attempts of a stage were interrupted since the job was submitted
// or resumed.
func (v View) Interruptions(jobID, stage string) int {
	if r := stagesByName.get(v, jobID, stage); r != nil {
		return r.Interruptions
	}
	return 0
}

// ReadyStages returns the stages that wait for a placement, by job and position.
func (v View) ReadyStages() []api.Stage { return stagesOf(readyStages.each(v)) }

// UnpublishedStages returns the succeeded stages whose artifacts have not been copied to their
// well-known names yet.
func (v View) UnpublishedStages() []api.Stage { return stagesOf(unpublishedStages.each(v)) }

func stagesOf(rows iter.Seq[*stageRow]) []api.Stage {
	return collect(rows, func(r *stageRow) api.Stage { return r.Stage })
}

// Attempt returns the attempt with this fence.
func (v View) Attempt(fence uint64) (api.Attempt, error) {
	r := tableAttempts.get(v, fence)
	if r == nil {
		return api.Attempt{}, notFound("there is no attempt with the fence %d", fence)
	}
	return r.Attempt, nil
}

// MaySave reports whether the attempt with a fence may store checkpoints: it is live,
// or it was cancelled and is still stopping.
func (v View) MaySave(fence uint64) bool {
	txn := v.begin()
	a := tableAttempts.get(txn, fence)
	return a != nil && maySave(a, stagesByName.get(txn, a.JobID, a.Stage))
}

// Attempts returns a job's attempts, oldest first.
func (v View) Attempts(jobID string) []api.Attempt { return attemptsOf(attemptsByJob.each(v, jobID)) }

// AttemptsOnNode returns a node's desired set: its live attempts, oldest first.
func (v View) AttemptsOnNode(nodeID string) []api.Attempt {
	return attemptsOf(liveAttempts.each(v, nodeID))
}

// Desired returns a node's desired set and the index of its last change. An agent sends this index
// when it polls for changes.
func (v View) Desired(nodeID string) ([]api.Attempt, uint64) {
	txn := v.begin()
	attempts := attemptsOf(liveAttempts.each(txn, nodeID))
	if d := tableDesired.get(txn, nodeID); d != nil {
		return attempts, d.Index
	}
	return attempts, 0
}

// attemptsOf keeps the order of the rows. Within one key of an index, that is by fence.
func attemptsOf(rows iter.Seq[*attemptRow]) []api.Attempt {
	return collect(rows, func(r *attemptRow) api.Attempt { return r.Attempt })
}

// Usage is what the live attempts on a node reserve.
type Usage struct {
	NodeID      string
	CPUCores    int
	MemoryBytes int64
	GPUs        []int
	Shared      []GPUPart
	Slots       []string
	Attempts    int
}

// GPUPart is what stages that share a GPU reserve of it.
type GPUPart struct {
	Index       int
	MemoryBytes int64
}

// Usages returns what live attempts reserve, by node id. Nodes without live attempts are left out.
func (v View) Usages() []Usage {
	var out []Usage
	for a := range liveAttempts.each(v) {
		if len(out) == 0 || out[len(out)-1].NodeID != a.NodeID {
			out = append(out, Usage{NodeID: a.NodeID})
		}
		out[len(out)-1].add(a)
	}
	return out
}

func (u *Usage) add(a *attemptRow) {
	u.CPUCores += a.Devices.CPUCores
	u.MemoryBytes += a.Devices.MemoryBytes
	if a.Devices.SharedGPU {
		u.share(a.Devices)
	} else {
		u.GPUs = append(u.GPUs, a.Devices.GPUs...)
	}
	if a.Slot != "" {
		u.Slots = append(u.Slots, a.Slot)
	}
	u.Attempts++
}

func (u *Usage) share(d api.Devices) {
	for _, g := range d.GPUs {
		i := slices.IndexFunc(u.Shared, func(p GPUPart) bool { return p.Index == g })
		if i < 0 {
			i, u.Shared = len(u.Shared), append(u.Shared, GPUPart{Index: g})
		}
		u.Shared[i].MemoryBytes += d.GPUMemoryBytes
	}
}

// sharedBytes returns how much of a GPU is reserved by stages that share it.
func (u *Usage) sharedBytes(gpu int) int64 {
	for _, p := range u.Shared {
		if p.Index == gpu {
			return p.MemoryBytes
		}
	}
	return 0
}

// Nodes returns the nodes by id.
func (v View) Nodes() []api.Node { return tableNodes.list(v) }

// Node returns a node.
func (v View) Node(id string) (api.Node, error) { return tableNodes.find(v, id) }

// Datasets returns the datasets, newest first.
func (v View) Datasets() []api.Dataset {
	list := tableDatasets.list(v)
	slices.SortStableFunc(list, func(a, b api.Dataset) int { return b.CreatedAt.Compare(a.CreatedAt) })
	return list
}

// Dataset returns a dataset.
func (v View) Dataset(id string) (api.Dataset, error) { return tableDatasets.find(v, id) }

// Tokens returns the tokens by id.
func (v View) Tokens() []api.Token { return tableTokens.list(v) }

// Token returns a token.
func (v View) Token(id string) (api.Token, error) { return tableTokens.find(v, id) }

// DeadLetters returns a job's dead letters by stage name, or those of all jobs if jobID is empty.
func (v View) DeadLetters(jobID string) []api.DeadLetter {
	if jobID == "" {
		return tableDead.list(v)
	}
	return tableDead.list(v, jobID)
}

// Servers returns the control plane's servers by id.
func (v View) Servers() []Server { return tableServers.list(v) }

// Server returns a server.
func (v View) Server(id string) (Server, error) { return tableServers.find(v, id) }

// Transitions returns a job's transitions with numbers above after.
func (v View) Transitions(jobID string, after uint64) []Transition {
	var out []Transition
	for t := range tableTransitions.upFrom(v, jobID, after+1) {
		if t.JobID != jobID {
			break
		}
		out = append(out, *t)
	}
	return out
}

// Backlog describes a job that has transitions which are not trimmed yet.
type Backlog struct {
	JobID string
	// Last is the number of the newest transition.
	Last     uint64
	Terminal bool
}

// TransitionBacklogs returns the backlogs of all jobs, by job id.
func (v View) TransitionBacklogs() []Backlog {
	txn := v.begin()
	var out []Backlog
	// The key JOB\x01 follows all keys of a job, which start with its id and a zero byte.
	for t := first(tableTransitions.each(txn)); t != nil; t = first(tableTransitions.upFrom(txn, t.JobID+"\x01")) {
		if j := tableJobs.get(txn, t.JobID); j != nil {
			out = append(out, j.backlog())
		}
	}
	return out
}
