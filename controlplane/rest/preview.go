package rest

import (
	"context"
	"encoding/json"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/inspect"
	"github.com/tunemesh/tunemesh/controlplane/reader"
)

// inspector reads stored files for the caller.
func (s *Server) inspector(ctx context.Context) inspect.Inspector {
	return s.files.For(s.view(ctx), s.accounts.Holder(auth.Caller(ctx)))
}

type previewIn struct {
	ID   string `path:"id" maxLength:"256"`
	Body struct {
		Config  json.RawMessage `json:"config,omitempty" doc:"a job's config"`
		Samples int             `json:"samples,omitempty" minimum:"0" maximum:"100" doc:"number of samples to show"`
	}
}

func (s *Server) previewDataset(ctx context.Context, in *previewIn) (*one[contract.Preview], error) {
	p, _, err := s.inspector(ctx).Preview(ctx, in.ID, reader.Options{Config: in.Body.Config, Samples: in.Body.Samples})
	if err != nil {
		return nil, err
	}
	return &one[contract.Preview]{*p}, nil
}

type checkIn struct {
	ID   string `path:"id" maxLength:"256"`
	Body api.DatasetCheckRequest
}

func (s *Server) checkDataset(ctx context.Context, in *checkIn) (*one[api.DatasetCheck], error) {
	return respond(s.inspector(ctx).Check(ctx, in.ID, in.Body))
}
