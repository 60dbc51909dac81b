package controlplane

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/wait"
)

// The server checks the object store every objectsInterval, and every objectsRetryInterval while
// the store does not respond.
const (
	objectsInterval      = 5 * time.Second
	objectsRetryInterval = time.Second
	objectsTimeout       = 3 * time.Second
	// objectsStartTimeout limits how long Open waits for the store.
	objectsStartTimeout = 8 * time.Second
)

// objectWatch knows whether the object store responds. Without it, a server still works, but it
// places no stages and serves no files.
type objectWatch struct{ reason atomic.Pointer[string] }

// why returns why the store cannot be used, or "" if it can.
func (w *objectWatch) why() string {
	if reason := w.reason.Load(); reason != nil {
		return *reason
	}
	return ""
}

func (w *objectWatch) set(reason string) { w.reason.Store(&reason) }

// hold returns the reason not to place stages, or "".
func (w *objectWatch) hold() string {
	if why := w.why(); why != "" {
		return "the object store cannot be used: " + why
	}
	return ""
}

// openObjects connects to the object store. If the store does not respond, the server starts anyway
// and keeps trying. If it refuses the keys, openObjects fails.
func (s *Server) openObjects(ctx context.Context) error {
	target := objectStore(s.stores.S3)
	if target.Endpoint == "" {
		var err error
		s.embedded, err = artifacts.StartEmbedded(ctx, artifacts.EmbeddedConfig{
			Dir: filepath.Join(s.config.Dir, "s3"), Command: s.config.S3Child, Log: s.log("artifacts"),
		})
		if err != nil {
			return err
		}
		s.onClose(s.embedded.Close)
		target = s.embedded.Config()
	}
	var err error
	if s.objects, err = artifacts.New(target); err != nil {
		return err
	}
	s.onClose(func() error { s.objects.Close(); return nil })
	first, cancel := context.WithTimeout(ctx, objectsStartTimeout)
	defer cancel()
	err = s.objects.Prepare(first)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case artifacts.IsRefusal(err) && !s.member: // a member must start, so that the keys can be changed
		return fmt.Errorf("controlplane: the object store at %s refuses access: %w (check the keys and their permission to create and use buckets)", target.Endpoint, err)
	case err != nil:
		s.store.set(err.Error())
		s.config.Log.Warn("the object store cannot be used; the server starts anyway, but jobs wait", "url", target.Endpoint, "error", err)
	}
	s.background(func(life context.Context) { s.watchObjects(life, err == nil) })
	return nil
}

// watchObjects updates s.store until life ends. prepared tells whether the buckets exist.
func (s *Server) watchObjects(life context.Context, prepared bool) {
	failures := 0
	for {
		pause := objectsInterval
		if s.store.why() != "" || failures > 0 {
			pause = objectsRetryInterval
		}
		if wait.Sleep(life, pause) != nil {
			return
		}
		err := s.checkObjects(life, &prepared)
		switch {
		case life.Err() != nil:
			return
		case err == nil:
			failures = 0
			if s.store.why() != "" {
				s.store.set("")
				s.config.Log.Info("the object store responds again")
			}
		default:
			// A single failure may be just a restart of the store.
			if failures++; failures == 2 && s.store.why() == "" {
				s.config.Log.Warn("the object store does not respond; jobs wait", "error", err)
			}
			if failures > 1 {
				s.store.set(err.Error())
			}
		}
	}
}

func (s *Server) checkObjects(ctx context.Context, prepared *bool) error {
	ctx, cancel := context.WithTimeout(ctx, objectsTimeout)
	defer cancel()
	if *prepared {
		return s.objects.Ping(ctx)
	}
	err := s.objects.Prepare(ctx)
	*prepared = err == nil
	return err
}

// errObjectsUnavailable is returned when the object store cannot be reached. The leader loop tries
// again.
var errObjectsUnavailable = errors.New("controlplane: the object store does not respond")

// storeBaseModels calls seedModels if the object store is available.
func (s *Server) storeBaseModels(ctx context.Context) error {
	if s.store.why() != "" {
		return errObjectsUnavailable
	}
	err := s.seedModels(ctx)
	var ours *bundleError
	if err == nil || errors.As(err, &ours) || artifacts.IsRefusal(err) || ctx.Err() != nil {
		return err
	}
	return fmt.Errorf("%w: %w", errObjectsUnavailable, err)
}

// sweep regularly deletes the remains of interrupted uploads from the object store.
func (s *Server) sweep(term context.Context) {
	for {
		pause := s.config.SweepInterval
		err := s.objects.Sweep(term, s.config.SweepAge)
		if err == nil {
			_, err = s.objects.SweepUploads(term, s.config.SweepAge, s.mayRun)
		}
		if err == nil {
			err = s.tidyModels(term)
		}
		if err == nil {
			_, err = s.garbage.Expire(term)
		}
		if err != nil && term.Err() == nil {
			s.config.Log.Warn("cannot sweep the object store", "error", err)
			pause = min(pause, time.Minute)
		}
		if wait.Sleep(term, pause) != nil {
			return
		}
	}
}

// mayRun reports whether an attempt may still be running. An attempt that this server does not know
// may have been placed by a newer leader.
func (s *Server) mayRun(fence uint64) bool {
	a, err := s.raft.Store().Attempt(fence)
	if errors.Is(err, state.ErrNotFound) {
		return fence > s.raft.Applied()
	}
	return err != nil || !a.State.Terminal()
}
