package worker

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"

	"golang.org/x/sync/errgroup"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/api/transfer"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/nodeagent/cache"
	"github.com/tunemesh/tunemesh/nodeagent/launcher"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/remote"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// transfers is how many files are transferred at the same time.
const transfers = 4

// fetch gets the files that the command needs. Inputs go through the cache, which the workers on this
// machine share, because several stages read the same base model.
func (w *worker) fetch(ctx context.Context, work remote.Work) error {
	uses := map[string]launcher.Use{}
	for _, part := range work.Spec.Elsewhere.Parts {
		uses[part.Name] = part.Use
		if part.Use != launcher.UseRead {
			if err := os.MkdirAll(w.paths.part(part.Name), 0o750); err != nil {
				return err
			}
		}
	}
	var total int64
	for _, f := range work.Files {
		total += f.Size
	}
	var moved atomic.Int64
	client := transfer.Client{HTTP: w.agent.http, Backoff: backoff, Tries: 1 << 30, Moved: func(n int64) {
		w.say("gets its files from the node agent: " + human.Bytes(moved.Add(n)) + " of " + human.Bytes(total))
	}}
	unlock, err := lockFolder(ctx, w.cfg.Cache)
	if err != nil {
		return fmt.Errorf("cache: %w", err)
	}
	defer unlock()
	store, err := cache.Open(w.cfg.Cache, w.cfg.CacheBytes, client)
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(transfers)
	for _, f := range work.Files {
		to := filepath.Join(w.paths.part(f.Part), filepath.FromSlash(f.Name))
		link := w.agent.link("file", url.Values{"part": {f.Part}, "name": {f.Name}})
		g.Go(func() error {
			if uses[f.Part] == launcher.UseRead {
				return store.Place(ctx, cache.Item{SHA256: f.SHA256, Size: f.Size, URL: link}, to)
			}
			return download(ctx, client, f, link, to)
		})
	}
	return g.Wait()
}

// download gets a file that the command may change.
func download(ctx context.Context, client transfer.Client, f remote.File, link, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o750); err != nil {
		return err
	}
	out, err := os.Create(to)
	if err != nil {
		return err
	}
	err = client.Fetch(ctx, &transfer.Download{Link: link, Size: f.Size, SHA256: f.SHA256, To: out, Sum: sha256.New()})
	return errors.Join(err, out.Close())
}

// fault returns why the command could not run, for the agent's report.
func fault(err error) *contract.Error {
	var status *transfer.StatusError
	switch {
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return &contract.Error{Class: contract.ClassResources, Code: contract.CodeDiskFull,
			Message: fmt.Sprintf("the disk of the stage's machine is full: %v", err),
			Hint:    "free disk space there, or give the worker a larger disk"}
	case errors.Is(err, stagefile.ErrExcessive):
		return &contract.Error{Class: contract.ClassUnsupported, Code: stagefile.CodeExcessive, Message: err.Error()}
	case errors.Is(err, errAgentFull):
		return &contract.Error{Class: contract.ClassResources, Code: contract.CodeDiskFull,
			Message: "the disk of the node agent is full, which collects the stage's files", Hint: "free disk space in the agent's data folder"}
	case errors.Is(err, transfer.ErrCorrupt), errors.As(err, &status):
		return &contract.Error{Class: contract.ClassTransient, Code: "INPUT_UNAVAILABLE",
			Message: fmt.Sprintf("the worker cannot get the stage's files: %v", err)}
	}
	return &contract.Error{Class: contract.ClassTransient, Code: "WORKER_FAILED", Message: fmt.Sprintf("the stage's worker failed: %v", err)}
}
