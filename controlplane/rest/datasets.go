package rest

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/accounts"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/catalog"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/quota"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/failpoint"
)

// uploadIdleTime is how long an upload may stall.
const uploadIdleTime = time.Minute

func describeUpload(o *huma.Operation) {
	o.Description = "The request body is the file itself. Uploading the same bytes again returns the existing dataset, with status 200 instead of 201."
	o.Parameters = []*huma.Param{{Name: "name", In: "query", Required: true, Description: "file name with its extension, such as data.csv",
		Schema: &huma.Schema{Type: "string", MaxLength: new(catalog.MaxFileName)}},
		{Name: "workspace", In: "query", Description: "workspace that the dataset belongs to; by default the only one that you can change, or default",
			Schema: &huma.Schema{Type: "string", MaxLength: new(catalog.MaxFileName)}}}
	o.RequestBody = &huma.RequestBody{Required: true,
		Content: map[string]*huma.MediaType{"application/octet-stream": {Schema: &huma.Schema{Type: "string", Format: "binary"}}}}
	o.Responses = map[string]*huma.Response{"201": {Description: "Created",
		Content: map[string]*huma.MediaType{"application/json": {Schema: &huma.Schema{Ref: "#/components/schemas/Dataset"}}}}}
}

// uploadDataset streams a file into the object store and records it.
func (s *Server) uploadDataset(w http.ResponseWriter, r *http.Request) error {
	name := r.URL.Query().Get("name")
	if err := catalog.CheckFileName(name); err != nil {
		return err
	}
	if kind := r.Header.Get("Content-Type"); strings.HasPrefix(kind, "multipart/") {
		return problem.New(http.StatusUnsupportedMediaType, api.ProblemMediaType, "the body must be the file itself, not %s", kind).
			WithHint("curl --data-binary @file 'SERVER/api/v1/datasets?name=file.csv'")
	}
	workspace, err := accounts.WorkspaceFor(s.view(r.Context()), r.URL.Query().Get("workspace"))
	if err != nil {
		return err
	}
	limited, left := quota.Left(s.view(r.Context()), workspace)
	if limited && r.ContentLength > left || left == 0 {
		return s.quotas.CheckStorage(s.view(r.Context()), workspace, max(r.ContentLength, 1))
	}
	if r.ContentLength > s.MaxDatasetBytes {
		return s.tooLarge()
	}
	if r.ContentLength == 0 {
		return problem.Field("body", "the file is empty")
	}
	rc := http.NewResponseController(w)
	defer func() { _ = rc.SetReadDeadline(time.Time{}) }()
	body := &idleTimeoutReader{r: http.MaxBytesReader(w, r.Body, min(s.MaxDatasetBytes, left)), rc: rc}
	ctx := r.Context()
	seen := s.view(ctx).Index()
	var file io.Reader = body
	if limited { // other uploads may want the same room
		reserving := s.quotas.Stream(ctx, workspace, body, r.ContentLength)
		defer reserving.Release()
		file = reserving
	}
	d, err := s.Objects.PutDataset(ctx, state.StoredHome(workspace), name, file, r.ContentLength)
	var full *quota.FullError
	var size *artifacts.SizeError
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &full):
		return s.quotas.Refusal(workspace, full)
	case errors.As(err, &tooLarge) && limited && left < s.MaxDatasetBytes:
		return s.quotas.CheckStorage(s.view(ctx), workspace, left+1)
	case errors.As(err, &tooLarge):
		return s.tooLarge()
	case errors.Is(err, artifacts.ErrEmpty):
		return problem.Field("body", "the file is empty")
	case errors.As(err, &size):
		return problem.New(http.StatusBadRequest, api.ProblemMalformed, "%s", size.Error())
	case err != nil && body.err != nil && body.err != io.EOF:
		// The client's connection broke, so it probably does not receive this.
		return problem.New(http.StatusBadRequest, api.ProblemMalformed, "the upload was interrupted: %v", body.err)
	case err != nil:
		s.Log.Error("cannot store a dataset", "name", name, "error", err)
		return problem.Unavailable("the object store did not accept the file: try again")
	}
	if err := failpoint.At(failpoint.AfterDatasetStored); err != nil {
		return err
	}
	d.Owner = accounts.Owner(auth.Caller(ctx))
	d.CreatedAt = s.Clock().UTC()
	result, err := s.Raft.Apply(ctx, state.CreateDataset{Dataset: d, Seen: seen})
	if err != nil {
		return err
	}
	if d, err = s.view(ctx).Dataset(d.ID); err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	if result.Created {
		w.WriteHeader(http.StatusCreated)
	}
	return json.NewEncoder(w).Encode(d)
}

func (s *Server) tooLarge() error {
	return problem.New(http.StatusRequestEntityTooLarge, api.ProblemTooLarge, "the file is larger than %d bytes", s.MaxDatasetBytes)
}

// idleTimeoutReader reads a body of any duration, but fails if no data arrive for
// uploadIdleTime.
type idleTimeoutReader struct {
	r   io.Reader
	rc  *http.ResponseController
	err error
}

func (p *idleTimeoutReader) Read(b []byte) (int, error) {
	_ = p.rc.SetReadDeadline(time.Now().Add(uploadIdleTime))
	n, err := p.r.Read(b)
	if err != nil {
		p.err = err
	}
	return n, err
}

var datasetOrder = order[api.Dataset]{id: func(d api.Dataset) string { return d.ID },
	usual: "-created_at", by: map[string]func(api.Dataset) string{
		"created_at": func(d api.Dataset) string { return when(d.CreatedAt) },
		"name":       func(d api.Dataset) string { return word(d.Name) },
		"size":       func(d api.Dataset) string { return number(d.Size) },
	}}

type listDatasetsIn struct {
	ListParams
	Name      string `query:"name" doc:"only datasets whose name contains this"`
	Owner     string `query:"owner" doc:"only datasets of this owner, by id or name"`
	Workspace string `query:"workspace" doc:"only datasets of this workspace"`
	Format    string `query:"format" doc:"only datasets in this format" example:"csv"`
}

func (s *Server) listDatasets(ctx context.Context, in *listDatasetsIn) (*listOut[api.Dataset], error) {
	return datasetOrder.page(only(s.view(ctx).Datasets(), func(d api.Dataset) bool {
		return contains(d.Name, in.Name) && inWorkspace(d.Workspace, in.Workspace) &&
			(in.Owner == "" || d.Owner.ID == in.Owner || d.Owner.Name == in.Owner) && (in.Format == "" || d.Format == in.Format)
	}), in.ListParams)
}

func (s *Server) getDataset(ctx context.Context, in *readID) (*one[api.Dataset], error) {
	return respond(s.view(ctx).Dataset(in.ID))
}

// getDatasetFile returns a dataset's file with a presigned URL.
func (s *Server) getDatasetFile(ctx context.Context, in *readID) (*one[api.Artifact], error) {
	d, err := s.view(ctx).Dataset(in.ID)
	if err != nil {
		return nil, err
	}
	out := api.Artifact{Name: d.Name, Size: d.Size, SHA256: d.SHA256, Bucket: api.BucketDatasets, Key: d.Key}
	out.URL, err = s.Objects.PresignGet(ctx, out.Bucket, out.Key)
	return &one[api.Artifact]{out}, err
}
