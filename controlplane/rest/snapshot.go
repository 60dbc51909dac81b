package rest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/snapshot"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Snapshots saves and restores the state. *consensus.Node implements it.
type Snapshots interface {
	// ID returns the id of this server.
	ID() string
	// Snapshot returns the current state and the Raft term.
	Snapshot() (state.View, uint64)
	// Preview returns the state that Restore would give the cluster.
	Preview(r io.Reader) (state.View, error)
	// Restore replaces the state of the whole cluster. Only the leader can do it.
	Restore(ctx context.Context, r io.Reader) error
}

const (
	// maxSnapshot limits the size of a snapshot to restore, in compressed bytes.
	maxSnapshot = 4 << 30
	restoreTime = 2 * time.Minute
)

func describeSnapshot(o *huma.Operation) {
	o.Description = "Returns a consistent copy of the replicated state in one file: gzip-compressed JSON lines with a checksum. It does not contain objects or events. Keep it secret: it contains the key of the cluster's CA and the secrets of the servers."
	o.Parameters = []*huma.Param{{Name: "stale", In: "query",
		Description: "save this server's own state, which may be outdated", Schema: &huma.Schema{Type: "string"}}}
	o.Responses = map[string]*huma.Response{"200": {Description: "The file",
		Content: map[string]*huma.MediaType{"application/octet-stream": {Schema: &huma.Schema{Type: "string", Format: "binary"}}}}}
}

func describeRestore(o *huma.Operation) {
	o.Description = "The request body is a file from GET /api/v1/snapshot. It replaces the state, except for the servers, keys and tokens of this cluster. The tokens of the snapshot become valid again, unless they were revoked; ?preview=true lists them as an api.RestorePreview and changes nothing. If the cluster has jobs or datasets, this requires ?force=true."
	o.Parameters = []*huma.Param{
		{Name: "force", In: "query", Description: "true: discard the existing jobs and datasets", Schema: &huma.Schema{Type: "string"}},
		{Name: "preview", In: "query", Description: "true: change nothing", Schema: &huma.Schema{Type: "string"}},
	}
	o.RequestBody = &huma.RequestBody{Required: true,
		Content: map[string]*huma.MediaType{"application/octet-stream": {Schema: &huma.Schema{Type: "string", Format: "binary"}}}}
}

func (s *Server) saveSnapshot(w http.ResponseWriter, r *http.Request) error {
	if err := s.fresh(r.Context(), ReadParams{}); err != nil {
		return err
	}
	view, term := s.Snapshots.Snapshot()
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", fmt.Sprintf(`attachment; filename="tunemesh-%d.snapshot"`, view.Index()))
	err := snapshot.Save(w, snapshot.Header{
		Index: view.Index(), Term: term, TakenAt: s.Clock().UTC(), Server: s.Snapshots.ID(), Program: s.Version.Version,
	}, view.WriteSnapshot)
	if err != nil {
		// The status has been sent. Without its trailer the file is recognized as damaged.
		s.Log.Warn("cannot send the whole snapshot", "error", err)
	}
	return nil
}

func (s *Server) restoreSnapshot(w http.ResponseWriter, r *http.Request) error {
	force, _ := strconv.ParseBool(r.URL.Query().Get("force"))
	if s.whole.At().Used() && !force {
		return problem.Conflict("this cluster has jobs or datasets, which a restore would discard").
			WithHint("restore into a new cluster, or use --force")
	}
	rc := http.NewResponseController(w)
	defer func() { _ = rc.SetReadDeadline(time.Time{}) }()
	body := s.whileAllowed(r.Context(), http.MaxBytesReader(w, r.Body, maxSnapshot))
	in, err := snapshot.NewReader(&idleTimeoutReader{r: body, rc: rc})
	if err != nil {
		return cmp.Or(s.stillAllowed(r.Context()), badSnapshot(err))
	}
	if preview, _ := strconv.ParseBool(r.URL.Query().Get("preview")); preview {
		return s.previewRestore(w, in)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), restoreTime)
	defer cancel()
	s.Log.Warn("restoring the state from a snapshot", "user", auth.Caller(r.Context()).Name, "index", in.Header().Index, "force", force)
	// Restore reads the whole snapshot and its checksum before it replaces the state.
	if err := s.Snapshots.Restore(ctx, in); err != nil {
		if errors.Is(err, snapshot.ErrDamaged) || errors.Is(err, snapshot.ErrFormat) {
			return cmp.Or(s.stillAllowed(ctx), badSnapshot(err))
		}
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// previewRestore lists who gets access again if the snapshot is restored.
func (s *Server) previewRestore(w http.ResponseWriter, in io.Reader) error {
	view, err := s.Snapshots.Preview(in)
	if errors.Is(err, snapshot.ErrDamaged) || errors.Is(err, snapshot.ErrFormat) {
		return badSnapshot(err)
	}
	if err != nil {
		return err
	}
	out := api.RestorePreview{Tokens: []api.Token{}}
	tokens, nodes := view.TokensNotIn(s.whole.At())
	out.Tokens, out.Nodes = append(out.Tokens, tokens...), nodes
	w.Header().Set("Content-Type", "application/json")
	return json.NewEncoder(w).Encode(out)
}

func badSnapshot(err error) error {
	return problem.New(http.StatusUnprocessableEntity, api.ProblemInvalid, "%v", err)
}
