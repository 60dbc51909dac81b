package planning

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

const (
	// bytesPerToken is the assumed size of a token in a data file. Templates add tokens, and files
	// have columns that are not used, so the estimate may be off by a factor of sizeFactor.
	bytesPerToken = 3
	sizeFactor    = 2
	// measuredFactor is how much the speed of a node varies from job to job.
	measuredFactor = 1.3
	// recentJobs is how many jobs are searched for a measured speed.
	recentJobs = 200
)

// estimateTime says how long a planned training run takes on its node. It returns nil without a node, or if
// the size of the data is unknown.
func (p Planner) estimateTime(c contract.Config, f fitted, shape plan.Shape, model string, data api.PlanData) *api.PlanTime {
	settled, node := f.plan, f.node
	samples, tokens, uncertain := float64(data.Samples), float64(data.Tokens), 1.0
	if data.Tokens == 0 {
		tokens, uncertain = float64(data.Bytes)/bytesPerToken, sizeFactor
	}
	if tokens == 0 || node == nil {
		return nil
	}
	average := 128.0
	if samples > 0 {
		average = tokens / samples
	}
	total := plan.TrainingTokens(c, settled, samples, tokens)
	out := &api.PlanTime{Tokens: int64(total), Node: node.Name}
	var capability string
	if gpus := largestGPUs(node); len(gpus) > 0 {
		capability = gpus[0].ComputeCapability
	}
	speed := plan.SpeedOf(settled, shape, f.machine, capability, average)
	out.Basis = fmt.Sprintf("estimated from the hardware of node %s (the first job with this model measures it)", node.Name)
	if job, measured := measuredSpeed(p.View, node.ID, model, settled); measured > 0 {
		speed, out.MeasuredBy = plan.Speed{TokensPerSec: measured, Factor: measuredFactor}, job
		out.Basis = fmt.Sprintf("measured on node %s by job %s", node.Name, job)
	}
	out.TokensPerSec = speed.TokensPerSec
	out.Seconds = total / speed.TokensPerSec
	out.AtLeast, out.AtMost = out.Seconds/speed.Factor/uncertain, out.Seconds*speed.Factor*uncertain
	return out
}

// measuredSpeed returns the tokens per second of the last job that trained the same model in the
// same way on a node, and the job's id.
func measuredSpeed(view state.View, node, model string, settled plan.Plan) (job string, tokensPerSec float64) {
	engine := "native"
	if settled.Run.Torch != nil {
		engine = "peft"
	}
	jobs, err := view.Jobs(state.JobFilter{}, recentJobs)
	if err != nil {
		return "", 0
	}
	for _, j := range jobs {
		if j.Model != model {
			continue
		}
		stages, _ := view.Stages(j.ID)
		i := slices.IndexFunc(stages, func(s api.Stage) bool { return s.Kind == api.KindTraining && s.NodeID == node && s.State.Done() })
		if i < 0 {
			continue
		}
		var out struct {
			Training struct {
				Engine, Method, Compute string
				TokensPerSec            float64 `json:"tokens_per_sec"`
			}
		}
		if json.Unmarshal(stages[i].Output, &out) != nil {
			continue
		}
		t := out.Training
		sameCompute := t.Compute == "" || t.Compute == settled.Training.Compute
		if t.Engine == engine && t.Method == settled.Training.Method && sameCompute && t.TokensPerSec > 0 {
			return j.ID, t.TokensPerSec
		}
	}
	return "", 0
}
