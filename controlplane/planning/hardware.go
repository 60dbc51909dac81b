package planning

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

const (
	gpusSetting = "training.gpus"
	// smallModel is the number of parameters below which a GPU saves less time than PyTorch needs to start.
	smallModel = 20e6
)

// requireEngine makes a training stage require the engine and the GPUs that its config selects, so that the
// scheduler chooses a node that has them. It is an error if the pipeline requires something else.
func (s *stage) requireEngine(f *faults) {
	t := s.config.Training
	if reserved := s.Requires.GPUCount(); s.config.Given(gpusSetting) && t.GPUs != reserved {
		if reserved > 0 {
			f.add(s.path+".requires.gpus", "is %d, but %s in the config is %d", reserved, gpusSetting, t.GPUs)
			return
		}
		s.Requires.GPUs = t.GPUs
	}
	if s.asked.Engine == "" {
		s.Requires.Engine = t.EngineFor(s.Requires.GPUCount())
	} else if t.Engine != "auto" && t.Engine != s.asked.Engine {
		f.add(s.path+".requires.engine", "is %s, but training.engine in the config is %s", s.asked.Engine, t.Engine)
	}
}

// checkWorkers adds an error if a training run has more workers than GPUs.
func (s *stage) checkWorkers(f *faults) (ok bool) {
	t, gpus := s.config.Training, s.Requires.GPUCount()
	if !onGPU(*s.StageSpec) || t.Workers <= gpus {
		return true
	}
	setting := "requires.gpus"
	if t.GPUs > 0 {
		setting = gpusSetting
	}
	f.add(s.field("training.workers"), "is %d, but each worker needs a GPU and the stage reserves only %d: set %s to %d, or this to %d",
		t.Workers, gpus, setting, t.Workers, gpus)
	return false
}

// onGPU reports whether a stage computes on GPUs. The native engine does not, even if the stage reserves some.
func onGPU(s api.StageSpec) bool { return s.Requires.Engine == "peft" && s.Requires.GPUCount() > 0 }

// hardwareIsOpen reports whether the user's pipeline lets the mesh choose a stage's hardware.
func (s *stage) hardwareIsOpen() bool {
	r := s.asked
	return r.GPUCount() == 0 && r.Engine == "" && r.CPUCores == 0 && r.MemoryBytes == 0
}

// fit chooses the open settings of a training run for the best node. If the user has not said what it
// needs, the stage reserves a GPU where that is possible. A *contract.Error says that it does not fit.
func (p Planner) fit(nodes []api.Node, workspace string, s *stage, shape plan.Shape) (fitted, error) {
	var settings []plan.Setting
	if s.hardwareIsOpen() && !s.config.Given(gpusSetting) && s.config.Training.Engine != "native" {
		ready := p.ready(nodes, state.HomeOf(workspace))
		if why := s.trainOnGPU(ready, shape); why != "" {
			settings = append(settings, plan.Setting{Field: gpusSetting, Value: strconv.Itoa(s.Requires.GPUCount()), Reason: why})
		}
		if s.Requires.GPUCount() > 0 {
			nodes = ready
		}
	}
	best, err := fitToBest(nodes, *s.StageSpec, s.config, shape)
	best.plan.Settings = append(settings, best.plan.Settings...)
	return best, err
}

// ready returns the nodes that could start a stage of a workspace now or soon.
func (p Planner) ready(nodes []api.Node, workspace string) []api.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n api.Node) bool {
		p.FillNode(&n)
		reserved := len(n.Workspaces) > 0 && !slices.Contains(n.Workspaces, workspace)
		return n.Status == api.NodeDisconnected || n.Drain || n.Approval != "" || reserved
	})
}

// trainOnGPU makes a training stage reserve a GPU if one of the nodes has one that can train the model.
// why explains the choice; it is empty if no node has a GPU.
func (s *stage) trainOnGPU(nodes []api.Node, shape plan.Shape) (why string) {
	with := *s.StageSpec
	with.Requires.GPUs, with.Requires.Engine = max(1, s.config.Training.Workers), "peft"
	for _, node := range nodes {
		if len(node.Capability.GPUs) < with.Requires.GPUs {
			continue
		}
		gpu := fmt.Sprintf("the %s of node %s", largestGPUs(&node)[0].Name, node.Name)
		if shape.Parameters() < smallModel {
			return "the model is so small that " + gpu + " would hardly help"
		}
		if able, lacks := suits(&node, with); !able {
			why = gpu + " cannot be used: " + lacks
			continue
		}
		if _, err := fitToBest([]api.Node{node}, with, s.config, shape); err != nil {
			why = "the model does not fit on " + gpu
			continue
		}
		*s.StageSpec = with
		return gpu + " can train the model"
	}
	return why
}

// evaluateOnGPU makes the evaluation of a model reserve what its training run reserves, but only one GPU.
// A sharded model may not fit on one, so its evaluation stays on the CPU.
func (j *job) evaluateOnGPU() {
	at := slices.IndexFunc(j.stages, func(s *stage) bool { return s.Kind == api.KindTraining && onGPU(*s.StageSpec) })
	if at < 0 || j.stages[at].config.Training.Sharding == "fsdp" {
		return
	}
	for _, s := range j.stages {
		if r, of := &s.Requires, j.stages[at].Requires; s.Kind == api.KindEvaluation && s.hardwareIsOpen() {
			r.Engine, r.GPUs, r.GPUMemoryBytes, r.ShareGPU = of.Engine, 1, of.GPUMemoryBytes, of.ShareGPU
		}
	}
}
