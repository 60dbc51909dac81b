package nodeagent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/internal/failpoint"
	"github.com/tunemesh/tunemesh/internal/wait"
	"github.com/tunemesh/tunemesh/nodeagent/spool"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// The output of ended attempts is kept until the control plane has archived it. The control
// plane may lose lines before that, with a failed leader or its event store, and then asks for
// them again.
//
//
//	spools/FENCE/spool.json    whose lines they are; exists from the start
//	            /shipped.json  /events.log   as they were in the attempt

// keptSpool is the content of spool.json.
type keptSpool struct {
	Job     string    `json:"job"`
	Stage   string    `json:"stage"`
	Attempt int       `json:"attempt"`
	Fence   uint64    `json:"fence"`
	At      time.Time `json:"at"`
}

func (a *Agent) spoolsDir() string { return filepath.Join(a.cfg.Dir, "spools") }

// keepSpool moves an attempt's output to where it waits to be archived. It can be repeated
// after a crash in the middle.
func (r *runner) keepSpool() error {
	info, err := os.Stat(r.p.events())
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		return nil // nothing was printed, or it was moved already
	}
	if err != nil {
		return err
	}
	to := r.a.spoolPaths(r.as.Fence)
	if err := r.beginSpool(to.root); err != nil {
		return err
	}
	if err := os.Rename(r.p.shipped(), to.shipped()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := failpoint.At(failpoint.BetweenSpoolMoves); err != nil {
		return err
	}
	return atomicfile.Rename(r.p.events(), to.events())
}

// incompleteSuffix is the suffix of a spool folder that has no spool.json yet.
const incompleteSuffix = ".new"

// beginSpool creates the folder of a kept spool together with its spool.json, because
// keepSpools deletes folders without one.
func (r *runner) beginSpool(root string) error {
	if _, err := os.Stat(root); err == nil {
		return nil // created before a crash
	}
	dir := root + incompleteSuffix
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	data, err := json.Marshal(keptSpool{Job: r.as.JobID, Stage: r.as.Stage.Name,
		Attempt: r.as.Attempt, Fence: r.as.Fence, At: time.Now().UTC()})
	if err == nil {
		err = atomicfile.WriteFile(filepath.Join(dir, "spool.json"), data, 0o600)
	}
	if err != nil {
		return err
	}
	return atomicfile.Rename(dir, root)
}

// keepSpools looks after the output of ended attempts until ctx ends.
func (a *Agent) keepSpools(ctx context.Context) {
	for wait.Sleep(ctx, a.cfg.ProbeInterval) == nil {
		list, err := a.listSpools()
		if err != nil {
			a.cfg.Logger.Warn("cannot list kept spools", "error", err)
			continue
		}
		for _, k := range a.trimSpools(list) {
			if ctx.Err() != nil {
				return
			}
			over, answered := a.resendSpool(ctx, k)
			if over {
				a.removeSpool(k.Fence)
			}
			if !answered {
				break // the control plane is unreachable: try again in the next round
			}
		}
	}
}

// listSpools returns the kept spools, oldest first.
func (a *Agent) listSpools() ([]keptSpool, error) {
	entries, err := os.ReadDir(a.spoolsDir())
	if err != nil {
		return nil, err
	}
	var out []keptSpool
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), incompleteSuffix) {
			continue // its attempt still exists
		}
		var k keptSpool
		data, err := os.ReadFile(filepath.Join(a.spoolsDir(), e.Name(), "spool.json"))
		if err == nil {
			err = json.Unmarshal(data, &k)
		}
		if err != nil || strconv.FormatUint(k.Fence, 10) != e.Name() {
			a.cfg.Logger.Warn("deleting an unusable kept spool", "dir", e.Name(), "error", err)
			_ = os.RemoveAll(filepath.Join(a.spoolsDir(), e.Name()))
			continue
		}
		out = append(out, k)
	}
	slices.SortFunc(out, func(a, b keptSpool) int { return cmp.Compare(a.Fence, b.Fence) })
	return out, nil
}

// trimSpools deletes the oldest spools if all together exceed the limit. It returns the
// others.
func (a *Agent) trimSpools(list []keptSpool) []keptSpool {
	var total int64
	for i, k := range slices.Backward(list) {
		info, err := os.Stat(a.spoolPaths(k.Fence).events())
		if err != nil {
			continue // only partly moved: its attempt still exists
		}
		if total += stagefile.OnDisk(info); total <= a.cfg.SpoolBytes {
			continue
		}
		for _, old := range list[:i+1] {
			a.cfg.Logger.Warn("kept spools exceed their limit; deleting the oldest", "job", old.Job, "fence", old.Fence)
			a.removeSpool(old.Fence)
		}
		return list[i+1:]
	}
	return list
}

func (a *Agent) spoolPaths(fence uint64) paths {
	return paths{filepath.Join(a.spoolsDir(), strconv.FormatUint(fence, 10))}
}

func (a *Agent) removeSpool(fence uint64) {
	if err := os.RemoveAll(a.spoolPaths(fence).root); err != nil {
		a.cfg.Logger.Warn("cannot delete a kept spool", "fence", fence, "error", err)
	}
}

// resendTurn is how long one kept spool is sent before the others have their turn.
const resendTurn = 10 * time.Second

// resendSpool asks which lines of a kept spool the control plane has and sends the missing
// ones. It returns over if the spool is no longer needed, and answered if the control plane
// responded.
func (a *Agent) resendSpool(ctx context.Context, k keptSpool) (over, answered bool) {
	p := a.spoolPaths(k.Fence)
	log := a.cfg.Logger.With("job", k.Job, "stage", k.Stage, "fence", k.Fence)
	ship := loadShipped(p.shipped())
	reader, err := spool.Open(ctx, p.events(), ship.position(), ship.base())
	if errors.Is(err, fs.ErrNotExist) {
		return false, true
	}
	if err != nil {
		log.Warn("cannot read a kept spool", "error", err)
		return false, true
	}
	defer reader.Close()
	stale := false
	s := &shipper{cp: a.cp, fence: k.Fence, log: log, ship: ship, reader: reader, limit: batchEvents, stale: func() { stale = true },
		source: a.sourceOf(api.Assignment{JobID: k.Job, Stage: api.StageSpec{Name: k.Stage}, Attempt: k.Attempt, Fence: k.Fence})}
	// Ask with the line after the last acknowledged one. Asking with a later one would look as
	// if the control plane had lost lines that it never got.
	if !s.probe(ctx) {
		return stale, stale
	}
	for begin := time.Now(); ; {
		if time.Since(begin) > resendTurn {
			return false, true
		}
		if err := s.fill(true); err != nil {
			log.Warn("cannot read a kept spool", "error", err)
			return false, true
		}
		if len(s.batch) == 0 {
			break
		}
		if !s.send(ctx) {
			return stale, stale
		}
	}
	return s.archived, true
}
