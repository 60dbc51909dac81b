package remote

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/shirou/gopsutil/v4/disk"

	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/internal/filehash"
	"github.com/tunemesh/tunemesh/nodeagent/launcher"
)

// list returns the files that the command needs, with their hashes.
func (t *task) list(ctx context.Context) ([]File, error) {
	var files []File
	for _, part := range t.Spec.Elsewhere.Parts {
		if part.Use != launcher.UseRead && part.Use != launcher.UseCheckpoints {
			continue
		}
		err := filepath.WalkDir(part.Path, func(path string, d fs.DirEntry, err error) error {
			if errors.Is(err, fs.ErrNotExist) && path == part.Path {
				return nil
			}
			if err != nil || !d.Type().IsRegular() {
				return err
			}
			info, err := d.Info()
			if err != nil {
				return err
			}
			name, err := filepath.Rel(part.Path, path)
			if err != nil {
				return err
			}
			if name = filepath.ToSlash(name); name == "." {
				name = ""
			}
			sum := part.SHA256[name]
			if sum == "" {
				if sum, _, err = filehash.Of(ctx, path); err != nil {
					return err
				}
			}
			files = append(files, File{Part: part.Name, Name: name, Size: info.Size(), SHA256: sum})
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return files, nil
}

// path returns where a file of a part lies. Workers may only name files within the parts.
func (t *task) path(r *http.Request, uses ...launcher.Use) (launcher.Part, string, error) {
	query := r.URL.Query() // r.FormValue would also read the body, and keep a large one on disk
	name := filepath.FromSlash(query.Get("name"))
	for _, part := range t.Spec.Elsewhere.Parts {
		if part.Name != query.Get("part") || !slices.Contains(uses, part.Use) {
			continue
		}
		if name == "" && part.Use == launcher.UseRead {
			return part, part.Path, nil
		}
		if filepath.IsLocal(name) && filepath.Clean(name) == name && name != "." { // a/.. is the part itself
			return part, filepath.Join(part.Path, name), nil
		}
	}
	return launcher.Part{}, "", refuse(http.StatusForbidden, "no file %q in the part %q", name, query.Get("part"))
}

func (l *Launcher) serveFile(w http.ResponseWriter, r *http.Request, t *task) (any, error) {
	part, path, err := t.path(r, launcher.UseRead, launcher.UseCheckpoints)
	if err != nil {
		return nil, err
	}
	name := r.URL.Query().Get("name")
	// A stage that ran here before may have left links in its checkpoints.
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() {
		return nil, refuse(http.StatusNotFound, "there is no file %q", name)
	}
	var f *os.File
	if path == part.Path {
		f, err = os.Open(path)
	} else {
		f, err = os.OpenInRoot(part.Path, filepath.FromSlash(name))
	}
	if err != nil {
		return nil, refuse(http.StatusNotFound, "cannot open %q", name)
	}
	defer f.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	http.ServeContent(w, r, "", time.Time{}, f)
	return nil, nil
}

var hexSum = regexp.MustCompile(`^[0-9a-f]{64}$`)

// receiveFile receives a piece of a file. The file appears once it is complete. Those of a checkpoint
// wait for commit, because the next attempt must not find half of one.
func (l *Launcher) receiveFile(_ http.ResponseWriter, r *http.Request, t *task) (any, error) {
	part, path, err := t.path(r, launcher.UseWrite, launcher.UseCheckpoints)
	if err != nil {
		return nil, err
	}
	query := r.URL.Query()
	offset, err1 := strconv.ParseInt(query.Get("offset"), 10, 64)
	size, err2 := strconv.ParseInt(query.Get("size"), 10, 64)
	sum := query.Get("sha256")
	if err1 != nil || err2 != nil || !hexSum.MatchString(sum) {
		return nil, refuse(http.StatusBadRequest, "offset, size or sha256 is missing")
	}
	if part.Use == launcher.UseCheckpoints {
		path = filepath.Join(t.dir(), incoming, part.Name, filepath.FromSlash(query.Get("name")))
	}
	t.mu.Lock()
	there := t.arrived[path] == sum
	t.mu.Unlock()
	if there {
		return Have{size}, nil
	}
	piece := filepath.Join(t.dir(), incoming, sum)
	if err := os.MkdirAll(filepath.Dir(piece), 0o750); err != nil {
		return nil, err
	}
	have, err := l.append(t, piece, offset, r.Body)
	if err != nil || have.Bytes < size {
		return have, err
	}
	if got, _, err := filehash.Of(r.Context(), piece); err != nil || got != sum || have.Bytes != size {
		return Have{}, errors.Join(err, os.Remove(piece)) // the worker starts again
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return nil, err
	}
	if err := atomicfile.Rename(piece, path); err != nil {
		return nil, err
	}
	t.mu.Lock()
	t.arrived[path] = sum
	t.mu.Unlock()
	return have, nil
}

// append adds a piece to a file if it starts where the file ends, and returns the file's size.
func (l *Launcher) append(t *task, path string, offset int64, body io.Reader) (Have, error) {
	if usage, err := disk.Usage(filepath.Dir(path)); err == nil && usage.Free < l.cfg.MinFreeBytes {
		return Have{}, syscall.ENOSPC
	}
	t.files.Lock()
	defer t.files.Unlock()
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o640)
	if err != nil {
		return Have{}, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return Have{}, err
	}
	if info.Size() != offset {
		return Have{info.Size()}, nil
	}
	n, err := io.Copy(f, io.LimitReader(body, PieceSize))
	var disk *fs.PathError
	if err != nil && !errors.As(err, &disk) {
		err = nil // the connection broke; the worker continues from here
	}
	return Have{offset + n}, err
}

// commit makes a checkpoint visible whose files have all arrived.
func (l *Launcher) commit(_ http.ResponseWriter, r *http.Request, t *task) (any, error) {
	part, to, err := t.path(r, launcher.UseCheckpoints)
	if err != nil {
		return nil, err
	}
	if filepath.Dir(to) != filepath.Clean(part.Path) { // a link in the path could lead elsewhere
		return nil, refuse(http.StatusForbidden, "a checkpoint is an entry of its folder")
	}
	from := filepath.Join(t.dir(), incoming, part.Name, filepath.Base(to))
	if _, err := os.Lstat(from); errors.Is(err, fs.ErrNotExist) {
		return struct{}{}, nil // committed before, but the response was lost
	}
	err = os.MkdirAll(part.Path, 0o750)
	if err == nil {
		err = os.RemoveAll(to)
	}
	if err == nil {
		err = atomicfile.Rename(from, to)
	}
	if err != nil {
		return nil, err
	}
	t.mu.Lock()
	clear(t.arrived) // their place has changed
	t.mu.Unlock()
	return struct{}{}, nil
}

// missing returns the checkpoints that the agent has deleted, because newer ones are uploaded.
func (t *task) missing(names []string) []string {
	var out []string
	for _, part := range t.Spec.Elsewhere.Parts {
		if part.Use != launcher.UseCheckpoints {
			continue
		}
		for _, name := range names {
			if _, err := os.Lstat(filepath.Join(part.Path, name)); filepath.IsLocal(name) && errors.Is(err, fs.ErrNotExist) {
				out = append(out, name)
			}
		}
	}
	return out
}
