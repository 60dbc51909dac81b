package rest

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

type previewIn struct {
	ID   string `path:"id" maxLength:"256"`
	Body struct {
		Config  json.RawMessage `json:"config,omitempty" doc:"a job's config"`
		Samples int             `json:"samples,omitempty" minimum:"0" maximum:"100" doc:"number of samples to show"`
	}
}

// previewDataset reads a dataset with the code of the stages. If a job could not use it, the
// preview has the reason in its faults.
func (s *Server) previewDataset(ctx context.Context, in *previewIn) (*one[contract.Preview], error) {
	p, _, err := s.preview(ctx, in.ID, reader.Options{Config: in.Body.Config, Samples: in.Body.Samples})
	if err != nil {
		return nil, err
	}
	return &one[contract.Preview]{*p}, nil
}

// preview has a dataset read. If its file is bad, the preview has the reason in its faults.
func (s *Server) preview(ctx context.Context, dataset string, o reader.Options) (_ *contract.Preview, advice api.TaskAdvice, _ error) {
	config, err := contract.ParseConfig(o.Config, true)
	if err != nil {
		return nil, advice, problem.Field("config", "%s", err)
	}
	d, err := s.view(ctx).Dataset(dataset)
	if err != nil {
		return nil, advice, err
	}
	model := reader.Model{Name: config.Model}
	if model.Name != "" {
		m, err := s.view(ctx).Model(model.Name)
		if err != nil {
			return nil, advice, problem.Field("config.model", "there is no model %q", model.Name)
		}
		for _, f := range m.Files {
			if slices.Contains(contract.PreviewModelFiles, f.Name) {
				model.Files = append(model.Files, s.fileToRead(f))
			}
		}
	}
	data := s.fileToRead(api.Artifact{Name: d.Name, Size: d.Size, Bucket: api.BucketDatasets, Key: d.Key})
	ctx, stop := s.untilClose(ctx)
	defer stop()
	p, advice, err := s.Reader.Preview(ctx, s.asker(ctx, state.HomeOf(d.Workspace)), data, model, o)
	var refused *contract.Error
	switch {
	case errors.As(err, &refused) && (refused.Class == contract.ClassConfig || refused.Class == contract.ClassUnsupported):
		return nil, advice, problem.Field("config."+refused.Field, "%s", refused.Message)
	case err != nil:
		return nil, advice, err
	}
	if p.Shown == nil { // lists are empty, not null
		p.Shown = []contract.PreviewSample{}
	}
	if p.Dropped == nil {
		p.Dropped = map[string]int64{}
	}
	return p, advice, nil
}

func (s *Server) fileToRead(a api.Artifact) reader.File {
	open := func(ctx context.Context) (io.ReadCloser, error) { return s.Objects.Get(ctx, a.Bucket, a.Key) }
	return reader.File{Name: a.Name, Size: a.Size, Open: open}
}

// maxConfigFile is how many bytes of the config of a model or an adapter are read.
const maxConfigFile = 1 << 20

// configFile returns the config of a model or an adapter, for a reader.
func (s *Server) configFile(ctx context.Context, a api.Artifact) ([]byte, error) {
	r, err := s.Objects.Get(ctx, a.Bucket, a.Key)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(io.LimitReader(r, maxConfigFile))
}

// asker returns whose share of the readers a request uses. Without a workspace, it is the first that the
// caller may use.
func (s *Server) asker(ctx context.Context, workspace string) reader.Asker {
	if workspace == "" {
		if all := s.view(ctx).Workspaces(); len(all) > 0 {
			workspace = all[0].Name
		}
	}
	return reader.Asker{Workspace: workspace, Person: s.holder(auth.Caller(ctx))}
}
