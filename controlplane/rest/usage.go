package rest

import (
	"context"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/catalog"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/quota"
)

// usageRoutes registers what administrators look at: storage, the history of nodes and failures.
func (s *Server) usageRoutes() {
	add(s, api.RoleViewer, op("GET", "/api/v1/storage", tagServer, "get-storage", "Get the used space by kind of file", func(o *huma.Operation) {
		o.Description = "Counts the files that the mesh knows of. Leftovers that can be removed are in /api/v1/garbage."
	}), s.storage)
	add(s, api.RoleViewer, op("GET", "/api/v1/nodes/{id}/attempts", tagNodes, "list-node-attempts", "List the attempts of a node, newest first"), s.nodeAttempts)
	add(s, api.RoleViewer, op("GET", "/api/v1/nodes/{id}/load", tagNodes, "get-node-load", "Get the load of a node over time", func(o *huma.Operation) {
		o.Description = "Has a sample per minute of the last day. Only the leader keeps them: after a change of the leader, they begin again. For longer periods, use Prometheus."
	}), s.nodeLoad)
	add(s, api.RoleViewer, op("GET", "/api/v1/failures", tagJobs, "list-failures", "List dead letters grouped by cause, the most frequent first"), s.failures)
}

// storage adds up the files by kind.
func (s *Server) storage(ctx context.Context, in *readIn) (*listOut[api.StorageUse], error) {
	return listed(quota.Use(s.view(ctx))), nil
}

type nodeAttemptsIn struct {
	ReadParams
	ID     string `path:"id" maxLength:"256"`
	Cursor string `query:"cursor" doc:"the value of next from the previous page" maxLength:"64"`
	Limit  int    `query:"limit" doc:"maximum number of items per page" default:"100" minimum:"1" maximum:"1000"`
}

func (s *Server) nodeAttempts(ctx context.Context, in *nodeAttemptsIn) (*listOut[api.NodeAttempt], error) {
	before := uint64(0)
	if in.Cursor != "" {
		var err error
		if before, err = strconv.ParseUint(in.Cursor, 10, 64); err != nil || before == 0 {
			return nil, problem.Field("cursor", "is %q, want the next of an earlier page", in.Cursor)
		}
	}
	view := s.view(ctx)
	if _, err := view.Node(in.ID); err != nil {
		return nil, err
	}
	var out []api.NodeAttempt
	for _, a := range view.AttemptsOf(in.ID, before, in.Limit) {
		job, _ := view.Job(a.JobID)
		out = append(out, api.NodeAttempt{Attempt: a, JobName: job.Name})
	}
	page := listed(out)
	if len(out) == in.Limit {
		page.Body.Next = strconv.FormatUint(out[len(out)-1].Fence, 10)
	}
	return page, nil
}

type nodeLoadIn struct {
	ReadParams
	ID      string `path:"id" maxLength:"256"`
	Minutes int    `query:"minutes" doc:"how far back to go" default:"60" minimum:"1" maximum:"1440"`
}

func (s *Server) nodeLoad(ctx context.Context, in *nodeLoadIn) (*listOut[api.LoadSample], error) {
	if _, err := s.view(ctx).Node(in.ID); err != nil {
		return nil, err
	}
	return listed(s.live.Loads.Since(in.ID, s.Clock().Add(-time.Duration(in.Minutes)*time.Minute))), nil
}

func (s *Server) failures(ctx context.Context, in *readIn) (*listOut[api.FailureGroup], error) {
	return listed(catalog.Failures(s.view(ctx))), nil
}
