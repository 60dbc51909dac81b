package rest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/oklog/ulid/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/accounts"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/catalog"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

const (
	tagDeployments = "Deployments"
	// deploymentIdle is after how many minutes without a request a deployment stops.
	deploymentIdle = 15
	// servingOverhead is the memory that serving takes besides the weights, for the program and the
	// requests' caches.
	servingOverhead = 512 << 20
)

func (s *Server) deploymentRoutes() {
	add(s, api.RoleUser, op("POST", "/api/v1/deployments", tagDeployments, "create-deployment", "Serve a model", func(o *huma.Operation) {
		o.Description = "Places a process that loads the model on a node. If the same model is already served, that deployment is returned, with status 200 instead of 201."
		o.DefaultStatus = http.StatusCreated
	}), s.createDeployment)
	add(s, api.RoleViewer, op("GET", "/api/v1/deployments", tagDeployments, "list-deployments", "List deployments, newest first", deploymentOrder.sorts), s.listDeployments)
	add(s, api.RoleViewer, op("GET", "/api/v1/deployments/{id}", tagDeployments, "get-deployment", "Get a deployment"), s.getDeployment)
	add(s, api.RoleUser, op("DELETE", "/api/v1/deployments/{id}", tagDeployments, "delete-deployment", "Stop a deployment"), s.deleteDeployment)
	raw(s, api.RoleUser, chatOperation(s), s.chat)
}

func chatOperation(s *Server) huma.Operation {
	return op("POST", "/api/v1/deployments/{id}/chat/completions", tagDeployments, "chat", "Ask a deployed model", func(o *huma.Operation) {
		o.Description = "Understands the requests of OpenAI's clients, with /api/v1/deployments/{id} as base URL. A request to a deployment that is starting waits up to a minute."
		schemas := s.api.OpenAPI().Components.Schemas
		in, out := schemas.Schema(reflect.TypeFor[api.ChatRequest](), true, "ChatRequest"), schemas.Schema(reflect.TypeFor[api.ChatCompletion](), true, "ChatCompletion")
		o.Metadata = map[string]any{metaErrors: &huma.MediaType{Schema: schemas.Schema(reflect.TypeFor[api.ChatError](), true, "ChatError")}}
		o.Parameters = []*huma.Param{{Name: "id", In: "path", Required: true, Schema: &huma.Schema{Type: "string"}}}
		o.RequestBody = &huma.RequestBody{Required: true, Content: map[string]*huma.MediaType{"application/json": {Schema: in}}}
		o.Responses = map[string]*huma.Response{"200": {Description: "The answer", Content: map[string]*huma.MediaType{"application/json": {Schema: out}, "text/event-stream": {}}}}
	})
}

type createDeploymentIn struct{ Body api.DeploymentSpec }

type deploymentOut struct {
	Status int
	Body   api.Deployment
}

func (s *Server) createDeployment(ctx context.Context, in *createDeploymentIn) (*deploymentOut, error) {
	spec := in.Body
	spec.IdleMinutes = cmp.Or(spec.IdleMinutes, deploymentIdle)
	view := s.view(ctx)
	if j, err := view.Job(spec.Model); err == nil && spec.Workspace == "" {
		spec.Workspace = state.HomeOf(j.Workspace)
	}
	workspace, err := accounts.WorkspaceFor(s.view(ctx), spec.Workspace)
	if err != nil {
		return nil, err
	}
	view, spec.Workspace = view.In(workspace), state.StoredHome(workspace)
	model, size, err := servedModel(view, spec.Model)
	if err != nil {
		return nil, err
	}
	spec.WithBase = spec.WithBase && model != spec.Model
	for _, d := range s.deployments(view) {
		if (d.State == api.DeploymentReady || d.State == api.DeploymentStarting) && d.DeploymentSpec == spec {
			return &deploymentOut{http.StatusOK, d}, nil
		}
	}
	if err := s.quotas.CheckJob(view, workspace, false); err != nil {
		return nil, err
	}
	serving := contract.InferenceConfig{IdleMinutes: spec.IdleMinutes, WithBase: spec.WithBase}
	if model != spec.Model {
		serving.Job = spec.Model
	}
	if serving.WithBase {
		size *= 2
	}
	config, err := json.Marshal(map[string]any{"model": model, "inference": serving})
	if err != nil {
		return nil, err
	}
	pipeline := api.Pipeline{Stages: []api.StageSpec{{Name: "serve", Kind: api.KindInference, Requires: api.Requirements{MemoryBytes: size + servingOverhead}}}}
	id := api.JobPrefix + ulid.Make().String()
	command := state.CreateJob{
		Spec:     api.JobSpec{ID: id, Workspace: spec.Workspace, Name: "serve " + spec.Model, Config: config, Pipeline: &pipeline},
		Pipeline: pipeline.Normalize(), Model: model, Owner: accounts.Owner(auth.Caller(ctx)), At: s.Clock().UTC(),
	}
	if serving.Job != "" {
		command.Continues = []string{serving.Job} // it cannot be deleted while it is served
	}
	if _, err := s.Raft.Apply(ctx, command); err != nil {
		return nil, err
	}
	d, err := s.deployment(s.view(ctx), id)
	return &deploymentOut{http.StatusCreated, d}, err
}

// servedModel returns the base model that a deployment needs, and the size of its weights. name is that
// of a base model, or the id of a job.
func servedModel(view state.View, name string) (base string, size int64, err error) {
	base = name
	if j, err := view.Job(name); err == nil {
		if _, err := catalog.TunedFiles(view, j.ID); err != nil {
			return "", 0, problem.Field("model", "%v", err)
		}
		base = j.Model
	}
	m, err := view.Model(base)
	if err != nil {
		return "", 0, problem.Field("model", "is %q: there is no such base model, and no job with this id", name)
	}
	for _, f := range m.Files {
		if strings.HasSuffix(f.Name, ".safetensors") {
			size += f.Size
		}
	}
	return base, size, nil
}

// deployments returns the deployments, newest first.
func (s *Server) deployments(view state.View) []api.Deployment {
	var out []api.Deployment
	for _, j := range view.Serving() {
		if d, err := s.deployment(view, j.ID); err == nil {
			out = append(out, d)
		}
	}
	return out
}

// deployment returns a deployment. A job is one if it has no data and a single stage, which serves.
func (s *Server) deployment(view state.View, id string) (api.Deployment, error) {
	none := problem.NotFound("there is no deployment %q", id)
	j, err := view.Job(id)
	if err != nil || !j.Serves() {
		return api.Deployment{}, none
	}
	stage, err := view.Stage(id, j.Pipeline.Stages[0].Name)
	if err != nil {
		return api.Deployment{}, none
	}
	config, err := contract.ParseConfig(j.Config, false)
	if err != nil {
		return api.Deployment{}, none
	}
	c := config.Inference
	d := api.Deployment{ID: id, DeploymentSpec: api.DeploymentSpec{Workspace: j.Workspace, Model: cmp.Or(c.Job, j.Model), WithBase: c.WithBase, IdleMinutes: c.IdleMinutes},
		NodeID: stage.NodeID, State: api.DeploymentStarting, Owner: j.Owner, CreatedAt: j.CreatedAt}
	d.Models = []string{d.Model}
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
		d.Reason = cmp.Or(s.Dispatch.WaitReason(id, stage.Name), "waits for a node")
	case s.relay.ready(id):
		d.State = api.DeploymentReady
	default:
		d.Reason = "loads the model"
	}
	return d, nil
}

var deploymentOrder = order[api.Deployment]{id: func(d api.Deployment) string { return d.ID }, usual: "-created_at", by: map[string]func(api.Deployment) string{
	"created_at": func(d api.Deployment) string { return when(d.CreatedAt) },
	"model":      func(d api.Deployment) string { return d.Model },
}}

type listDeploymentsIn struct {
	ListParams
	Model string   `query:"model" doc:"only deployments of this base model, or of this job's tuned model"`
	State []string `query:"state" enum:"starting,ready,stopped,failed" doc:"only deployments in one of these states, separated by commas"`
}

func (s *Server) listDeployments(ctx context.Context, in *listDeploymentsIn) (*listOut[api.Deployment], error) {
	if err := s.fresh(ctx, in.ReadParams); err != nil {
		return nil, err
	}
	return deploymentOrder.page(only(s.deployments(s.view(ctx)), func(d api.Deployment) bool {
		return (in.Model == "" || d.Model == in.Model) && (len(in.State) == 0 || slices.Contains(in.State, string(d.State)))
	}), in.ListParams)
}

func (s *Server) getDeployment(ctx context.Context, in *readID) (*one[api.Deployment], error) {
	if err := s.fresh(ctx, in.ReadParams); err != nil {
		return nil, err
	}
	d, err := s.deployment(s.view(ctx), in.ID)
	return &one[api.Deployment]{d}, err
}

func (s *Server) deleteDeployment(ctx context.Context, in *idIn) (*one[api.Deployment], error) {
	d, err := s.deployment(s.view(ctx), in.ID)
	if err == nil {
		err = s.mayChange(ctx, "deployment "+d.ID, d.Workspace, d.Owner)
	}
	if err != nil {
		return nil, err
	}
	if d.State == api.DeploymentStarting || d.State == api.DeploymentReady {
		if _, err := s.Raft.Apply(ctx, state.CancelJob{JobID: in.ID, By: auth.Caller(ctx).Name, At: s.Clock().UTC()}); err != nil {
			return nil, err
		}
		s.relay.forget(in.ID)
	}
	d, err = s.deployment(s.view(ctx), in.ID)
	return &one[api.Deployment]{d}, err
}

// chat passes a request to a deployment and streams its answer.
func (s *Server) chat(w http.ResponseWriter, r *http.Request) error {
	if err := s.fresh(r.Context(), ReadParams{}); err != nil {
		return err
	}
	id := r.PathValue("id")
	d, err := s.deployment(s.view(r.Context()), id)
	if err != nil {
		return err
	}
	if d.State == api.DeploymentStopped || d.State == api.DeploymentFailed {
		p := problem.Conflict("deployment %s is %s: %s", id, d.State, d.Reason)
		p.Hint = "create it again with POST /api/v1/deployments"
		return p
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return err
	}
	if !json.Valid(body) {
		return problem.Field("body", "is not JSON")
	}
	ctx, cancel := s.untilClose(r.Context())
	defer cancel()
	out, err := s.exchange(ctx, id, body)
	if errors.Is(err, errNotReady) {
		d, _ := s.deployment(s.view(ctx), id)
		return problem.New(http.StatusServiceUnavailable, api.ProblemOverloaded, "deployment %s is still starting: %s", id, d.Reason)
	}
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, out.abort)()
	err = copyAnswer(w, out, s.StreamWriteTime)
	out.done <- err
	if err != nil {
		panic(http.ErrAbortHandler) // the client must notice that the answer is not complete
	}
	return nil
}

// copyAnswer sends each piece of an answer as soon as it arrives.
func copyAnswer(w http.ResponseWriter, a answer, limit time.Duration) error {
	rc := http.NewResponseController(w)
	defer func() { _ = rc.SetWriteDeadline(time.Time{}) }()
	w.Header().Set("Content-Type", a.kind)
	w.Header().Set("Cache-Control", "no-cache, no-transform")
	w.Header().Set("X-Accel-Buffering", "no") // otherwise nginx buffers the pieces
	w.WriteHeader(a.status)
	buffer := make([]byte, 16<<10)
	for {
		n, err := a.body.Read(buffer)
		if n > 0 {
			_ = rc.SetWriteDeadline(time.Now().Add(limit))
			_, failed := w.Write(buffer[:n])
			if failed = cmp.Or(failed, rc.Flush()); failed != nil {
				return failed
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}
