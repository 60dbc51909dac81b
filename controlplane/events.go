package controlplane

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/events"
	"github.com/tunemesh/tunemesh/controlplane/events/archive"
	"github.com/tunemesh/tunemesh/controlplane/events/redis"
	"github.com/tunemesh/tunemesh/internal/wait"
)

// EventsConfig limits how long events stay in the event log. It does not limit the archive.
type EventsConfig struct {
	// KeepBytes and KeepFor limit the size and age of a running job's events. The oldest events are
	// deleted first, and readers get an event that says so. 0 keeps all events until the job is
	// archived.
	KeepBytes int64
	KeepFor   time.Duration
	// KeepArchived is how long the events of an ended job stay in the event log after they were
	// archived; 0 means one hour.
	KeepArchived time.Duration
}

// recorded returns the archived parts of a job that this server knows of.
func (s *Server) recorded(job string) []api.EventArchive {
	if s.raft == nil {
		return nil
	}
	return s.raft.Store().EventArchives(job)
}

// openEvents opens the event log.
func (s *Server) openEvents(ctx context.Context) (err error) {
	c, logger := s.config.Events, s.log("events")
	base := func(job string) events.Base { return events.BaseOf(s.recorded(job)) }
	if s.stores.RedisURL != "" {
		s.events, err = redis.Open(ctx, redis.Config{
			URL: s.stores.RedisURL, AllowRefusal: s.member, KeepBytes: c.KeepBytes, KeepFor: c.KeepFor, Base: base, Log: logger})
	} else {
		s.events, err = events.OpenDisk(events.DiskConfig{
			Dir: filepath.Join(s.config.Dir, "events"), KeepBytes: c.KeepBytes, KeepFor: c.KeepFor, Base: base, Log: logger})
	}
	if err != nil {
		return err
	}
	s.onClose(s.events.Close)
	return nil
}

// openArchive combines the event log with the archive in the object store.
func (s *Server) openArchive() error {
	dir := filepath.Join(s.config.Dir, "tmp")
	err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o700))
	if err == nil {
		s.archive, err = archive.New(archive.Config{Log: s.events, Objects: s.objects, Parts: s.recorded, Dir: dir})
	}
	if err != nil {
		return err
	}
	s.onClose(s.archive.Close)
	return nil
}

// sweepEvents deletes archived events from the disk. It runs on every server, because one that no longer
// leads still has the events that it received as leader.
func (s *Server) sweepEvents(ctx context.Context) {
	disk, ok := s.events.(*events.Disk)
	if !ok {
		return // Redis expires them itself
	}
	idle := s.config.Events.KeepArchived
	for wait.Sleep(ctx, min(max(idle/4, time.Second), time.Hour)) == nil {
		n, err := disk.Sweep(ctx, idle)
		err = errors.Join(err, s.forgetDeletedJobs(ctx, disk))
		if err != nil && ctx.Err() == nil {
			s.config.Log.Warn("cannot delete archived events from disk", "error", err)
		}
		if n > 0 {
			s.config.Log.Info("deleted archived events from disk", "jobs", n)
		}
	}
}

// archiver implements dispatch.Archiver.
type archiver struct{ s *Server }

func (a archiver) Archive(ctx context.Context, job string, recorded []api.EventArchive,
	transitions uint64, lines map[uint64]uint64, anyway bool) (*api.EventArchive, string, error) {
	return a.s.archive.Archive(ctx, job, recorded, archive.Want{Transitions: transitions, Lines: lines, Anyway: anyway})
}

// Finish sets the expiry of the job's events in Redis. On disk, sweepEvents deletes them.
func (a archiver) Finish(ctx context.Context, job string) error {
	if log, ok := a.s.events.(*redis.Log); ok {
		return log.Finish(ctx, job, a.s.config.Events.KeepArchived)
	}
	return nil
}
