package nodeagent

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// localCheckpoints is how many uploaded checkpoints of a stage stay on the node. The next attempt
// starts faster from a local one, and with two of them, a damaged one does no harm.
const localCheckpoints = 2

// uploadedList is the suffix of the file that lists a stage's uploaded checkpoints, oldest first.
// It lies next to the checkpoint folder, like newestFence.
const uploadedList = ".uploaded"

// pruneCheckpoints records that a checkpoint was uploaded. It then deletes the older uploaded ones
// and those that were skipped, except the one that the stage still needs.
func (r *runner) pruneCheckpoints(uploaded string) error {
	dir := r.a.checkpointDir(r.as)
	path := dir + uploadedList
	var names []string
	data, err := stagefile.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(data, &names)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		names = nil // at worst some old checkpoints stay until the job's folder is deleted
	}
	names = append(slices.DeleteFunc(names, func(n string) bool { return n == uploaded }), uploaded)
	skipped, needed := r.ship.unneeded()
	old := names[:max(0, len(names)-localCheckpoints)]
	newest := names[len(old):]
	var left []string
	for _, name := range append(skipped, old...) {
		switch {
		case name == needed:
			left = append(left, name)
		case !slices.Contains(newest, name):
			if err := r.deleteCheckpoint(dir, name); err != nil {
				return err
			}
		}
	}
	if data, err = json.Marshal(append(left, newest...)); err == nil {
		err = atomicfile.WriteFile(path, data, 0o640)
	}
	if err != nil {
		return fmt.Errorf("nodeagent: list of uploaded checkpoints: %w", err)
	}
	return nil
}

// deleteCheckpoint moves a checkpoint out of the stage's sight before it deletes it, so that no
// attempt finds half of it. clearBroken deletes what a crash leaves behind.
func (r *runner) deleteCheckpoint(dir, name string) error {
	// A new folder could not be created on a full disk.
	tmp := filepath.Join(filepath.Dir(dir), strings.TrimSuffix(restorePattern, "*")+r.as.Stage.Name+"-"+name)
	err := stagefile.RemoveAll(tmp)
	if err == nil {
		err = os.Rename(filepath.Join(dir, name), tmp)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = stagefile.RemoveAll(tmp)
	}
	if err != nil {
		return fmt.Errorf("nodeagent: delete checkpoint %s: %w", name, err)
	}
	r.log.Debug("deleted an uploaded checkpoint", "checkpoint", name)
	return nil
}

// dropCheckpoints deletes all checkpoints of a stage that has succeeded, since it never runs again.
func (r *runner) dropCheckpoints() {
	dir := r.a.checkpointDir(r.as)
	for _, path := range []string{dir, dir + uploadedList, dir + newestFence} {
		if err := stagefile.RemoveAll(path); err != nil {
			r.log.Warn("cannot delete the checkpoints of a finished stage", "error", err)
		}
	}
}
