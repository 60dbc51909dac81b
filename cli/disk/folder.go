package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/internal/human"
)

// FetchFolder downloads files to a new folder, which appears when it is complete. Until then,
// finished files are kept beside it, and the next call continues with the others. If the folder
// already has all files, fetchFolder does nothing.
func FetchFolder(c *app.Call, name string, files []api.Artifact, dir string) error {
	entries, err := os.ReadDir(dir)
	switch {
	case err == nil && len(entries) > 0 && hasAll(dir, files):
		return nil
	case err == nil && len(entries) > 0:
		return app.Invalid("choose a folder that does not exist yet", "%s already exists and has other files", app.Clip(dir))
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return app.Invalid("choose another folder", "cannot read %s: %s", app.Clip(dir), app.Reason(err))
	}
	part := filepath.Clean(dir) + ".part"
	bar := c.Progress("download "+name, app.TotalSize(files))
	err = fetchParts(c, bar, files, part, dir)
	bar.End()
	if err == nil {
		_ = os.Remove(dir) // it may be an empty folder
		if err = os.Rename(part, dir); err != nil {
			err = unwritable(dir, err)
		}
	}
	if err != nil && hasAll(dir, files) { // another command was faster
		_ = os.RemoveAll(part)
		return nil
	}
	if app.IsDiskFull(err) {
		return &app.Error{Code: app.ExitInternal, Cause: err,
			Title: fmt.Sprintf("the disk is full: %s needs %s", app.Clip(name), human.Bytes(app.TotalSize(files))),
			Hint:  fmt.Sprintf("free some space and run the command again, which continues; the finished files are in %s", part)}
	}
	return err
}

// fetchParts adds the missing files to the folder part. Another command may rename that to dir at any time, so
// unfinished files are kept outside it.
func fetchParts(c *app.Call, bar *app.Progress, files []api.Artifact, part, dir string) error {
	for _, f := range files {
		if !filepath.IsLocal(filepath.FromSlash(f.Name)) {
			return &app.Error{Code: app.ExitRefused, Title: fmt.Sprintf("the name of the file %s leads outside the folder", app.Clip(f.Name))}
		}
		path := filepath.Join(part, filepath.FromSlash(f.Name))
		if hasAll(part, []api.Artifact{f}) || hasAll(dir, files) { // complete, since files are renamed after their check
			bar.Add(f.Size)
			continue
		}
		s := &staging{}
		err := s.fetch(c, bar, f, filepath.Dir(part), path)
		if err == nil {
			err = s.place()
		}
		if s.undo(); err != nil {
			return err
		}
	}
	return nil
}

// hasAll reports whether a folder has files with these names and sizes.
func hasAll(dir string, files []api.Artifact) bool {
	for _, f := range files {
		if st, err := os.Stat(filepath.Join(dir, filepath.FromSlash(f.Name))); err != nil || st.Size() != f.Size {
			return false
		}
	}
	return true
}
