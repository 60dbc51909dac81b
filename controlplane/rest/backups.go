package rest

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

// Backups makes and finds backups of the state. *backup.Keeper implements it. All methods work only
// on the leader.
type Backups interface {
	List(ctx context.Context) api.Backups
	Now(ctx context.Context) (api.Backup, error)
	Status() api.BackupStatus
	// SetSchedule replaces the schedule, unless somebody has changed it after the index.
	SetSchedule(ctx context.Context, s api.BackupSchedule, index uint64) (api.BackupStatus, error)
	// Open opens an encrypted backup. It refuses one that this cluster did not make, unless
	// unverified is set.
	Open(ctx context.Context, name string, unverified bool) (io.ReadCloser, error)
}

var backupOrder = order[api.Backup]{id: func(b api.Backup) string { return b.Name },
	usual: "-taken_at", by: map[string]func(api.Backup) string{
		"taken_at": func(b api.Backup) string { return when(b.TakenAt) },
		"bytes":    func(b api.Backup) string { return number(b.Bytes) },
	}}

func (s *Server) listBackups(ctx context.Context, in *ListParams) (*one[api.Backups], error) {
	all := s.Backups.List(ctx)
	page, err := backupOrder.page(all.Items, *in)
	if err != nil {
		return nil, err
	}
	all.Items, all.Next = page.Body.Items, page.Body.Next
	return &one[api.Backups]{all}, nil
}

func (s *Server) makeBackup(ctx context.Context, _ *struct{}) (*one[api.Backup], error) {
	return respond(s.Backups.Now(ctx))
}

type backupScheduleOut struct {
	ETag string `header:"ETag"`
	Body api.BackupStatus
}

func (s *Server) backupSchedule(ctx context.Context, in *readIn) (*backupScheduleOut, error) {
	return &backupScheduleOut{etag(s.view(ctx).Backups().ScheduleIndex), s.Backups.Status()}, nil
}

type backupScheduleIn struct {
	IfMatch
	Body api.BackupScheduleChange
}

func (s *Server) changeBackupSchedule(ctx context.Context, in *backupScheduleIn) (*backupScheduleOut, error) {
	now := s.view(ctx).Backups()
	status, err := s.Backups.SetSchedule(ctx, in.Body.Of(now.Schedule), in.indexOr(now.ScheduleIndex))
	return &backupScheduleOut{etag(s.view(ctx).Backups().ScheduleIndex), status}, err
}

type storedFilesIn struct{ Body api.StoredFiles }

func (s *Server) findMissing(ctx context.Context, in *storedFilesIn) (*one[api.StoredFiles], error) {
	for i, f := range in.Body.Files {
		if !slices.Contains(api.Buckets, f.Bucket) {
			return nil, problem.Field(fmt.Sprintf("files[%d].bucket", i), "is %.100q, want one of %s", f.Bucket, strings.Join(api.Buckets, ", "))
		}
		if f.Key == "" {
			return nil, problem.Field(fmt.Sprintf("files[%d].key", i), "is empty")
		}
	}
	present, err := s.Objects.Present(ctx, in.Body.Files)
	if err != nil {
		return nil, err
	}
	out := api.StoredFiles{Files: []api.Artifact{}}
	for i, there := range present {
		if !there {
			out.Files = append(out.Files, in.Body.Files[i])
		}
	}
	return &one[api.StoredFiles]{out}, nil
}

func (s *Server) downloadBackup(w http.ResponseWriter, r *http.Request) error {
	unverified, _ := strconv.ParseBool(r.URL.Query().Get("unverified"))
	f, err := s.Backups.Open(r.Context(), r.PathValue("name"), unverified)
	if err != nil {
		return err
	}
	defer f.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	if _, err := io.Copy(w, f); err != nil {
		s.Log.Warn("cannot send the whole backup", "error", err) // age recognizes a truncated file
	}
	return nil
}

func describeDownloadBackup(o *huma.Operation) {
	o.Description = "The file can be decrypted with age and then restored with POST /api/v1/snapshot/restore. A backup that was changed, or that another cluster made, is refused."
	o.Parameters = []*huma.Param{
		{Name: "name", In: "path", Required: true, Schema: &huma.Schema{Type: "string"}},
		{Name: "unverified", In: "query", Description: "true: allow a backup that another cluster made", Schema: &huma.Schema{Type: "string"}},
	}
	o.Responses = map[string]*huma.Response{"200": {Description: "The file",
		Content: map[string]*huma.MediaType{"application/octet-stream": {Schema: &huma.Schema{Type: "string", Format: "binary"}}}}}
}
