package stagefile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// ErrNotRegular is returned for a FIFO, device, socket or folder in the place of a file.
var ErrNotRegular = errors.New("not a regular file")

// readOnly opens without waiting for the writer of a FIFO or the holder of a lease (fcntl(2)).
const readOnly = os.O_RDONLY | syscall.O_NONBLOCK | syscall.O_NOCTTY

// OpenFolder opens a folder, out of which no link is then followed.
func OpenFolder(dir string) (*os.Root, error) {
	// With the dot, a FIFO in the folder's place is an error before it is opened.
	return os.OpenRoot(dir + string(filepath.Separator) + ".")
}

// OpenIn opens a regular file below root for reading.
func OpenIn(root *os.Root, name string) (*os.File, error) {
	f, err := root.OpenFile(name, readOnly, 0)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = &fs.PathError{Op: "open", Path: name, Err: ErrNotRegular}
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Open opens a regular file for reading. It follows no link out of the file's folder.
func Open(path string) (*os.File, error) {
	root, err := OpenFolder(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return OpenIn(root, filepath.Base(path))
}

// maxDocument limits what ReadFile reads, in bytes.
const maxDocument = 64 << 20

// ReadFile reads a file like Open. It returns an error for one of more than 64 MiB.
func ReadFile(path string) ([]byte, error) {
	f, err := Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() > maxDocument {
		return nil, fmt.Errorf("%s is larger than %d MiB", path, maxDocument>>20)
	}
	return io.ReadAll(io.LimitReader(f, maxDocument))
}
