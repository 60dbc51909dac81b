package disk

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/transfer"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/internal/human"
)

// FetchAll downloads artifacts to their paths. Either all files appear or none, since
// an incomplete model could be mistaken for a complete one.
func FetchAll(c *app.Call, wanted []api.StageArtifact, paths []string) error {
	s := &staging{}
	defer s.undo()
	for i, a := range wanted {
		bar := c.Progress(filepath.Base(paths[i]), a.Size)
		err := s.fetch(c, bar, a.Artifact, filepath.Dir(paths[i]), paths[i])
		bar.End()
		if app.IsDiskFull(err) {
			var all int64
			for _, a := range wanted {
				all += a.Size
			}
			return &app.Error{Code: app.ExitInternal, Cause: err,
				Title: fmt.Sprintf("the disk is full: %s needs %s, all files together %s", app.Clip(a.Name), human.Bytes(a.Size), human.Bytes(all)),
				Hint:  "free some space, or choose a folder on another disk with -o; no files were kept"}
		}
		if err != nil {
			return err
		}
	}
	return s.place()
}

// fetch downloads an artifact to a temporary file in dir, which place renames to path.
func (s *staging) fetch(c *app.Call, bar *app.Progress, a api.Artifact, dir, path string) error {
	if err := s.folder(filepath.Dir(path)); err != nil {
		return unwritable(filepath.Dir(path), err)
	}
	tmp, err := os.CreateTemp(dir, ".part-*")
	if err != nil {
		return unwritable(path, err)
	}
	defer tmp.Close()
	s.parts = append(s.parts, [2]string{tmp.Name(), path})
	if err := download(c, a, tmp, bar); err != nil {
		return err
	}
	if err := errors.Join(tmp.Chmod(0o644), tmp.Close()); err != nil {
		return unwritable(path, err)
	}
	return nil
}

// unwritable returns an error about an output path that cannot be written. A full
// disk is not a usage error and is returned as it is.
func unwritable(path string, err error) error {
	if app.IsDiskFull(err) {
		return err
	}
	return app.Invalid("choose another path with -o", "cannot write %s: %s", app.Clip(path), app.Reason(err))
}

// downloadAttempts is how often a file is downloaded if its checksum is wrong.
const downloadAttempts = 3

// download writes an artifact to an empty file. It starts over if the checksum is
// wrong.
func download(c *app.Call, a api.Artifact, to *os.File, bar *app.Progress) error {
	before := bar.Line.Done
	for n := 1; ; n++ {
		err := c.Mesh.Download(c.Ctx, a, io.MultiWriter(to, bar))
		if !errors.Is(err, transfer.ErrCorrupt) || n == downloadAttempts {
			return err
		}
		bar.Line.Done = before
		if err := to.Truncate(0); err != nil {
			return err
		}
		if _, err := to.Seek(0, io.SeekStart); err != nil {
			return err
		}
	}
}

// staging holds temporary files until all downloads are complete. Each file is near its
// target, since a rename is atomic only within one file system.
type staging struct {
	parts   [][2]string // temporary path and target path
	folders []string    // created folders, parents first
}

// folder creates a folder and its parents, and remembers the new ones for undo.
func (s *staging) folder(path string) error {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return nil
	}
	if up := filepath.Dir(path); up != path {
		if err := s.folder(up); err != nil {
			return err
		}
	}
	err := os.Mkdir(path, 0o755)
	switch info, _ := os.Stat(path); {
	case err == nil:
		s.folders = append(s.folders, path)
	case info != nil && info.IsDir(): // another process created it
		return nil
	}
	return err
}

// place renames all files to their target paths.
func (s *staging) place() error {
	for len(s.parts) > 0 {
		if err := atomicfile.Rename(s.parts[0][0], s.parts[0][1]); err != nil {
			return unwritable(s.parts[0][1], err)
		}
		s.parts = s.parts[1:]
	}
	s.folders = nil
	return nil
}

// undo removes the remaining temporary files and the folders created for them.
func (s *staging) undo() {
	for _, p := range s.parts {
		_ = os.Remove(p[0])
	}
	for _, dir := range slices.Backward(s.folders) {
		_ = os.Remove(dir) // fails if the folder is not empty
	}
}

// FetchObject downloads a file into a temporary folder, where nobody can mistake a part for the whole.
func FetchObject(c *app.Call, bar *app.Progress, f api.Artifact, path string) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(download(c, f, file, bar), file.Close())
}
