package state

import (
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// CreateJob creates a job and its stages. The same id with the same spec and
// creator is the same job (Created false); with another spec it is a conflict.
type CreateJob struct {
	// Spec is the submitted spec, with its ID set.
	Spec api.JobSpec `json:"spec"`
	// Pipeline is the normalized and validated pipeline. It is in the command
	// because defaults may differ between versions of the program.
	Pipeline api.Pipeline `json:"pipeline"`
	Model    string       `json:"model,omitempty"`
	Owner    api.Owner    `json:"owner,omitzero"`
	// Continues lists the jobs whose tuned models the job continues to train, or serves.
	Continues []string `json:"continues,omitempty"`
	// TraceParent is the trace span of the submit request.
	TraceParent string    `json:"trace_parent,omitempty"`
	At          time.Time `json:"at"`
}

func init() { register[CreateJob](protocol{version: 1, since: 1}) }

func (CreateJob) Kind() string { return "create_job" }

func (c CreateJob) object() string { return "job/" + c.Spec.ID }

func (c CreateJob) within(v View) error { return v.hasWorkspace(HomeOf(c.Spec.Workspace)) }

func (c CreateJob) apply(m *mutation) (Result, error) {
	if err := checkID("id", c.Spec.ID); err != nil {
		return Result{}, err
	}
	if have := tableJobs.get(m, c.Spec.ID); have != nil {
		if have.Owner == c.Owner && sameJSON(have.spec(), c.Spec) {
			return Result{}, nil
		}
		return Result{}, conflict("job %q already exists with another spec or owner: choose another id", c.Spec.ID)
	}
	if m.deletion(api.DeletionJob, c.Spec.ID) != nil {
		return Result{}, conflict("job %q was deleted: choose another id", c.Spec.ID)
	}
	if c.Spec.DatasetID != "" && tableDatasets.get(m, c.Spec.DatasetID) == nil {
		return Result{}, invalid("dataset", "there is no dataset %q: upload it first", c.Spec.DatasetID)
	}
	if c.Model != "" && tableModels.get(m, c.Model) == nil {
		return Result{}, invalid("config.model", "there is no model %q: import it first", c.Model)
	}
	for _, id := range c.Continues {
		if _, err := m.job(id); err != nil {
			return Result{}, invalid("config.training.init_adapter", "%s", err.Error())
		}
	}
	if err := checkShape(c.Pipeline); err != nil {
		return Result{}, err
	}
	tableJobs.put(m, &jobRow{Continues: c.Continues, Job: api.Job{
		JobSpec: c.Spec, State: api.JobPending, Model: c.Model,
		Owner: c.Owner, CreatedAt: c.At, TraceParent: c.TraceParent, Index: m.index,
	}})
	m.record(Transition{JobID: c.Spec.ID, To: string(api.JobPending), Reason: "submitted", At: c.At})
	specs := map[string]api.StageSpec{}
	for _, n := range c.Pipeline.Stages {
		specs[n.Name] = n
	}
	for pos, name := range c.Pipeline.TopologicalOrder() {
		s := &stageRow{Pos: pos, Stage: api.Stage{
			JobID: c.Spec.ID, StageSpec: specs[name], After: c.Pipeline.After(name),
			State: api.StagePending, Index: m.index,
		}}
		tableStages.put(m, s)
	}
	return Result{Created: true}, m.promote(c.Spec.ID, c.At)
}

// checkShape checks only what the state machine relies on. Everything else was checked before the
// command was proposed. Repeating those checks here would apply new rules to old entries.
func checkShape(p api.Pipeline) error {
	if len(p.Stages) == 0 || len(p.Stages) > api.MaxStages {
		return invalid("pipeline.stages", "has %d stages, want 1 to %d", len(p.Stages), api.MaxStages)
	}
	known := map[string]bool{}
	for _, n := range p.Stages {
		if err := checkID("pipeline.stages.name", n.Name); err != nil {
			return err
		}
		if known[n.Name] {
			return invalid("pipeline.stages", "stage %q appears twice", n.Name)
		}
		known[n.Name] = true
	}
	for _, e := range p.Edges {
		if !known[e.From] || !known[e.To] {
			return invalid("pipeline.edges", "%s -> %s names an unknown stage", e.From, e.To)
		}
	}
	if p.TopologicalOrder() == nil {
		return invalid("pipeline.edges", "form a cycle")
	}
	return nil
}
