package catalog

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

const (
	// idleMinutes is the default time without a request after which a deployment stops.
	idleMinutes = 15
	// servingOverhead is the memory that serving takes besides the weights, for the program and the caches of
	// requests.
	servingOverhead = 512 << 20
)

// Deployments are the jobs that serve a model: they have no data and a single stage.
type Deployments struct {
	View   state.View
	Leader Leader
	// Ready reports whether a deployment has loaded its model and takes requests.
	Ready func(id string) bool
}

// List returns the deployments, newest first.
func (ds Deployments) List() (out []api.Deployment) {
	for _, j := range ds.View.Serving() {
		if d, err := ds.Get(j.ID); err == nil {
			out = append(out, d)
		}
	}
	return out
}

// Get returns a deployment, or a problem if there is none with this id.
func (ds Deployments) Get(id string) (api.Deployment, error) {
	j, _ := ds.View.Job(id)
	stages, _ := ds.View.Stages(id)
	config, err := contract.ParseConfig(j.Config, false)
	if err != nil || len(stages) == 0 || !j.Serves() {
		return api.Deployment{}, problem.NotFound("there is no deployment %q", id)
	}
	stage, c := stages[0], config.Inference
	spec := api.DeploymentSpec{Workspace: j.Workspace, Model: cmp.Or(c.Job, j.Model), WithBase: c.WithBase, IdleMinutes: c.IdleMinutes}
	d := api.Deployment{ID: id, DeploymentSpec: spec, Models: []string{spec.Model}, NodeID: stage.NodeID, State: api.DeploymentStarting,
		Owner: j.Owner, CreatedAt: j.CreatedAt}
	if c.WithBase {
		d.Models = append(d.Models, j.Model)
	}
	switch {
	case j.State == api.JobFailed:
		d.State, d.Reason = api.DeploymentFailed, j.Reason
	case j.State == api.JobSucceeded:
		d.State, d.Reason = api.DeploymentStopped, "there was no request for a while"
	case j.State == api.JobCancelled:
		d.State, d.Reason = api.DeploymentStopped, j.Reason
	case stage.State == api.StageReady:
		d.Reason = cmp.Or(ds.Leader.WaitReason(id, stage.Name), "waits for a node")
	case ds.Ready(id):
		d.State = api.DeploymentReady
	default:
		d.Reason = "loads the model"
	}
	return d, nil
}

// Active reports whether a deployment takes requests, or will once it has started.
func Active(d api.Deployment) bool {
	return d.State == api.DeploymentStarting || d.State == api.DeploymentReady
}

// Create returns the command that starts a deployment, without its id, owner and time. If an active one has
// the same spec, it returns that instead. The view must contain only the workspace that spec names.
func (ds Deployments) Create(spec api.DeploymentSpec) (c state.CreateJob, existing *api.Deployment, err error) {
	base, tunedBy := spec.Model, ""
	if j, err := ds.View.Job(spec.Model); err == nil {
		if _, err := TunedFiles(ds.View, j.ID); err != nil {
			return c, nil, problem.Field("model", "%v", err)
		}
		base, tunedBy = j.Model, j.ID
		c.Continues = []string{j.ID} // it cannot be deleted while it is served
	}
	model, err := ds.View.Model(base)
	if err != nil {
		return c, nil, problem.Field("model", "is %q: there is no such base model, and no job with this id", spec.Model)
	}
	spec.IdleMinutes, spec.WithBase = cmp.Or(spec.IdleMinutes, idleMinutes), spec.WithBase && tunedBy != ""
	for _, d := range ds.List() {
		if Active(d) && d.DeploymentSpec == spec {
			return c, &d, nil
		}
	}
	var weights int64
	for _, f := range model.Files {
		if strings.HasSuffix(f.Name, ".safetensors") {
			weights += f.Size
		}
	}
	if spec.WithBase {
		weights *= 2
	}
	serving := contract.InferenceConfig{Job: tunedBy, IdleMinutes: spec.IdleMinutes, WithBase: spec.WithBase}
	config, err := json.Marshal(map[string]any{"model": base, "inference": serving})
	stage := api.StageSpec{Name: "serve", Kind: api.KindInference, Requires: api.Requirements{MemoryBytes: weights + servingOverhead}}
	pipeline := api.Pipeline{Stages: []api.StageSpec{stage}}
	c.Spec = api.JobSpec{Workspace: spec.Workspace, Name: "serve " + spec.Model, Config: config, Pipeline: &pipeline}
	c.Pipeline, c.Model = pipeline.Normalize(), base
	return c, nil, err
}
