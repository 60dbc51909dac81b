package rest

import (
	"context"
	"net/http"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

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
	files, err := s.Objects.List(ctx, api.BucketModels, artifacts.ModelPrefix(in.Name), maxModelFiles)
	if err != nil {
		return nil, err
	}
	if len(files) == 0 {
		p := problem.New(http.StatusNotFound, api.ProblemNotFound, "there is no file directly under %s/%s", api.BucketModels, artifacts.ModelPrefix(in.Name))
		p.Hint = "copy the model's files there with an S3 client"
		return nil, p
	}
	for i, f := range files {
		if files[i].URL, err = s.Objects.PresignGet(ctx, f.Bucket, f.Key); err != nil {
			return nil, err
		}
	}
	return &one[api.ModelObjects]{api.ModelObjects{Files: files}}, nil
}
