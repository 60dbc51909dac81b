// Package planning checks a job, estimates its training runs and chooses their engines and nodes. Every API that
// accepts jobs calls it.
//
// It reads a view of one workspace and changes nothing: the caller applies the command that it returns.
// It knows neither routes nor callers, has no clock, and reads files only through Files.
package planning

import (
	"context"
	"fmt"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

// Files reads what a plan needs from the object store. A *reader.LimitError refuses the job, and so does
// a *contract.Error about an adapter. After any other error, the stage decides for itself when it runs.
type Files interface {
	// Shape reads the config.json of a base model.
	Shape(ctx context.Context, model api.Model) (plan.Shape, error)
	// Adapter reads the adapter_config.json that a job has written.
	Adapter(ctx context.Context, job string, config api.Artifact) (plan.Adapter, error)
}

// Planner plans the jobs of one workspace. Only DefaultModel is optional.
type Planner struct {
	// View contains only the job's workspace, so the job cannot refer to anything in another one. Settle returns it.
	View  state.View
	Files Files
	// FillNode sets the fields of a node that only the leader knows, such as whether it is connected.
	FillNode func(*api.Node)
	// DefaultModel is the base model of jobs that do not name one.
	DefaultModel string
	// Postponed is called with the reason when a check is left to the stage itself.
	Postponed func(job string, err error)
}

// Submit returns the command that creates a job, without its owner and time. The error is a problem that
// lists every invalid field.
func (p Planner) Submit(ctx context.Context, spec api.JobSpec) (state.CreateJob, error) {
	j := p.check(spec, true)
	if len(j.faults) == 0 {
		p.plan(ctx, j, api.PlanData{})
	}
	return j.CreateJob, j.faults.err()
}

// Plan returns what a job would do, or the error that Submit would return. The job needs neither an id
// nor a dataset.
func (p Planner) Plan(ctx context.Context, r api.PlanRequest) (api.JobPlan, error) {
	j := p.check(r.JobSpec, false)
	if len(j.faults) > 0 {
		return api.JobPlan{}, j.faults.err()
	}
	var data api.PlanData
	if r.Data != nil {
		data = *r.Data
	} else if d, err := p.View.Dataset(r.DatasetID); err == nil {
		data.Bytes = d.Size
	}
	out := api.JobPlan{Model: j.Model, Stages: p.plan(ctx, j, data)}
	if p.View.ClusterSettings().RedactPII {
		out.Policies = []api.PlanSetting{{Field: "preprocessing.pii", Value: "redact", Reason: contract.RedactionPolicy}}
	}
	return out, j.faults.err()
}

// Trial is what a training run would be like with one base model.
type Trial struct {
	Plan plan.Plan
	Fits bool          // into the memory of the best node; true if no node can run it
	Node string        // name of the best node; empty if none can run it
	Time *api.PlanTime // nil without a node, or if the size of the data is unknown
}

// Try plans the training stage of the default pipeline. The model need not be in the mesh, and c must have
// its defaults.
func (p Planner) Try(workspace string, c contract.Config, model string, shape plan.Shape, data api.PlanData) Trial {
	s := &stage{StageSpec: &api.StageSpec{Name: api.KindTraining, Kind: api.KindTraining}, config: c}
	s.requireEngine(new(faults)) // the stage requires nothing yet that the config could contradict
	best, err := p.fit(p.View.Nodes(), workspace, s, shape)
	out := Trial{Plan: best.plan, Fits: err == nil, Time: p.estimateTime(c, best, shape, model, data)}
	if best.node != nil {
		out.Node = nameOf(best.node)
	}
	return out
}

// UsesGPU reports whether a stage of a pipeline reserves a GPU.
func UsesGPU(p api.Pipeline) bool {
	return slices.ContainsFunc(p.Stages, func(s api.StageSpec) bool { return s.Requires.GPUCount() > 0 })
}

// faults collects the invalid fields of a request, so that a user learns of all of them at once.
type faults []api.FieldError

func (f *faults) add(field, format string, args ...any) {
	*f = append(*f, api.FieldError{Field: field, Message: fmt.Sprintf(format, args...)})
}

func (f faults) err() error {
	if len(f) == 0 {
		return nil
	}
	return problem.Invalid(f...)
}
