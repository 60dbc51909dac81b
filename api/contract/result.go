package contract

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/tunemesh/tunemesh/internal/atomicfile"
)

// Statuses of a result.
const (
	StatusSuccess = "success"
	StatusError   = "error"
)

// Result is the document that a stage writes to the path in TUNEMESH_RESULT before
// it exits. A stage that exits without a result counts as crashed.
type Result struct {
	Status string `json:"status"`
	// Output is passed to every descendant as previous_output[stage]. The limit is
	// 64 KiB; larger data belong into artifacts.
	Output map[string]any `json:"output"`
	// Artifacts maps a name to a file or folder under output_dir. A folder's
	// files become artifacts NAME/RELATIVE-PATH.
	Artifacts map[string]Artifact `json:"artifacts"`
	// Metrics are final values for monitoring: accuracy, rows_per_second.
	Metrics map[string]float64 `json:"metrics"`
	Error   *Error             `json:"error,omitempty"`
}

// Places are the locations of artifacts in the object store.
const (
	PlaceArtifact  = "artifact"  // artifacts/JOB/..., the default
	PlaceProcessed = "processed" // datasets/processed/JOB/...
	PlaceAdapter   = "adapter"   // models/adapters/JOB/...
	PlaceMerged    = "merged"    // models/merged/JOB/...
	PlaceGGUF      = "gguf"      // models/gguf/JOB/...
)

// Artifact is an entry of Result.Artifacts. In JSON it is an object or just the
// path.
type Artifact struct {
	Path  string `json:"path"` // relative to output_dir
	Place string `json:"place,omitempty"`
}

// UnmarshalJSON accepts "file.txt" as well as {"path": "file.txt"}.
func (a *Artifact) UnmarshalJSON(data []byte) error {
	if len(data) > 0 && data[0] == '"' {
		return json.Unmarshal(data, &a.Path)
	}
	type plain Artifact
	return json.Unmarshal(data, (*plain)(a))
}

// Class is the kind of an error. It decides whether the stage is tried again.
type Class string

// Error classes.
const (
	ClassBadInput    Class = "bad_input"   // the user's data; never retried
	ClassConfig      Class = "config"      // the job's config; never retried
	ClassUnsupported Class = "unsupported" // not supported by this build; never retried
	ClassResources   Class = "resources"   // out of memory, disk or GPU memory
	ClassTransient   Class = "transient"   // network, store, lock
	ClassInterrupted Class = "interrupted" // told to stop; continues from its checkpoint
	ClassCrashed     Class = "crashed"     // exited without a result
	ClassInternal    Class = "internal"    // a bug in the stage
)

// Retryable reports whether another attempt with the same input may succeed.
func (c Class) Retryable() bool {
	switch c {
	case ClassBadInput, ClassConfig, ClassUnsupported:
		return false
	}
	return true
}

// Error describes why a stage failed, for people and for the scheduler.
type Error struct {
	Class Class  `json:"class"`
	Code  string `json:"code"` // UPPER_SNAKE: MISSING_VALUES
	// Message says what happened in its first line. Further lines may quote a program's output.
	Message string `json:"message"`
	File    string `json:"file,omitempty"`
	Row     int64  `json:"row,omitempty"` // counted from 1; the header is row 1
	Column  string `json:"column,omitempty"`
	Field   string `json:"field,omitempty"` // of the config: training.rank
	Hint    string `json:"hint,omitempty"`  // what to do about it
	// Columns are those of the file, if it was read, so that a person can choose from them.
	Columns []string `json:"-"`
	// Figures are measured values for the event that reports the error. Under the key config_patch, there may be
	// settings that avoid the error, as a document to merge into the job's config.
	Figures map[string]any `json:"figures,omitempty"`
}

// Error returns the code, the place (file, row, column, config field) and the message.
func (e *Error) Error() string { return e.Code + ": " + e.located() }

// located returns the place and the message.
func (e *Error) located() string {
	var place []string
	if e.File != "" {
		place = append(place, e.File)
	}
	if e.Row > 0 {
		place = append(place, fmt.Sprintf("row %d", e.Row))
	}
	if e.Column != "" {
		place = append(place, fmt.Sprintf("column %q", e.Column))
	}
	if e.Field != "" {
		place = append(place, "config "+e.Field)
	}
	if len(place) == 0 {
		return e.Message
	}
	return strings.Join(place, ", ") + ": " + e.Message
}

// LastLines returns what to append to an error's message in order to quote the end of a program's output. The
// quotation begins on a new line, so that the first line remains the summary.
func LastLines(output string) string {
	if output == "" {
		return ""
	}
	return ";\nits last lines were:\n" + output
}

// CodeDiskFull is the code of errors caused by a full disk. Such an error does not use up a
// try: the stage waits for a node with more space.
const CodeDiskFull = "DISK_FULL"

// AsError returns err as a stage error. A full disk is always an error of ClassResources. Any
// other error becomes one of ClassInternal.
func AsError(err error) *Error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return &Error{Class: ClassResources, Code: CodeDiskFull, Message: err.Error(),
			Hint: "free disk space on the node, or run the stage elsewhere"}
	}
	var stage *Error
	if errors.As(err, &stage) {
		return stage
	}
	return &Error{Class: ClassInternal, Code: "INTERNAL", Message: err.Error()}
}

// maxResult limits a result document in bytes. It has at most 64 KiB of output, and the names of
// its artifacts.
const maxResult = 16 << 20

// ReadResult reads and checks a result document. The stage may have put anything in its place, so
// links out of the document's folder are not followed.
func ReadResult(path string) (Result, error) {
	data, err := readDocument(path)
	if err != nil {
		return Result{}, fmt.Errorf("contract: read result: %w", err)
	}
	return ParseResult(data)
}

func readDocument(path string) ([]byte, error) {
	root, err := os.OpenRoot(filepath.Dir(path) + string(filepath.Separator) + ".") // fails unless it is a folder
	if err != nil {
		return nil, err
	}
	defer root.Close()
	f, err := root.OpenFile(filepath.Base(path), os.O_RDONLY|syscall.O_NONBLOCK, 0) // a FIFO must not block
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > maxResult {
		return nil, fmt.Errorf("%s is not a file of at most %d MiB", path, maxResult>>20)
	}
	return io.ReadAll(io.LimitReader(f, maxResult))
}

// ParseResult decodes and checks a result document.
func ParseResult(data []byte) (Result, error) {
	var r Result
	if err := json.Unmarshal(data, &r); err != nil {
		return Result{}, fmt.Errorf("contract: result document: %w", err)
	}
	switch r.Status {
	case StatusSuccess:
	case StatusError:
		if r.Error == nil {
			r.Error = &Error{Class: ClassInternal, Code: "UNSPECIFIED", Message: "the stage reported an error without details"}
		}
		if r.Error.Class == "" {
			r.Error.Class = ClassInternal
		}
	default:
		return Result{}, fmt.Errorf("contract: result has status %q, want success or error", r.Status)
	}
	for name, a := range r.Artifacts {
		if !filepath.IsLocal(filepath.FromSlash(a.Path)) || !filepath.IsLocal(filepath.FromSlash(name)) {
			return Result{}, fmt.Errorf("contract: artifact %q: path %q is outside output_dir", name, a.Path)
		}
		switch a.Place {
		case "", PlaceArtifact, PlaceProcessed, PlaceAdapter, PlaceMerged, PlaceGGUF:
		default:
			return Result{}, fmt.Errorf("contract: artifact %q: unknown place %q", name, a.Place)
		}
	}
	return r, nil
}

// WriteResult writes the result document atomically.
func WriteResult(path string, r Result) error {
	data, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return fmt.Errorf("contract: encode result: %w", err)
	}
	if err := atomicfile.WriteFile(path, data, 0o644); err != nil {
		return fmt.Errorf("contract: write result: %w", err)
	}
	return nil
}
