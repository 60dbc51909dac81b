package sample

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
)

const (
	// BufferSize is large enough to make the cost of system calls negligible, when reading or writing samples.
	BufferSize = 64 << 10
	// maxLine limits the memory for a line of an invalid file.
	maxLine = 64 << 20
)

// Reader reads samples from JSON lines.
type Reader struct {
	lines *bufio.Scanner
	line  int64
}

// NewReader returns a Reader that reads from r.
func NewReader(r io.Reader) *Reader {
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, BufferSize), maxLine)
	return &Reader{lines: lines}
}

// Next decodes the next sample into s and reuses its slices. It returns io.EOF after the
// last one. Any other error names the line.
func (r *Reader) Next(s *Sample) error {
	for {
		r.line++
		more := r.lines.Scan()
		if err := r.lines.Err(); errors.Is(err, bufio.ErrTooLong) {
			return fmt.Errorf("samples: line %d is longer than %d bytes", r.line, maxLine)
		} else if err != nil || !more {
			return cmp.Or(err, io.EOF)
		}
		line := r.lines.Bytes()
		if len(line) == 0 {
			continue
		}
		if !decodeFast(line, s) { // not written by Append, but perhaps valid JSON
			*s = Sample{}
			if err := json.Unmarshal(line, s); err != nil {
				return fmt.Errorf("samples: line %d: %w", r.line, err)
			}
		}
		if err := s.Check(); err != nil {
			return fmt.Errorf("samples: line %d: %w", r.line, err)
		}
		return nil
	}
}

// ReadFile reads at most limit samples of a file, or all if limit is 0. They must fit
// into memory: a sample takes about 4 bytes per token plus its texts.
func ReadFile(path string, limit int) ([]Sample, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("samples: %w", err)
	}
	defer f.Close()
	r := NewReader(f)
	var all []Sample
	for limit == 0 || len(all) < limit {
		var s Sample
		if err := r.Next(&s); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		all = append(all, s)
	}
	return all, nil
}
