package planning

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

// preferenceTask is the task whose samples have two answers each.
const preferenceTask = "preference"

// plan chooses the open settings of each training stage of a valid job, and makes the stage require the
// memory that it needs. A training run that fits on no node is an error. If only the engine is missing, the
// stage waits for it, and the plan says so. If the model's shape cannot be read now, the stages are not
// planned here and choose their settings when they run.
func (p Planner) plan(ctx context.Context, j *job, data api.PlanData) []api.StagePlan {
	defer j.evaluateOnGPU()
	out := []api.StagePlan{}
	training := slices.DeleteFunc(slices.Clone(j.stages), func(s *stage) bool { return s.Kind != api.KindTraining })
	model, err := p.View.Model(j.Model)
	if err != nil || len(training) == 0 {
		return out
	}
	shape, err := p.Files.Shape(ctx, model)
	if stopped, ok := errors.AsType[*reader.LimitError](err); ok {
		j.faults.add("config.model", "%v", stopped)
		return out
	} else if err != nil {
		p.Postponed(j.Spec.ID, err)
		return out
	}
	nodes, adapters := p.View.Nodes(), adapterReads{}
	for _, s := range training {
		refuse := func(e *contract.Error) { j.faults.add(s.field(e.Field), "%s; %s", e.Message, e.Hint) }
		inherited, mismatch := p.inheritAdapter(ctx, j.Spec.ID, s, adapters)
		if mismatch != nil {
			refuse(mismatch)
			continue
		}
		s.assumeTask(data.Task)
		if !s.checkWorkers(&j.faults) {
			continue
		}
		best, err := p.fit(nodes, j.Spec.Workspace, s, shape)
		if misfit, ok := errors.AsType[*contract.Error](err); ok {
			refuse(misfit)
			continue
		}
		s.reserveMemory(best.plan)
		planned := api.StagePlan{Stage: s.Name, Engine: s.Requires.Engine, Settings: []api.PlanSetting{},
			MemoryBytes: best.plan.Estimate.Total(), Nodes: best.nodes, Waits: waitReason(*s.StageSpec, nodes)}
		for _, setting := range slices.Concat(inherited, best.plan.Settings) {
			planned.Settings = append(planned.Settings, api.PlanSetting(setting))
		}
		for _, part := range best.plan.Estimate.Parts {
			planned.Memory = append(planned.Memory, api.PlanPart(part))
		}
		if planned.Time = p.estimateTime(s.config, best, shape, j.Model, data); planned.Time != nil {
			planned.Time.GPUHours = planned.Time.Seconds / 3600 * float64(s.Requires.GPUCount())
		}
		out = append(out, planned)
	}
	return out
}

// assumeTask uses the task that was found in the data, if any, for a stage that names none.
func (s *stage) assumeTask(found string) {
	c := &s.config
	if c.Task == contract.TaskAuto && found != "" {
		c.Task = found
	}
	if c.Task == preferenceTask && c.Training.Objective == "auto" {
		c.Training.Objective = "dpo" // or kto, which has the same settings
	}
}

// reserveMemory makes a stage require the estimated memory, of each GPU or of the node, unless its spec
// already names an amount.
func (s *stage) reserveMemory(chosen plan.Plan) {
	need := &s.Requires.MemoryBytes
	if chosen.Run.Torch != nil && s.Requires.GPUCount() > 0 {
		need = &s.Requires.GPUMemoryBytes
	}
	if *need == 0 {
		*need = chosen.Estimate.Total()
	}
}

// adapterReads has the adapters of one request, by job. Each costs a process, and many stages may name it.
type adapterReads map[string]func() (plan.Adapter, error)

// inheritAdapter gives a stage the settings of its training.init_adapter, and lists them. If the adapter
// cannot be read now, the stage itself checks it later.
func (p Planner) inheritAdapter(ctx context.Context, job string, s *stage, read adapterReads) ([]plan.Setting, *contract.Error) {
	const setting = "training.init_adapter"
	id := s.config.Training.InitAdapter
	if id == "" {
		return nil, nil
	}
	if read[id] == nil {
		read[id] = sync.OnceValues(func() (plan.Adapter, error) {
			files, err := adapterFiles(p.View, id)
			if err != nil {
				return plan.Adapter{}, err
			}
			return p.Files.Adapter(ctx, id, files[slices.IndexFunc(files, isAdapterConfig)])
		})
	}
	var settings []plan.Setting
	adapter, err := read[id]()
	if err == nil {
		s.config.Training, settings, err = plan.Inherit(s.config, adapter)
	}
	if stopped, ok := errors.AsType[*reader.LimitError](err); ok {
		return nil, &contract.Error{Field: setting, Message: stopped.Error(), Hint: "choose another job"}
	} else if mismatch, ok := errors.AsType[*contract.Error](err); ok {
		return nil, mismatch
	} else if err != nil {
		p.Postponed(job, err)
		return nil, nil
	}
	from := plan.Setting{Field: setting, Value: id, Reason: "the training run continues from this job's adapter"}
	return append([]plan.Setting{from}, settings...), nil
}
