package profile

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"os"
	"slices"
	"strconv"
	"sync"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/filehash"
	"github.com/tunemesh/tunemesh/trainer/data/table"
)

// rowsPerCheck is the number of rows between two checks of the context.
const rowsPerCheck = 256

// Read parses every row and hashes every byte of a data file, and finds the task and its
// columns. It calls progress with the number of bytes read so far. If the file is invalid or
// a column is not found, the error is a *contract.Error.
func Read(ctx context.Context, source contract.File, c contract.Config, progress func(done int64)) (Profile, error) {
	f, err := os.Open(source.Path)
	if err != nil {
		return Profile{}, fmt.Errorf("open dataset: %w", err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return Profile{}, fmt.Errorf("open dataset: %w", err)
	}
	var hashing sync.WaitGroup
	var sum string
	var hashErr error
	hashing.Go(func() { sum, _, hashErr = filehash.Of(ctx, source.Path) })
	p, err := scan(ctx, f, nameOf(source), c, progress)
	hashing.Wait()
	if err != nil || hashErr != nil {
		return p, errors.Join(err, hashErr)
	}
	p.Bytes, p.SHA256 = info.Size(), sum
	if source.SHA256 != "" && source.SHA256 != p.SHA256 {
		return p, &contract.Error{Class: contract.ClassTransient, Code: "CHANGED_INPUT", File: nameOf(source),
			Message: fmt.Sprintf("the file has SHA-256 %s, but the uploaded file has %s", p.SHA256, source.SHA256),
			Hint:    "the copy on this node is damaged; the next attempt downloads it again"}
	}
	return p.understand(c)
}

// Names returns the names of the columns.
func (p Profile) Names() (names []string) {
	for _, c := range p.Columns {
		names = append(names, c.Name)
	}
	return names
}

// Parse is like Read for data in memory, such as the first rows of a file. The profile has no hash.
func Parse(ctx context.Context, name string, data []byte, c contract.Config) (Profile, error) {
	p, err := scan(ctx, bytes.NewReader(data), name, c, func(int64) {})
	if err != nil {
		return p, err
	}
	p.Bytes = int64(len(data))
	return p.understand(c)
}

// understand finds the task and its columns.
func (p Profile) understand(c contract.Config) (_ Profile, err error) {
	defer func() {
		if e := (*contract.Error)(nil); errors.As(err, &e) {
			e.Columns = p.Names()
		}
	}()
	if err := p.refuseOneObject(); err != nil {
		return p, err
	}
	finder, err := newFinder(c, p.File, p.Columns)
	if err != nil {
		return p, err
	}
	if p.Task, p.TaskWhy = c.Task, "set in the job's config"; c.Task == contract.TaskAuto {
		if p.Task, p.TaskWhy, err = finder.findTask(); err != nil {
			return p, err
		}
	}
	if p.Roles, err = finder.findRoles(p.Task); err != nil {
		return p, err
	}
	p.Roles.Split = finder.split(p.Roles)
	if err := finder.refusePython(p.Roles); err != nil {
		return p, err
	}
	p.Warnings = append(p.Warnings, p.doubts()...)
	return p, nil
}

// scan reads all rows. If the file turns out to be in another encoding, or to have no header,
// it starts again.
func scan(ctx context.Context, f io.ReadSeeker, name string, c contract.Config, progress func(int64)) (Profile, error) {
	o := Options(name, c)
	p, err := readRows(ctx, f, o, progress)
	if err != nil && contract.AsError(err).Code == table.CodeNotUTF8 {
		if certain, surveyErr := table.IsWestern(f, o); surveyErr != nil || !certain {
			return p, errors.Join(err, surveyErr)
		}
		o.Encoding = table.Windows1252
		p, err = readRows(ctx, f, o, progress)
	}
	if err != nil && p.Format.Kind == table.TSV && slices.Contains([]string{"BAD_QUOTE", "TRUNCATED"}, contract.AsError(err).Code) {
		// Many published files with tabs have no quoted cells, but texts that begin with a quote.
		literal := o
		literal.LiteralQuotes = true
		if again, fault := readRows(ctx, f, literal, progress); fault == nil {
			o, p, err = literal, again, nil
		}
	}
	if err == nil && p.headerIsData() || numberTwice(err) {
		o.NoHeader = true
		p, err = readRows(ctx, f, o, progress)
	}
	return p, err
}

// numberTwice reports whether a file was refused because two columns have the same number as their
// name. The first row is then data.
func numberTwice(err error) bool {
	if err == nil {
		return false
	}
	e := contract.AsError(err)
	_, notNumber := strconv.ParseFloat(e.Column, 64)
	return e.Code == "DUPLICATE_COLUMN" && notNumber == nil
}

func readRows(ctx context.Context, f io.ReadSeeker, o table.Options, progress func(int64)) (Profile, error) {
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return Profile{}, fmt.Errorf("read dataset: %w", err)
	}
	rows, err := table.Open(f, o)
	if err != nil {
		return Profile{}, err
	}
	defer rows.Close()
	p := Profile{File: o.Name, Format: rows.Format()}
	var stats []columnStats
	seed := maphash.MakeSeed()
	for {
		if p.Rows%rowsPerCheck == 0 {
			if err := ctx.Err(); err != nil {
				return p, err
			}
			progress(rows.Offset())
		}
		cells, err := rows.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return p, err
		}
		p.Rows++
		for len(stats) < len(cells) {
			stats = append(stats, columnStats{name: rows.Columns()[len(stats)]})
		}
		for i, cell := range cells {
			stats[i].add(seed, cell)
		}
	}
	skippedTexts := false
	for i := range stats {
		col := stats[i].column()
		if col.Nested = rows.Nested(i); col.Name == "" {
			skippedTexts = p.skip(i, col) || skippedTexts
			continue
		}
		p.Columns = append(p.Columns, col)
	}
	p.converted()
	return p, p.refuseTitle(len(stats), skippedTexts)
}
