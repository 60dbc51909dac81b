package spool

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"

	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// MaxLine is how many bytes of a line are kept.
const MaxLine = 64 << 10

// Position is a position between two lines.
type Position struct {
	// Seq is the number of the next line, from 1. Offset is where it starts.
	Seq    uint64 `json:"seq"`
	Offset int64  `json:"offset"`
}

// Line is a line without its newline, or a gap.
type Line struct {
	Seq uint64
	// From is set for a gap: the lines From to Seq, with Size bytes, were dropped.
	From uint64
	// Text has at most MaxLine bytes. Size is the original length.
	Text []byte
	Size int64
	// Next is the position after the line.
	Next Position
}

// markEvery is the distance in bytes between two positions that a reader remembers.
const markEvery = 256 << 10

// Reader reads a growing file line by line. It is not safe for concurrent use.
type Reader struct {
	ctx  context.Context
	path string
	f    *os.File
	next Position
	base Position   // everything before was dropped
	mark []Position // known line starts, oldest first

	buf        []byte
	start, end int   // unread part of buf
	read       int64 // file offset after buf's end
	head       []byte
	length     int64 // of the current line so far
}

// Open opens a file at a position. The zero Position is the start. Next returns a gap for the
// lines before base, which were dropped. When ctx ends, all reading fails, also within a line.
func Open(ctx context.Context, path string, at, base Position) (*Reader, error) {
	f, err := stagefile.Open(path)
	if err != nil {
		return nil, fmt.Errorf("spool: %w", err)
	}
	r := &Reader{ctx: ctx, path: path, f: f, buf: make([]byte, 64<<10), base: base}
	r.reset(at)
	return r, nil
}

// Close closes the file.
func (r *Reader) Close() error { return r.f.Close() }

// Position returns where the next line starts.
func (r *Reader) Position() Position { return r.next }

// Sync syncs the file to disk.
func (r *Reader) Sync() error { return r.f.Sync() }

func (r *Reader) reset(at Position) {
	if at.Seq == 0 {
		at = Position{Seq: 1}
	}
	r.next, r.read = at, at.Offset
	r.start, r.end, r.length = 0, 0, 0
	r.head = r.head[:0]
}

// Next returns the next line, or the gap that replaces it. ok is false if there is none yet.
// Set ended when the stage has exited: then a last line without a newline counts too.
func (r *Reader) Next(ended bool) (line Line, ok bool, err error) {
	if r.next.Seq < r.base.Seq {
		gap := Line{From: r.next.Seq, Seq: r.base.Seq - 1, Size: max(0, r.base.Offset-r.next.Offset), Next: r.base}
		r.reset(r.base)
		return gap, true, nil
	}
	for {
		if r.start == r.end {
			if r.ctx.Err() != nil {
				return Line{}, false, context.Cause(r.ctx)
			}
			if len(r.head) == MaxLine { // only the line's end matters now, and a hole has no newline
				next := stagefile.NextData(r.f, r.read)
				r.length += next - r.read
				r.read = next
			}
			n, err := r.f.ReadAt(r.buf[:min(int64(len(r.buf)), math.MaxInt64-r.read)], r.read)
			if err != nil && !errors.Is(err, io.EOF) {
				return Line{}, false, fmt.Errorf("spool: line %d: %w", r.next.Seq, err)
			}
			if n == 0 {
				if ended && r.length > 0 {
					return r.emit(r.read), true, nil
				}
				return Line{}, false, nil
			}
			r.start, r.end = 0, n
			r.read += int64(n)
		}
		part := r.buf[r.start:r.end]
		i := bytes.IndexByte(part, '\n')
		if i >= 0 {
			part = part[:i]
		}
		r.head = append(r.head, part[:min(len(part), MaxLine-len(r.head))]...)
		r.length += int64(len(part))
		r.start += len(part)
		if i >= 0 {
			r.start++
			return r.emit(r.read - int64(r.end-r.start)), true, nil
		}
	}
}

func (r *Reader) emit(after int64) Line {
	text := bytes.TrimSuffix(r.head, []byte("\r"))
	line := Line{Seq: r.next.Seq, Text: bytes.Clone(text), Size: r.length, Next: Position{r.next.Seq + 1, after}}
	r.next, r.length, r.head = line.Next, 0, r.head[:0]
	if n := len(r.mark); n == 0 || r.next.Offset >= r.mark[n-1].Offset+markEvery {
		r.mark = append(r.mark, r.next)
	}
	return line
}

// Seek moves to the start of line seq. To go back, it reads again from the start. If the file
// is shorter, it stops at the end without an error. If the line was dropped, Next returns the
// gap from there on.
func (r *Reader) Seek(seq uint64) error {
	if seq < r.base.Seq {
		r.reset(Position{Seq: max(seq, 1)})
		return nil
	}
	if seq < r.next.Seq {
		r.reset(r.base)
	}
	for r.next.Seq < seq {
		if _, ok, err := r.Next(false); err != nil || !ok {
			return err
		}
	}
	return nil
}
