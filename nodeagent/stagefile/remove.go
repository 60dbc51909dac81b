package stagefile

import (
	"context"
	"crypto/rand"
	"io/fs"
	"os"
	"strings"
)

// RemoveAll is os.RemoveAll for what a stage has left. It also deletes folders that are closed or
// read-only, such as Go's module cache, and those that are nested deeper than a process may open files.
func RemoveAll(path string) error {
	if info, err := os.Lstat(path); err == nil && info.IsDir() {
		if isClosed(info) {
			_ = os.Chmod(path, 0o700)
		}
		loosen(path)
	}
	return os.RemoveAll(path)
}

// loosen opens all folders below dir and moves the deep ones to the top. It ignores errors, because the
// deletion reports those that matter.
func loosen(dir string) {
	root, err := OpenFolder(dir)
	if err != nil {
		return
	}
	defer root.Close()
	for todo := []string{"."}; len(todo) > 0; todo = todo[1:] {
		_ = Walk(context.Background(), root, todo[0], func(name string, kind fs.FileMode) error {
			if !kind.IsDir() {
				return nil
			}
			info, err := root.Lstat(name)
			if err == nil && isClosed(info) {
				err = root.Chmod(name, 0o700)
			}
			if err != nil {
				return fs.SkipDir
			}
			if strings.Count(name, "/") < maxDepth/4 {
				return nil
			}
			if top := rand.Text(); root.Rename(name, top) == nil {
				todo = append(todo, top)
			}
			return fs.SkipDir
		})
	}
}

// isClosed reports whether a folder of this process's user denies it something. The folders of other users
// keep their mode: an agent that may change it does not need to, and could be led to another file by a link.
func isClosed(info fs.FileInfo) bool { return info.Mode()&0o700 != 0o700 && isOwn(info) }
