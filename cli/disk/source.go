package disk

import (
	"bufio"
	"bytes"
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
	file *os.File
}

// Open opens a file, or standard input for "-". It rejects folders and empty
// files before anything is uploaded.
func Open(path, name string, stdin io.Reader) (*Source, error) {
	if path == "-" {
		if name == "" {
			name = "stdin"
		}
		return peeked(&Source{Name: name, Size: -1}, stdin, "standard input")
	}
	if name == "" {
		name = filepath.Base(path)
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, FileFault(path, err)
	}
	if info.IsDir() {
		return nil, app.Invalid(`name a single file; to make one of texts in a folder: for f in FOLDER/*; do jq -Rsc '{text: .}' "$f"; done > texts.jsonl`, "%s is a directory, not a file", app.Clip(path))
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, FileFault(path, err)
	}
	src := &Source{Name: name, Path: path, Body: f, Size: info.Size(), file: f}
	if !info.Mode().IsRegular() { // the size of a pipe is unknown
		src.Path, src.Size = "", -1
		return peeked(src, f, path)
	}
	if src.Size == 0 {
		src.Close()
		return nil, app.Invalid("a dataset needs at least one row of data", "%s is empty", app.Clip(path))
	}
	return src, nil
}

// peeked waits for the first byte of a stream and rejects an empty one.
func peeked(src *Source, r io.Reader, what string) (*Source, error) {
	b := bufio.NewReaderSize(r, 64<<10)
	if _, err := b.Peek(1); err != nil {
		src.Close()
		if errors.Is(err, io.EOF) {
			return nil, app.Invalid("a dataset needs at least one row of data", "%s is empty", app.Clip(what))
		}
		return nil, app.Invalid("", "cannot read %s: %s", app.Clip(what), app.Reason(err))
	}
	src.Body = b
	return src, nil
}

// Save copies a stream into a folder, so that it can be read first to check it and again to upload
// it. It does nothing for a file.
func (s *Source) Save(dir string) error {
	if s.Path != "" {
		return nil
	}
	f, err := os.Create(filepath.Join(dir, "data"))
	if err != nil {
		return err
	}
	n, err := io.Copy(f, s.Body)
	if err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		f.Close()
		return app.Invalid("free some space, or choose another folder for temporary files with TMPDIR", "cannot save the data in %s: %s", dir, app.Reason(err))
	}
	s.Close()
	s.Path, s.Body, s.Size, s.file = f.Name(), f, n, f
	return nil
}

func (s *Source) Close() {
	if s.file != nil {
		_ = s.file.Close()
	}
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
