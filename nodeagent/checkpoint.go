package nodeagent

import (
	"context"
	"errors"
	"io/fs"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/transfer"
	"github.com/tunemesh/tunemesh/internal/failpoint"
	"github.com/tunemesh/tunemesh/internal/wait"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// copyCheckpoints uploads announced checkpoints in order, until noMore is closed and none is
// left. It skips checkpoints that no longer exist: there is a newer one, or the stage deleted
// them.
func (r *runner) copyCheckpoints(ctx context.Context, noMore <-chan struct{}) {
	failures := 0
	for {
		last := closed(noMore)
		name, ok := r.ship.next()
		if !ok {
			if last {
				return
			}
			select {
			case <-r.ship.wake:
			case <-noMore:
			case <-ctx.Done():
				return
			}
			continue
		}
		err := r.copyCheckpoint(ctx, name)
		switch {
		case ctx.Err() != nil:
			return
		case err == nil:
			r.log.Info("checkpoint uploaded", "checkpoint", name)
			if err := r.pruneCheckpoints(name); err != nil {
				r.log.Warn("cannot delete old checkpoints", "error", err)
			}
		case isStale(err) || errors.Is(err, errStale):
			r.stop(reasonStale)
			return
		case errors.Is(err, stagefile.ErrExcessive), errors.Is(err, stagefile.ErrNotRegular):
			r.log.Warn("refusing checkpoint", "checkpoint", name, "error", err)
		case isNotStored(err) && failures < maxResends:
			failures++
			r.log.Warn("files of a checkpoint are missing from the object store; uploading them again", "checkpoint", name)
			if err := r.sent.forget(name); err != nil {
				r.log.Warn("cannot save the list of uploaded files", "error", err)
			}
			if wait.Sleep(ctx, r.a.backoff(failures)) != nil {
				return
			}
			continue
		case errors.Is(err, transfer.ErrChanged) && failures < 3, !errors.Is(err, fs.ErrNotExist) && !isRefused(err) && failures < maxResends:
			failures++
			r.log.Warn("cannot upload checkpoint; retrying", "checkpoint", name, "error", err)
			if wait.Sleep(ctx, r.a.backoff(failures)) != nil {
				return
			}
			continue
		default:
			r.log.Warn("skipping checkpoint", "checkpoint", name, "error", err)
		}
		failures = 0
		if err := r.ship.dequeue(name); err != nil {
			r.log.Warn("cannot save the checkpoint queue", "error", err)
		}
		if err := r.sent.forget(name); err != nil {
			r.log.Warn("cannot save the list of uploaded files", "error", err)
		}
	}
}

func (r *runner) copyCheckpoint(ctx context.Context, name string) error {
	root, err := stagefile.OpenFolder(r.a.checkpointDir(r.as))
	if err != nil {
		return err
	}
	defer root.Close()
	list := &stagefile.Listing{Root: root}
	files, err := listFiles(ctx, list, name, "", "")
	if err == nil {
		err = r.hashFiles(ctx, list, files)
	}
	if err != nil {
		return err
	}
	for i := range files {
		if files[i].Name == "" { // the checkpoint is one file
			files[i].Name = name
		}
	}
	if len(files) == 0 {
		return fs.ErrNotExist
	}
	done, err := r.upload(ctx, name, files)
	if err != nil {
		return err
	}
	if err := failpoint.At(failpoint.AfterCheckpointUploaded); err != nil {
		return err
	}
	if err := r.a.cp.ReportCheckpoint(ctx, r.as.Fence, api.CheckpointReport{Name: name, Files: done}); err != nil {
		return err
	}
	return failpoint.At(failpoint.AfterCheckpointReported)
}
