package nodeagent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/internal/failpoint"
	"github.com/tunemesh/tunemesh/nodeagent/cache"
	"github.com/tunemesh/tunemesh/nodeagent/capability"
	"github.com/tunemesh/tunemesh/nodeagent/launcher"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// transfers is how many files one attempt transfers at the same time.
const transfers = 4

// prepare downloads everything that the stage reads. parent is the tracing span that the stage
// will run under.
func (r *runner) prepare(ctx context.Context, parent string) (launcher.Spec, error) {
	as := *r.links
	ckpt := r.a.checkpointDir(as)
	for _, dir := range []string{r.p.in(), r.p.out(), r.p.results(), r.p.scratch(), ckpt} {
		if err := os.MkdirAll(dir, 0o750); err != nil {
			return launcher.Spec{}, err
		}
	}
	r.a.touchJob(as.JobID, time.Now())
	files, err := r.fetchInputs(ctx, as)
	if err != nil {
		return launcher.Spec{}, err
	}
	if err := r.restoreCheckpoint(ctx, as, ckpt); err != nil {
		return launcher.Spec{}, err
	}
	if len(as.Devices.GPUs) > 0 && r.a.runsStagesHere() {
		capability.LoadCUDA(ctx)
	}
	in := contract.Input{
		Contract: contract.Version, RunID: as.JobID, Stage: as.Stage.Name, Kind: as.Stage.Kind, Attempt: as.Attempt, Fence: as.Fence,
		Config: as.Config, PreviousOutput: as.PreviousOutput, Inputs: files, InputDir: r.p.in(), BaseSource: as.BaseSource, OutputDir: r.p.out(),
		CheckpointDir: ckpt, ScratchDir: r.p.scratch(),
		Devices: contract.Devices{CPUCores: as.Devices.CPUCores, MemoryBytes: as.Devices.MemoryBytes, GPUs: as.Devices.GPUs,
			GPUMemoryBytes: as.Devices.GPUMemoryBytes, SharedGPU: as.Devices.SharedGPU, Engine: as.Devices.Engine},
		TraceParent: parent,
	}
	if len(in.Config) == 0 {
		in.Config = json.RawMessage("{}")
	}
	if in.PreviousOutput == nil {
		in.PreviousOutput = map[string]json.RawMessage{}
	}
	data, err := json.MarshalIndent(in, "", "  ")
	if err != nil {
		return launcher.Spec{}, fmt.Errorf("nodeagent: input.json: %w", err)
	}
	if err := atomicfile.WriteFile(r.p.input(), append(data, '\n'), 0o640); err != nil {
		return launcher.Spec{}, fmt.Errorf("nodeagent: input.json: %w", err)
	}
	// Create the spool before the process starts, so that it can be read at once.
	if err := os.WriteFile(r.p.events(), nil, 0o640); err != nil {
		return launcher.Spec{}, err
	}
	return launcher.Spec{
		Dir: r.p.launch(), Argv: r.command(), Env: r.environment(parent), WorkDir: r.p.scratch(),
		Stdin: r.p.input(), Output: r.p.events(), Niceness: r.a.cfg.Niceness, OOMScoreAdj: 500,
		Limits: r.limits(ckpt), Quota: r.a.cfg.StageQuota, Elsewhere: r.elsewhere(files, ckpt),
	}, nil
}

func (r *runner) command() []string {
	if r.as.Stage.Kind == api.KindCustom {
		return r.as.Stage.Command
	}
	return []string{r.a.cfg.Executable, "trainer", r.as.Stage.Kind}
}

func (r *runner) fetchInputs(ctx context.Context, as api.Assignment) ([]contract.File, error) {
	files := make([]contract.File, len(as.Inputs))
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(transfers)
	for i, in := range as.Inputs {
		path := filepath.Join(r.p.in(), in.Stage, filepath.FromSlash(in.Name))
		files[i] = contract.File{Stage: in.Stage, Name: in.Name, Path: path, Size: in.Size, SHA256: in.SHA256, OriginalName: in.OriginalName}
		g.Go(func() error { return r.fetch(gctx, in.Stage+"/"+in.Name, in.Artifact, path, r.a.cache.Place) })
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	return files, nil
}

func (r *runner) fetch(ctx context.Context, what string, a api.Artifact,
	path string, place func(context.Context, cache.Item, string) error) error {
	err := place(ctx, cache.Item{SHA256: a.SHA256, Size: a.Size, URL: a.URL}, path)
	switch {
	case err == nil:
		return nil
	case asStageError(err).Code == contract.CodeDiskFull:
		return err
	case errors.Is(err, cache.ErrCorrupt):
		return stageFault(contract.ClassTransient, "INPUT_CORRUPT", "input %s: %v", what, err)
	}
	return stageFault(contract.ClassTransient, "INPUT_UNAVAILABLE", "input %s: %v", what, err)
}

// newestFence is the suffix of the file with the fence of the last attempt on this node. It
// lies next to the checkpoint folder, so that no stage takes it for a checkpoint.
const newestFence = ".fence"

// restoreCheckpoint downloads the newest checkpoint of the control plane, unless the stage's
// folder has it or has a newer one.
func (r *runner) restoreCheckpoint(ctx context.Context, as api.Assignment, dir string) error {
	marker := dir + newestFence
	local := readFence(marker)
	if c := as.Checkpoint; c != nil && len(c.Files) > 0 && !exists(filepath.Join(dir, c.Name)) && (empty(dir) || c.Fence > local) {
		if err := r.downloadCheckpoint(ctx, *c, dir); err != nil {
			return err
		}
	}
	if err := atomicfile.WriteFile(marker, []byte(strconv.FormatUint(as.Fence, 10)), 0o640); err != nil {
		return fmt.Errorf("nodeagent: checkpoint folder: %w", err)
	}
	return nil
}

// restorePattern matches temporary folders next to the checkpoint folder, used during a
// download or a deletion.
const restorePattern = ".restore-*"

// downloadCheckpoint replaces the content of dir with one complete checkpoint.
func (r *runner) downloadCheckpoint(ctx context.Context, c api.Checkpoint, dir string) error {
	tmp, err := os.MkdirTemp(filepath.Dir(dir), restorePattern)
	if err != nil {
		return fmt.Errorf("nodeagent: restore checkpoint: %w", err)
	}
	defer os.RemoveAll(tmp)
	whole := filepath.Join(tmp, c.Name)
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(transfers)
	for _, f := range c.Files {
		path := filepath.Join(whole, filepath.FromSlash(f.Name))
		// The stage may change its checkpoints, so it must not share them with the cache.
		g.Go(func() error { return r.fetch(gctx, "checkpoint "+c.Name+"/"+f.Name, f, path, r.a.cache.Copy) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	if err := os.Chmod(tmp, 0o750); err != nil {
		return fmt.Errorf("nodeagent: restore checkpoint: %w", err)
	}
	if err := stagefile.RemoveAll(dir); err != nil {
		return fmt.Errorf("nodeagent: restore checkpoint: %w", err)
	}
	if err := failpoint.At(failpoint.BeforeCheckpointRestored); err != nil {
		return fmt.Errorf("nodeagent: restore checkpoint: %w", err)
	}
	if err := atomicfile.Rename(tmp, dir); err != nil {
		return fmt.Errorf("nodeagent: restore checkpoint: %w", err)
	}
	r.log.Info("checkpoint restored", "checkpoint", c.Name, "of_fence", c.Fence)
	return nil
}

func readFence(path string) uint64 {
	data, err := stagefile.ReadFile(path)
	if err != nil {
		return 0
	}
	n, _ := strconv.ParseUint(strings.TrimSpace(string(data)), 10, 64)
	return n
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func empty(dir string) bool {
	entries, err := os.ReadDir(dir)
	return err != nil || len(entries) == 0
}
