package rest

import (
	"context"
	"net/http"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/catalog"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/uploads"
)

var modelOrder = order[api.Model]{id: func(m api.Model) string { return m.Name }, usual: "name", by: map[string]func(api.Model) string{
	"created_at": func(m api.Model) string { return when(m.CreatedAt) },
	"name":       func(m api.Model) string { return word(m.Name) },
	"parameters": func(m api.Model) string { return number(m.Parameters) },
}}

type listModelsIn struct {
	ListParams
	Kind string `query:"kind" enum:"base,tuned" doc:"only models of this kind"`
	Name string `query:"name" doc:"only models whose name, or whose job's name, contains this"`
}

func (s *Server) listModels(ctx context.Context, in *listModelsIn) (*listOut[api.Model], error) {
	out, err := catalog.Models(s.view(ctx), in.Kind)
	if err != nil {
		return nil, err
	}
	return modelOrder.page(only(out, func(m api.Model) bool {
		return contains(m.Name, in.Name) || m.Tuned != nil && contains(m.Tuned.JobName, in.Name)
	}), in.ListParams)
}

func (s *Server) getModel(ctx context.Context, in *readName) (*one[api.Model], error) {
	return respond(catalog.Model(s.view(ctx), in.Name))
}

// listModelFiles returns the files of a base model with presigned URLs.
func (s *Server) listModelFiles(ctx context.Context, in *readName) (*one[api.ModelObjects], error) {
	m, err := s.view(ctx).Model(in.Name)
	if err != nil {
		return nil, err
	}
	var out api.ModelObjects
	for _, f := range m.Files {
		if f.URL, err = s.Objects.PresignGet(ctx, f.Bucket, f.Key); err != nil {
			return nil, err
		}
		out.Files = append(out.Files, f)
	}
	return &one[api.ModelObjects]{out}, nil
}

type modelUploadsIn struct {
	Name string `path:"name" maxLength:"256"`
	Body api.ModelUploads
}

// requestModelUploads returns where to upload a model's files, and which are already stored.
func (s *Server) requestModelUploads(ctx context.Context, in *modelUploadsIn) (*one[api.UploadReply], error) {
	return respond(s.models.Request(ctx, s.sender(ctx, in.Name), in.Name, in.Body.Files))
}

type createModelIn struct {
	Name string `path:"name" maxLength:"256"`
	Body api.ModelManifest
}

type createModelOut struct {
	Status int
	Body   api.Model
}

// createModel registers a base model whose files have been uploaded.
func (s *Server) createModel(ctx context.Context, in *createModelIn) (*createModelOut, error) {
	model, created, err := s.models.Create(ctx, s.sender(ctx, in.Name), in.Name, in.Body)
	if created {
		return &createModelOut{http.StatusCreated, model}, err
	}
	return &createModelOut{http.StatusOK, model}, err
}

func (s *Server) sender(ctx context.Context, model string) uploads.Sender {
	return uploads.Sender{TokenID: auth.Caller(ctx).ID, View: s.view(ctx), MayReplace: s.changesModel(ctx, model)}
}

// changesModel reports whether the caller may replace, describe and delete a base model: an editor
// those of the workspace, and an admin of the mesh those that all workspaces share.
func (s *Server) changesModel(ctx context.Context, name string) bool {
	workspace := api.ModelWorkspace(name)
	if workspace == "" {
		return s.viewAs(ctx, api.RoleAdmin).Whole()
	}
	return s.viewAs(ctx, api.RoleUser).Sees(workspace)
}

type modelObjectsIn struct {
	Name string `path:"name" maxLength:"256"`
}

// listModelObjects returns presigned URLs of the files that a user has copied to base/NAME/ in
// the bucket models, so that they can be imported.
func (s *Server) listModelObjects(ctx context.Context, in *modelObjectsIn) (*one[api.ModelObjects], error) {
	if err := artifacts.CheckModel(in.Name); err != nil {
		return nil, problem.Field("name", "%v", err)
	}
	if w := api.ModelWorkspace(in.Name); !s.view(ctx).Sees(w) {
		return nil, problem.NotFound("there is no file directly under %s/%s", api.BucketModels, artifacts.ModelPrefix(in.Name))
	}
	files, err := s.Objects.List(ctx, api.BucketModels, artifacts.ModelPrefix(in.Name), uploads.MaxModelFiles)
	if err != nil {
		return nil, err
	}
	if len(files) == 0 {
		return nil, problem.New(http.StatusNotFound, api.ProblemNotFound, "there is no file directly under %s/%s",
			api.BucketModels, artifacts.ModelPrefix(in.Name)).
			WithHint("copy the model's files there with an S3 client")
	}
	for i, f := range files {
		if files[i].URL, err = s.Objects.PresignGet(ctx, f.Bucket, f.Key); err != nil {
			return nil, err
		}
	}
	return &one[api.ModelObjects]{api.ModelObjects{Files: files}}, nil
}
