package rest

import (
	"context"
	"strconv"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/catalog"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/quota"
)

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
