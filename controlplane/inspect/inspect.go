// Package inspect examines stored files in reader processes: datasets, and the configs of models and adapters. It
// fetches the files and remembers results that are costly to repeat.
//
// It parses no file itself, and knows neither routes nor tokens.
package inspect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

// Objects is the object store.
type Objects interface {
	Get(ctx context.Context, bucket, key string) (io.ReadCloser, error)
}

// Files is shared by all requests of a server. It is safe for concurrent use.
type Files struct {
	Objects Objects
	Reader  *reader.Pool
	// Closing is done when the server stops. Readers end then.
	Closing context.Context

	shapes  sync.Map           // of readShape, by the model's SHA-256
	reading singleflight.Group // a workspace's jobs on a new model need only one reader
	checks  checkCache
}

type readShape struct {
	shape plan.Shape
	err   error
}

// Inspector reads files for one user, within that user's share of the reader processes. Its methods return the
// errors of reader.Pool.
type Inspector struct {
	files  *Files
	view   state.View
	person string
}

// For returns the inspector for a user, limited to the files in the given view.
func (f *Files) For(view state.View, person string) Inspector { return Inspector{f, view, person} }

// asker returns whose share of the readers is used. Without a workspace, it is the first of the view.
func (in Inspector) asker(workspace string) reader.Asker {
	if all := in.view.Workspaces(); workspace == "" && len(all) > 0 {
		workspace = all[0].Name
	}
	return reader.Asker{Workspace: workspace, Person: in.person}
}

// Shape returns the shape of a base model from its config.json, which is read only once.
func (in Inspector) Shape(ctx context.Context, model api.Model) (plan.Shape, error) {
	f := in.files
	i := slices.IndexFunc(model.Files, func(a api.Artifact) bool { return a.Name == "config.json" })
	if i < 0 {
		return plan.Shape{}, fmt.Errorf("model %s has no config.json", model.Name)
	}
	if known, ok := f.shapes.Load(model.SHA256); ok {
		return known.(readShape).shape, known.(readShape).err
	}
	who := in.asker(api.ModelWorkspace(model.Name))
	read := f.reading.DoChan(who.Workspace+" "+model.SHA256, func() (any, error) {
		ctx, cancel := context.WithTimeout(f.Closing, time.Minute) // other requests may wait for the same result
		defer cancel()
		data, err := f.config(ctx, model.Files[i])
		if err != nil {
			return plan.Shape{}, fmt.Errorf("model %s: config.json: %w", model.Name, err)
		}
		shape, err := f.Reader.Shape(ctx, who, model.Name, data)
		if _, refused := errors.AsType[*contract.Error](err); err == nil || refused {
			f.shapes.Store(model.SHA256, readShape{shape, err})
		}
		return shape, err
	})
	select {
	case r := <-read:
		return r.Val.(plan.Shape), r.Err
	case <-ctx.Done():
		return plan.Shape{}, ctx.Err()
	}
}

// Adapter returns the settings in the adapter_config.json that a job has written.
func (in Inspector) Adapter(ctx context.Context, job string, config api.Artifact) (plan.Adapter, error) {
	data, err := in.files.config(ctx, config)
	if err != nil {
		return plan.Adapter{}, fmt.Errorf("%s of job %s: %w", config.Name, job, err)
	}
	return in.files.Reader.Adapter(ctx, in.asker(""), job, data)
}

// Detect finds the task of the first rows of a file that is not stored.
func (in Inspector) Detect(ctx context.Context, name string, data []byte) (api.TaskAdvice, error) {
	return in.files.Reader.Detect(ctx, in.asker(""), name, data)
}

// maxConfig is how many bytes of the config of a model or an adapter are read.
const maxConfig = 1 << 20

func (f *Files) config(ctx context.Context, a api.Artifact) ([]byte, error) {
	r, err := f.file(a).Open(ctx)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(io.LimitReader(r, maxConfig))
}

func (f *Files) file(a api.Artifact) reader.File {
	open := func(ctx context.Context) (io.ReadCloser, error) { return f.Objects.Get(ctx, a.Bucket, a.Key) }
	return reader.File{Name: a.Name, Size: a.Size, Open: open}
}
