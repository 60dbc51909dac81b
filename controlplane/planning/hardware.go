package rest

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

const (
	gpusField = "training.gpus"
	// smallModel is the number of parameters below which a GPU saves less time than PyTorch needs to
	// start.
	smallModel = 20e6
)

// reserveGPUs makes a stage reserve the GPUs that its config asks for.
func reserveGPUs(c contract.Config, n *api.StageSpec) error {
	gpus, reserved := c.Training.GPUs, gpusOf(n.Requires)
	if !c.Given(gpusField) || gpus == reserved {
		return nil
	}
	if reserved > 0 {
		return fmt.Errorf("is %d, but %s in the config is %d", reserved, gpusField, gpus)
	}
	n.Requires.GPUs = gpus
	return nil
}

// decidesHardware reports whether the user has said what a stage runs on.
func decidesHardware(r api.Requirements) bool {
	return gpusOf(r) > 0 || r.Engine != "" || r.CPUCores > 0 || r.MemoryBytes > 0
}

// asked returns what the user's own pipeline requires for a stage.
func asked(spec api.JobSpec, i int) api.Requirements {
	if spec.Pipeline == nil {
		return api.Requirements{}
	}
	return spec.Pipeline.Stages[i].Requires
}

// fitted is a training run as planned for the best node.
type fitted struct {
	chosen  plan.Plan
	machine plan.Machine
	node    *api.Node // nil if none can run it
	nodes   []api.PlanNode
}

func onBest(nodes []api.Node, n api.StageSpec, c contract.Config, shape plan.Shape) (f fitted, err error) {
	f.machine, f.node, f.nodes = bestMachine(nodes, n, c.Training)
	f.chosen, err = plan.ChooseSettings(c.Training, shape, f.machine, samplesOf(c, shape))
	return f, err
}

// fit chooses the open settings of a training run for the best node. If the user has not said what the
// run needs, it makes the stage reserve a GPU where that is possible.
func (s *Server) fit(nodes []api.Node, workspace string, n *api.StageSpec, asked api.Requirements, c contract.Config, shape plan.Shape) (fitted, error) {
	var settings []plan.Setting
	if !decidesHardware(asked) && !c.Given(gpusField) && c.Training.Engine != "native" {
		ready := s.ready(nodes, state.HomeOf(workspace))
		if why := trainOnGPU(ready, n, c, shape); why != "" {
			settings = append(settings, plan.Setting{Field: gpusField, Value: strconv.Itoa(gpusOf(n.Requires)), Reason: why})
		}
		if gpusOf(n.Requires) > 0 {
			nodes = ready
		}
	}
	f, err := onBest(nodes, *n, c, shape)
	f.chosen.Settings = append(settings, f.chosen.Settings...)
	return f, err
}

// trainOnGPU makes a training stage reserve a GPU if one of the nodes has one that can train the model.
// why explains the choice; it is empty if no node has a GPU.
func trainOnGPU(nodes []api.Node, n *api.StageSpec, c contract.Config, shape plan.Shape) (why string) {
	with := *n
	with.Requires.GPUs, with.Requires.Engine = max(1, c.Training.Workers), "peft"
	for i := range nodes {
		node := &nodes[i]
		if len(node.Capability.GPUs) < with.Requires.GPUs {
			continue
		}
		gpu := fmt.Sprintf("the %s of node %s", largestGPUs(node)[0].Name, node.Name)
		if shape.Parameters() < smallModel {
			return "the model is so small that " + gpu + " would hardly help"
		}
		if able, lacks := suits(node, with); !able {
			why = gpu + " cannot be used: " + lacks
			continue
		}
		if _, err := onBest([]api.Node{*node}, with, c, shape); err != nil {
			why = "the model does not fit on " + gpu
			continue
		}
		*n = with
		return gpu + " can train the model"
	}
	return why
}

// evaluateOnGPU makes the evaluation of a model reserve what its training reserves, but only one GPU. A
// sharded model may not fit on one, so its evaluation stays on the CPU.
func evaluateOnGPU(c *state.CreateJob) {
	stages := c.Pipeline.Stages
	for i := range stages {
		if stages[i].Kind != api.KindEvaluation || decidesHardware(asked(c.Spec, i)) {
			continue
		}
		at := slices.IndexFunc(stages, func(n api.StageSpec) bool {
			return n.Kind == api.KindTraining && gpusOf(n.Requires) > 0 && n.Requires.Engine == "peft"
		})
		if at < 0 {
			continue
		}
		if config, _, err := trainingConfig(*c, at); err != nil || config.Training.Sharding == "fsdp" {
			continue
		}
		r, of := &stages[i].Requires, stages[at].Requires
		r.Engine, r.GPUs, r.GPUMemoryBytes, r.ShareGPU = of.Engine, 1, of.GPUMemoryBytes, of.ShareGPU
	}
}

// ready returns the nodes that could start a stage of a workspace now or soon.
func (s *Server) ready(nodes []api.Node, workspace string) []api.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n api.Node) bool {
		s.Dispatch.FillNode(&n)
		return n.Status == api.NodeDisconnected || n.Drain || n.Approval != "" || len(n.Workspaces) > 0 && !slices.Contains(n.Workspaces, workspace)
	})
}
