package importer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/tunemesh/tunemesh/trainer/lm/weights"
)

// relativeError is an error whose text has file names relative to the source. Users do not know
// the folders that exist only during an import.
type relativeError struct {
	text string
	err  error
}

func (e *relativeError) Error() string { return e.text }
func (e *relativeError) Unwrap() error { return e.err }

// relative removes the paths of these folders from the text of an error.
func relative(err error, folders ...string) error {
	text := err.Error()
	for _, f := range folders {
		f = filepath.Clean(f)
		text = strings.NewReplacer("gguf: import "+f+": ", "", "gguf: "+f+": ", "", f+string(filepath.Separator), "").Replace(text)
	}
	return &relativeError{text, err}
}

// Refused reports whether an Import failed because of the model itself, so that trying again
// with the same files and options is useless. It is false for disk errors and interruptions.
func Refused(err error) bool {
	var path *fs.PathError
	var number syscall.Errno
	return err != nil && !errors.As(err, &path) && !errors.As(err, &number) &&
		!errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded)
}

// notModel returns the error for a file that is not a GGUF file.
func notModel(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	head := make([]byte, 64)
	n, err := io.ReadFull(f, head)
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, io.EOF) {
		return err
	}
	if weights.IsPointer(head[:n]) {
		return errors.New(weights.PointerFault)
	}
	return fmt.Errorf("neither a folder nor a GGUF file; give the folder that contains config.json, or a .gguf file")
}
