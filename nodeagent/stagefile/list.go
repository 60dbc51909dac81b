package stagefile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"time"
)

// ErrExcessive is returned for files that would cost far more to read than they cost to make.
var ErrExcessive = errors.New("the stage's files are refused")

// CodeExcessive is the error code of an attempt that fails with ErrExcessive.
const CodeExcessive = "FILES_REFUSED"

const (
	maxDepth   = 64
	maxEntries = 100_000
	// Files may be maxGrowth times as large as their data, plus freeBytes. That leaves room for a file
	// with several names, and for file systems that store zeros as holes.
	maxGrowth = 4
	freeBytes = 1 << 30
)

// Walk calls visit for name and everything below it, in no particular order. Only name itself may be a
// link to a folder. visit returns fs.SkipDir to skip what a folder contains.
func Walk(ctx context.Context, root *os.Root, name string, visit func(name string, kind fs.FileMode) error) error {
	info, err := root.Stat(name)
	if err != nil {
		return err
	}
	return walk(ctx, root, name, info.Mode().Type(), visit)
}

func walk(ctx context.Context, root *os.Root, name string, kind fs.FileMode, visit func(string, fs.FileMode) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if strings.Count(name, "/") > maxDepth {
		return fmt.Errorf("%w: folders are nested more than %d deep", ErrExcessive, maxDepth)
	}
	if err := visit(name, kind); errors.Is(err, fs.SkipDir) {
		return nil
	} else if err != nil || !kind.IsDir() {
		return err
	}
	dir, err := root.OpenFile(name, readOnly, 0)
	if err != nil {
		return err
	}
	defer dir.Close()
	for {
		entries, err := dir.ReadDir(256)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		for _, e := range entries {
			if err := walk(ctx, root, path.Join(name, e.Name()), e.Type(), visit); err != nil {
				return err
			}
		}
	}
}

// File is a regular file as it was when it was listed. Read no more than Size bytes of it.
type File struct {
	Path     string // below the root, with slashes
	Size     int64
	Modified time.Time
}

// Listing finds files that are read together, and adds up what reading them costs.
type Listing struct {
	Root *os.Root
	// SkipBrokenLinks skips links that lead nowhere or out of Root, which are otherwise an error.
	SkipBrokenLinks bool

	entries    int
	size, data float64 // a few sparse files would overflow an integer
	seen       map[fileID]bool
}

// Add returns the regular files at or below name, sorted. It skips FIFOs, sockets, devices and links
// to folders. It returns ErrExcessive if the listing has more than 100,000 entries.
func (l *Listing) Add(ctx context.Context, name string) ([]File, error) {
	var files []File
	err := Walk(ctx, l.Root, name, func(name string, kind fs.FileMode) error {
		if l.entries++; l.entries > maxEntries {
			return fmt.Errorf("%w: there are more than %d files and folders; pack them into an archive", ErrExcessive, maxEntries)
		}
		if kind&fs.ModeSymlink != 0 {
			info, err := l.Root.Stat(name)
			if err != nil && l.SkipBrokenLinks {
				return nil
			}
			if err != nil {
				return err
			}
			kind = info.Mode()
		}
		if !kind.IsRegular() {
			return nil
		}
		f, err := l.measure(ctx, name)
		files = append(files, f)
		return err
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(files, func(a, b File) int { return strings.Compare(a.Path, b.Path) })
	return files, nil
}

func (l *Listing) measure(ctx context.Context, name string) (File, error) {
	f, err := OpenIn(l.Root, name)
	if err != nil {
		return File{}, err
	}
	defer f.Close()
	return l.count(ctx, name, f)
}

func (l *Listing) count(ctx context.Context, name string, f *os.File) (File, error) {
	info, err := f.Stat()
	if err != nil {
		return File{}, err
	}
	if l.seen == nil {
		l.seen = map[fileID]bool{}
	}
	l.size += float64(info.Size())
	if id := idOf(info); id == (fileID{}) || !l.seen[id] {
		l.seen[id] = true
		for at := NextData(f, 0); at < info.Size() && ctx.Err() == nil; {
			end := min(nextHole(f, at), info.Size())
			l.data += float64(end - at)
			at = NextData(f, max(end, at+1))
		}
	}
	return File{Path: name, Size: info.Size(), Modified: info.ModTime()}, ctx.Err()
}

// Check returns ErrExcessive if the files that were added are mostly holes, or repeat each other.
func (l *Listing) Check() error {
	if l.size > maxGrowth*l.data+freeBytes {
		return fmt.Errorf("%w: they are %.0f bytes long but hold only %.0f bytes of data; write them without holes or repeated links",
			ErrExcessive, l.size, l.data)
	}
	return nil
}

// CheckFile is Check for a single open file.
func CheckFile(ctx context.Context, f *os.File) error {
	var l Listing
	if _, err := l.count(ctx, f.Name(), f); err != nil {
		return err
	}
	return l.Check()
}

// Read copies the first size bytes of a file to w, or fewer if it has shrunk. It ends early with ctx.
func Read(ctx context.Context, w io.Writer, f *os.File, size int64) (int64, error) {
	const step = 4 << 20
	var done int64
	for done < size && ctx.Err() == nil {
		n, err := io.Copy(w, io.NewSectionReader(f, done, min(step, size-done)))
		if done += n; err != nil || n == 0 {
			return done, err
		}
	}
	return done, ctx.Err()
}

// fileID is the same for all names of a file. It is zero if unknown.
type fileID struct{ device, inode uint64 }
