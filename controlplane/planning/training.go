package rest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/oklog/ulid/v2"
	"golang.org/x/sync/singleflight"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

// assumedLength is the assumed length of the longest sample, in tokens, if max_length is not
// set. The real length is unknown because the data are not tokenized yet.
const assumedLength = 512

// shapeCache keeps what readers have found in the configs of base models, by the models' SHA-256.
type shapeCache struct {
	byModel sync.Map           // of readShape
	reading singleflight.Group // a workspace's jobs on a new model need only one reader
}

type readShape struct {
	shape plan.Shape
	err   error
}

func (s *Server) planRoutes() {
	add(s, api.RoleUser, op("POST", "/api/v1/plans", tagJobs, "plan-job", "Plan a job without submitting it"), s.planJob)
	add(s, api.RoleViewer, op("GET", "/api/v1/settings", tagJobs, "list-settings", "List the settings of a job's config"), s.listSettings)
}

type planIn struct{ Body api.PlanRequest }

type planOut struct{ Body api.JobPlan }

// planJob returns the plan of a job, or the errors in its spec.
func (s *Server) planJob(ctx context.Context, in *planIn) (*planOut, error) {
	spec := in.Body.JobSpec
	if spec.ID == "" {
		spec.ID = api.JobPrefix + ulid.Make().String() // not stored; checkJob requires an id
	}
	view, err := s.settleJob(ctx, &spec)
	if err != nil {
		return nil, err
	}
	command, faults := s.checkJob(view, spec)
	if spec.DatasetID == "" { // the plan does not depend on the dataset
		faults = slices.DeleteFunc(faults, func(f api.FieldError) bool { return f.Field == "dataset_id" })
	}
	if len(faults) > 0 {
		return nil, problem.Invalid(faults...)
	}
	out, faults := s.plan(ctx, view, &command, dataOf(view, in.Body))
	if len(faults) > 0 {
		return nil, problem.Invalid(faults...)
	}
	if view.ClusterSettings().RedactPII {
		out.Policies = append(out.Policies, api.PlanSetting{Field: "preprocessing.pii", Value: "redact", Reason: contract.RedactionPolicy})
	}
	return &planOut{out}, nil
}

// plan chooses the open settings of each training stage of a valid job, and makes the stage
// require the memory that it needs. A training run that fits on no node is an error. If only the
// engine is missing, the stage waits for it, and the plan says so. If the model's shape cannot
// be read now, the stage is not planned here and chooses its settings when it runs.
func (s *Server) plan(ctx context.Context, view state.View, c *state.CreateJob, data api.PlanData) (api.JobPlan, []api.FieldError) {
	out := api.JobPlan{Model: c.Model, Stages: []api.StagePlan{}}
	var faults []api.FieldError
	nodes, adapters := view.Nodes(), adapterReads{}
	for i := range c.Pipeline.Stages {
		n := &c.Pipeline.Stages[i]
		if n.Kind != api.KindTraining || c.Model == "" {
			continue
		}
		shape, err := s.modelShape(ctx, view, c.Model)
		if stopped := (*reader.LimitError)(nil); errors.As(err, &stopped) {
			return out, append(faults, api.FieldError{Field: "config.model", Message: stopped.Error()})
		} else if err != nil {
			s.Log.Info("cannot plan a job now", "job", c.Spec.ID, "model", c.Model, "error", err)
			continue
		}
		config, prefix, err := trainingConfig(*c, i)
		if err != nil {
			continue // cannot happen: checkJob has read it
		}
		training, inherited, fault := s.inheritAdapter(ctx, view, config, adapters)
		if fault != nil {
			faults = append(faults, api.FieldError{Field: prefix + "." + fault.Field, Message: fault.Message + "; " + fault.Hint})
			continue
		}
		config.Training = training
		if config.Task == contract.TaskAuto && data.Task != "" {
			config.Task = data.Task
		}
		if config.Task == preferenceTask && config.Training.Objective == contract.Objectives[0] {
			config.Training.Objective = "dpo" // or kto, which has the same settings
		}
		if f, few := tooFewGPUs(config.Training, *n); few {
			f.Field = prefix + "." + f.Field
			faults = append(faults, f)
			continue
		}
		best, err := s.fit(nodes, c.Spec.Workspace, n, asked(c.Spec, i), config, shape)
		var misfit *contract.Error
		if errors.As(err, &misfit) {
			faults = append(faults, api.FieldError{Field: prefix + "." + misfit.Field, Message: misfit.Message + "; " + misfit.Hint})
			continue
		}
		best.chosen.Settings = append(inherited, best.chosen.Settings...)
		reserve(n, best.chosen)
		planned := stagePlan(n.Name, best.chosen)
		planned.Engine, planned.Nodes, planned.Waits = n.Requires.Engine, best.nodes, waitReason(*n, nodes)
		if planned.Time = planTime(view, config, best, shape, c.Model, data); planned.Time != nil {
			planned.Time.Basis = describeTime(planned.Time)
			planned.Time.GPUHours = planned.Time.Seconds / 3600 * float64(gpusOf(n.Requires))
		}
		out.Stages = append(out.Stages, planned)
	}
	evaluateOnGPU(c)
	return out, faults
}

// reserve makes a stage require the estimated memory, of each GPU or of the node, unless its
// spec already names an amount.
func reserve(n *api.StageSpec, chosen plan.Plan) {
	need := &n.Requires.MemoryBytes
	if chosen.Run.Torch != nil && gpusOf(n.Requires) > 0 {
		need = &n.Requires.GPUMemoryBytes
	}
	if *need == 0 {
		*need = chosen.Estimate.Total()
	}
}

// preferenceTask is the task whose samples have two answers each.
const preferenceTask = "preference"

func samplesOf(c contract.Config, shape plan.Shape) plan.Data {
	answers := 1
	if c.Task == preferenceTask {
		answers = 2
	}
	if n := c.Preprocessing.MaxLength; n > 0 {
		return plan.Data{Length: answers * min(n, shape.Context)}
	}
	return plan.Data{Length: answers * min(assumedLength, shape.Context), Assume: "assumed"}
}

func stagePlan(name string, chosen plan.Plan) api.StagePlan {
	out := api.StagePlan{Stage: name, Settings: []api.PlanSetting{}, MemoryBytes: chosen.Estimate.Total()}
	for _, st := range chosen.Settings {
		out.Settings = append(out.Settings, api.PlanSetting(st))
	}
	for _, p := range chosen.Estimate.Parts {
		out.Memory = append(out.Memory, api.PlanPart(p))
	}
	return out
}

// modelShape returns the shape of a base model from its config.json, which it reads only once.
func (s *Server) modelShape(ctx context.Context, view state.View, name string) (plan.Shape, error) {
	model, err := view.Model(name)
	if err != nil {
		return plan.Shape{}, err
	}
	i := slices.IndexFunc(model.Files, func(a api.Artifact) bool { return a.Name == "config.json" })
	if i < 0 {
		return plan.Shape{}, fmt.Errorf("model %s has no config.json", name)
	}
	if known, ok := s.shapes.byModel.Load(model.SHA256); ok {
		return known.(readShape).shape, known.(readShape).err
	}
	who := s.asker(ctx, api.ModelWorkspace(name))
	read := s.shapes.reading.DoChan(who.Workspace+" "+model.SHA256, func() (any, error) {
		ctx, cancel := context.WithTimeout(s.closing, time.Minute) // other requests may wait for the same result
		defer cancel()
		data, err := s.configFile(ctx, model.Files[i])
		if err != nil {
			return plan.Shape{}, fmt.Errorf("model %s: config.json: %w", name, err)
		}
		shape, err := s.Reader.Shape(ctx, who, name, data)
		if refused := (*contract.Error)(nil); err == nil || errors.As(err, &refused) {
			s.shapes.byModel.Store(model.SHA256, readShape{shape, err})
		}
		return shape, err
	})
	select {
	case r := <-read:
		return r.Val.(plan.Shape), r.Err
	case <-ctx.Done():
		return plan.Shape{}, ctx.Err()
	}
}
