// Package atomicfile replaces files atomically and durably. Even after a power cut, a reader
// sees either the old content or all of the new content. It writes a temporary file next to the
// target, syncs it, renames it and syncs the folder. All files that must survive are written
// with it.
package atomicfile

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
)

// File is a file being written. Only one goroutine may use it.
type File struct {
	path string
	mode fs.FileMode
	file *os.File // nil after Commit or Abort
	buf  *bufio.Writer
}

// Create starts a new version of the file path. Readers see it only after Commit.
func Create(path string, mode fs.FileMode) (*File, error) {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*.tmp")
	if err != nil {
		return nil, err
	}
	return &File{path: path, mode: mode, file: f, buf: bufio.NewWriterSize(f, 1<<20)}, nil
}

// Write appends p.
func (f *File) Write(p []byte) (int, error) {
	if f.file == nil {
		return 0, fmt.Errorf("write %s: %w", f.path, os.ErrClosed)
	}
	return f.buf.Write(p)
}

// Commit makes the new content durable and visible. On an error the old content stays,
// unless only the last step, syncing the folder, has failed.
func (f *File) Commit() error {
	if f.file == nil {
		return fmt.Errorf("commit %s: %w", f.path, os.ErrClosed)
	}
	tmp := f.file.Name()
	err := errors.Join(f.buf.Flush(), f.file.Chmod(f.mode), f.file.Sync(), f.file.Close())
	f.file = nil
	if err == nil {
		err = Rename(tmp, f.path)
	}
	if err != nil {
		os.Remove(tmp)
	}
	return err
}

// Abort discards the new content. After Commit it does nothing, so it can be deferred.
func (f *File) Abort() {
	if f.file == nil {
		return
	}
	f.file.Close()
	os.Remove(f.file.Name())
	f.file = nil
}

// Rename moves a file or a folder within a file system and makes the move durable. The
// content must be synced already.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(to))
}

// SyncDir makes the names in a folder durable: files that were created, renamed or removed.
// Windows cannot sync a folder; its file system journals names by itself.
func SyncDir(dir string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
