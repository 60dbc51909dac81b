package reader

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

// Config configures a Pool.
type Config struct {
	// Command starts a program that runs Main.
	Command []string
	// FreeMemory is how many bytes the server can still allocate; 0 if that is unknown.
	FreeMemory int64
	// Limits replace those for datasets, which otherwise depend on the size of the files. Zero values
	// replace nothing.
	Limits Limits
	Log    *slog.Logger
}

// Pool starts readers. It is safe for concurrent use.
//
// Its methods wait for a place. They return a *LimitError if the reader was stopped, a *contract.Error if
// it refused the file, ErrBusy if too many requests wait, and the context's error if that ends first.
type Pool struct {
	config Config
	// Small files have places of their own, so that the submission of a job never waits for a dataset.
	large, small *queue
	run          func(ctx context.Context, files string, r request) (result, error)
	previews     bool
}

// New returns a pool whose readers are child processes.
func New(c Config) *Pool {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	places, _ := c.capacity()
	return &Pool{config: c, large: newQueue(places), small: newQueue(smallPlaces), run: c.runChild, previews: true}
}

// Unprotected returns a pool that reads in this process and without limits. It is for tests, which have
// no program to start or run on simulated time. preview may be nil.
func Unprotected(preview Previewer) *Pool {
	p := New(Config{})
	p.run = func(ctx context.Context, _ string, r request) (result, error) { return r.do(ctx, preview) }
	p.previews = preview != nil
	return p
}

// Previews reports whether Preview works.
func (p *Pool) Previews() bool { return p.previews }

// File is a file in the object store.
type File struct {
	Name string
	Size int64 // in bytes
	Open func(ctx context.Context) (io.ReadCloser, error)
}

// Model has the files of a base model that a preview reads. The zero value is the bundled model.
type Model struct {
	Name  string
	Files []File
}

// Options say what a preview finds out.
type Options struct {
	Config   json.RawMessage `json:",omitempty"` // of a job
	Samples  int             // number of samples to show
	Findings int             // number of rows with findings to list
	// Advise asks for advice on the task instead of the samples and rows. With Compare, the values in the
	// first rows can overrule the task that a job would find.
	Advise, Compare bool
}

// Preview reads a dataset as a job would. If a job could not use it, the preview has the reason in its faults.
func (p *Pool) Preview(ctx context.Context, who Asker, data File, model Model, o Options) (*contract.Preview, api.TaskAdvice, error) {
	var modelBytes int64
	for _, f := range model.Files {
		if f.Size > maxModelFile {
			return nil, api.TaskAdvice{}, &LimitError{Files: f.Name + " of model " + model.Name, Limit: Disk, Limits: Limits{Disk: maxModelFile}}
		}
		modelBytes += f.Size
	}
	files := data.Name
	if model.Name != "" {
		files += " with the tokenizer and chat template of model " + model.Name
	}
	r := request{Kind: kindPreview, Limits: p.config.previewLimits(data.Size, modelBytes),
		Name: data.Name, Model: model.Name != "", Options: o}
	out, err := p.read(ctx, p.large, who, files, r, func(dir string) error {
		ctx, cancel := context.WithTimeout(ctx, maxWall)
		defer cancel()
		if err := os.Mkdir(filepath.Join(dir, modelFolder), 0o700); err != nil {
			return err
		}
		for _, f := range model.Files {
			if err := f.copyTo(ctx, filepath.Join(dir, modelFolder, filepath.Base(f.Name))); err != nil {
				return err
			}
		}
		return data.copyTo(ctx, filepath.Join(dir, dataFile))
	})
	if err == nil && out.Preview == nil {
		err = errors.New("reader: the result has no preview")
	}
	return out.Preview, out.Advice, err
}

// Detect finds the task of the first rows of a file.
func (p *Pool) Detect(ctx context.Context, who Asker, name string, data []byte) (api.TaskAdvice, error) {
	out, err := p.read(ctx, p.small, who, name, request{Kind: kindDetect, Limits: smallLimits, Name: name, Data: data}, nil)
	return out.Advice, err
}

// Shape reads the config.json of a base model.
func (p *Pool) Shape(ctx context.Context, who Asker, model string, config []byte) (plan.Shape, error) {
	out, err := p.read(ctx, p.small, who, "config.json of model "+model, request{Kind: kindShape, Limits: smallLimits, Data: config}, nil)
	return out.Shape, err
}

// Adapter reads the adapter_config.json of a job.
func (p *Pool) Adapter(ctx context.Context, who Asker, job string, config []byte) (plan.Adapter, error) {
	out, err := p.read(ctx, p.small, who, "adapter_config.json of job "+job,
		request{Kind: kindAdapter, Limits: smallLimits, Data: config}, nil)
	return out.Adapter, err
}

// read waits for a place, lets fill put files into the reader's folder, and runs the reader.
func (p *Pool) read(ctx context.Context, q *queue, who Asker, files string, r request, fill func(dir string) error) (result, error) {
	leave, err := q.enter(ctx, who)
	if err != nil {
		return result{}, err
	}
	defer leave()
	if r.Kind == kindPreview || r.Kind == kindDetect {
		// A reader that is killed cannot remove its temporary files, so they all go into one folder.
		if r.Dir, err = os.MkdirTemp("", "tunemesh-reader-"); err != nil {
			return result{}, err
		}
		defer os.RemoveAll(r.Dir)
	}
	if fill != nil {
		if err := fill(r.Dir); err != nil {
			return result{}, err
		}
	}
	return p.run(ctx, files, r)
}

func (f File) copyTo(ctx context.Context, path string) error {
	from, err := f.Open(ctx)
	if err != nil {
		return fmt.Errorf("read %s: %w", f.Name, err)
	}
	defer from.Close()
	to, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, io.LimitReader(from, f.Size))
	if err = errors.Join(err, to.Close()); err != nil {
		return fmt.Errorf("read %s: %w", f.Name, err)
	}
	return nil
}
