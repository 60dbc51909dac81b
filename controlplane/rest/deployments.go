package rest

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"reflect"
	"slices"

	"github.com/danielgtaylor/huma/v2"
	"github.com/oklog/ulid/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/accounts"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/catalog"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/serve"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

func (s *Server) describeChat(o *huma.Operation) {
	o.Description = "Understands the requests of OpenAI's clients, with /api/v1/deployments/{id} as base URL. A request to a deployment that is starting waits up to a minute."
	schemas := s.api.OpenAPI().Components.Schemas
	in, out := schemas.Schema(reflect.TypeFor[api.ChatRequest](), true, "ChatRequest"),
		schemas.Schema(reflect.TypeFor[api.ChatCompletion](), true, "ChatCompletion")
	o.Metadata = map[string]any{metaErrors: &huma.MediaType{Schema: schemas.Schema(reflect.TypeFor[api.ChatError](), true, "ChatError")}}
	o.Parameters = []*huma.Param{{Name: "id", In: "path", Required: true, Schema: &huma.Schema{Type: "string"}}}
	o.RequestBody = &huma.RequestBody{Required: true, Content: map[string]*huma.MediaType{"application/json": {Schema: in}}}
	o.Responses = map[string]*huma.Response{"200": {Description: "The answer",
		Content: map[string]*huma.MediaType{"application/json": {Schema: out}, "text/event-stream": {}}}}
}

type createDeploymentIn struct{ Body api.DeploymentSpec }

type deploymentOut struct {
	Status int
	Body   api.Deployment
}

func (s *Server) createDeployment(ctx context.Context, in *createDeploymentIn) (*deploymentOut, error) {
	spec := in.Body
	view := s.view(ctx)
	if j, err := view.Job(spec.Model); err == nil && spec.Workspace == "" {
		spec.Workspace = state.HomeOf(j.Workspace)
	}
	workspace, err := accounts.WorkspaceFor(s.view(ctx), spec.Workspace)
	if err != nil {
		return nil, err
	}
	view, spec.Workspace = view.In(workspace), state.StoredHome(workspace)
	command, existing, err := s.deployments(view).Create(spec)
	if err != nil {
		return nil, err
	}
	if existing != nil {
		return &deploymentOut{http.StatusOK, *existing}, nil
	}
	if err := s.quotas.CheckJob(view, workspace, false); err != nil {
		return nil, err
	}
	command.Spec.ID, command.Owner, command.At = api.JobPrefix+ulid.Make().String(), accounts.Owner(auth.Caller(ctx)), s.Clock().UTC()
	if _, err := s.Raft.Apply(ctx, command); err != nil {
		return nil, err
	}
	d, err := s.deployments(s.view(ctx)).Get(command.Spec.ID)
	return &deploymentOut{http.StatusCreated, d}, err
}

func (s *Server) deployments(view state.View) catalog.Deployments {
	return catalog.Deployments{View: view, Leader: s.Dispatch, Ready: s.relay.Ready}
}

var deploymentOrder = order[api.Deployment]{id: func(d api.Deployment) string { return d.ID },
	usual: "-created_at", by: map[string]func(api.Deployment) string{
		"created_at": func(d api.Deployment) string { return when(d.CreatedAt) },
		"model":      func(d api.Deployment) string { return d.Model },
	}}

type listDeploymentsIn struct {
	ListParams
	Model string   `query:"model" doc:"only deployments of this base model, or of this job's tuned model"`
	State []string `query:"state" enum:"starting,ready,stopped,failed" doc:"only deployments in one of these states, separated by commas"`
}

func (s *Server) listDeployments(ctx context.Context, in *listDeploymentsIn) (*listOut[api.Deployment], error) {
	return deploymentOrder.page(only(s.deployments(s.view(ctx)).List(), func(d api.Deployment) bool {
		return (in.Model == "" || d.Model == in.Model) && (len(in.State) == 0 || slices.Contains(in.State, string(d.State)))
	}), in.ListParams)
}

func (s *Server) getDeployment(ctx context.Context, in *readID) (*one[api.Deployment], error) {
	return respond(s.deployments(s.view(ctx)).Get(in.ID))
}

func (s *Server) deleteDeployment(ctx context.Context, in *idIn) (*one[api.Deployment], error) {
	d, err := s.deployments(s.view(ctx)).Get(in.ID)
	if err == nil {
		err = s.editor(ctx).MayChange("deployment "+d.ID, d.Workspace, d.Owner)
	}
	if err != nil {
		return nil, err
	}
	if catalog.Active(d) {
		if _, err := s.Raft.Apply(ctx, state.CancelJob{JobID: in.ID, By: auth.Caller(ctx).Name, At: s.Clock().UTC()}); err != nil {
			return nil, err
		}
		s.relay.Forget(in.ID)
	}
	return respond(s.deployments(s.view(ctx)).Get(in.ID))
}

// chat passes a request to a deployment and streams its answer.
func (s *Server) chat(w http.ResponseWriter, r *http.Request) error {
	if err := s.fresh(r.Context(), ReadParams{}); err != nil {
		return err
	}
	id := r.PathValue("id")
	d, err := s.deployments(s.view(r.Context())).Get(id)
	if err != nil {
		return err
	}
	if !catalog.Active(d) {
		return problem.Conflict("deployment %s is %s: %s", id, d.State, d.Reason).WithHint("create it again with POST /api/v1/deployments")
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
	err = s.relay.Forward(ctx, w, id, body)
	if errors.Is(err, serve.ErrNotReady) {
		d, _ := s.deployments(s.view(ctx)).Get(id)
		return problem.Unavailable("deployment %s is still starting: %s", id, d.Reason)
	}
	return abortIfBroken(err)
}
