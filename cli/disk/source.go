package disk

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tunemesh/tunemesh/cli/app"
)

// Source is a file about to be uploaded.
type Source struct {
	Name string
	Path string    // of the file; "" for a stream that is not saved yet
	Body io.Reader // also an io.Seeker if the upload can be retried
	Size int64     // -1 if unknown
}

// Exists reports whether a word means a file or standard input, and not something in the mesh.
func Exists(word string) bool {
	_, err := os.Stat(word)
	return word == "-" || !errors.Is(err, fs.ErrNotExist)
}

// Open opens a file, or standard input for "-", until the command has ended. It rejects folders and empty
// files before anything is uploaded. The default name is that of the file.
func Open(c *app.Call, path, name string) (*Source, error) {
	if path == "-" {
		return peeked(cmp.Or(name, "stdin"), c.Cmd.InOrStdin(), "standard input")
	}
	name = cmp.Or(name, filepath.Base(path))
	f, err := os.Open(path)
	if err != nil {
		return nil, FileFault(path, err)
	}
	c.Cleanup(f.Close)
	switch info, err := f.Stat(); {
	case err != nil:
		return nil, FileFault(path, err)
	case info.IsDir():
		const hint = `name a single file; to make one of texts in a folder: for f in FOLDER/*; do jq -Rsc '{text: .}' "$f"; done > texts.jsonl`
		return nil, app.Invalid(hint, "%s is a directory, not a file", app.Clip(path))
	case info.Mode().IsRegular() && info.Size() > 0:
		return &Source{Name: name, Path: path, Body: f, Size: info.Size()}, nil
	}
	return peeked(name, f, path) // the size of a pipe is unknown
}

// OpenSaved is like Open, but first copies a stream into a file, so that it can be read more than once.
func OpenSaved(c *app.Call, path, name string) (*Source, error) {
	src, err := Open(c, path, name)
	if err != nil || src.Path != "" {
		return src, err
	}
	dir, err := c.TempDir()
	if err != nil {
		return nil, err
	}
	f, err := os.Create(filepath.Join(dir, "data"))
	if err != nil {
		return nil, err
	}
	c.Cleanup(f.Close)
	n, err := io.Copy(f, src.Body)
	if err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		const hint = "free some space, or choose another folder for temporary files with TMPDIR"
		return nil, app.Invalid(hint, "cannot save the data in %s: %s", dir, app.Reason(err))
	}
	return &Source{Name: src.Name, Path: f.Name(), Body: f, Size: n}, nil
}

// peeked waits for the first byte of a stream and rejects an empty one.
func peeked(name string, r io.Reader, what string) (*Source, error) {
	b := bufio.NewReaderSize(r, 64<<10)
	switch _, err := b.Peek(1); {
	case errors.Is(err, io.EOF):
		return nil, app.Invalid("a dataset needs at least one row of data", "%s is empty", app.Clip(what))
	case err != nil:
		return nil, FileFault(what, err)
	}
	return &Source{Name: name, Body: b, Size: -1}, nil
}

// FileFault returns an error about an input file.
func FileFault(path string, err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return app.Invalid("check the path", "file %s does not exist", app.Clip(path))
	case errors.Is(err, fs.ErrPermission):
		return app.Invalid("check its permissions", "no permission to read %s", app.Clip(path))
	}
	return app.Invalid("", "cannot read %s: %s", app.Clip(path), app.Reason(err))
}

// ReadAll reads a small file, or standard input for "-".
func ReadAll(c *app.Call, path string) ([]byte, error) {
	const most = 1 << 20
	var r io.Reader = c.Cmd.InOrStdin()
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return nil, FileFault(path, err)
		}
		defer f.Close()
		r = f
	}
	data, err := io.ReadAll(io.LimitReader(r, most+1))
	if err != nil {
		return nil, FileFault(path, err)
	}
	if len(data) > most {
		return nil, app.Invalid("", "%s is larger than 1 MiB", app.Clip(path))
	}
	return bytes.TrimPrefix(data, []byte("\xef\xbb\xbf")), nil
}
