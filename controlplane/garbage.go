package controlplane

import (
	"context"
	"errors"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/events"
	"github.com/tunemesh/tunemesh/controlplane/events/redis"
	"github.com/tunemesh/tunemesh/controlplane/garbage"
)

// openGarbage sets up what removes deleted and unneeded files.
func (s *Server) openGarbage() garbage.Remover {
	s.garbage = &garbage.Collector{
		Raft: s.raft, Store: s.raft.Store(), Objects: s.objects, ModelAge: s.config.SweepAge,
		Clock: clock(), Log: s.log("garbage"),
	}
	return garbage.Remover{Objects: s.objects, ForgetEvents: s.forgetEvents}
}

// forgetEvents deletes the event log of a deleted job.
func (s *Server) forgetEvents(ctx context.Context, job string) error {
	switch log := s.events.(type) {
	case *events.Disk:
		return log.Remove(ctx, job)
	case *redis.Log:
		return log.Finish(ctx, job, 0)
	}
	return nil
}

// forgetDeletedJobs deletes the event logs that this server wrote for deleted jobs while it led.
func (s *Server) forgetDeletedJobs(ctx context.Context, disk *events.Disk) error {
	var errs []error
	for _, d := range s.raft.Store().Deletions() {
		if d.Kind == api.DeletionJob && ctx.Err() == nil {
			errs = append(errs, disk.Remove(ctx, d.ID))
		}
	}
	return errors.Join(errs...)
}
