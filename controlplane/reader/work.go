package reader

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/assistant"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

// Previewer reads a data file as a job with this config would, and describes the result.
type Previewer func(ctx context.Context, r PreviewRequest) (*contract.Preview, error)

// PreviewRequest is the input of a Previewer.
type PreviewRequest struct {
	Path, Name string // of the file; the name's extension tells the format
	ModelDir   string // with the tokenizer of the base model; "": the bundled one
	Config     json.RawMessage
	Samples    int // number of samples to show
	Findings   int // number of rows with findings to list
}

// Kinds of work.
const (
	kindPreview = "preview"
	kindDetect  = "detect"
	kindShape   = "shape"
	kindAdapter = "adapter"
)

// Names in a reader's folder.
const (
	dataFile    = "data"
	modelFolder = "model"
)

// request is what a server asks of a reader.
type request struct {
	Kind   string
	Limits Limits
	Dir    string // the reader's own folder, if it needs one
	Name   string // of the file
	Data   []byte // the file, except for a preview, whose files are in Dir
	Model  bool   // Dir has a model
	Options
}

// result is what a reader returns.
type result struct {
	Preview *contract.Preview `json:",omitempty"`
	Advice  api.TaskAdvice
	Shape   plan.Shape
	Adapter plan.Adapter
	Err     *contract.Error `json:",omitempty"`
}

// do carries out a request in this process.
func (r request) do(ctx context.Context, preview Previewer) (out result, err error) {
	switch r.Kind {
	case kindPreview:
		return r.preview(ctx, preview)
	case kindDetect:
		out.Advice, err = assistant.Detect(ctx, r.Name, r.Data)
	case kindShape:
		if out.Shape, err = plan.ParseShape(r.Data); err != nil {
			err = &contract.Error{Class: contract.ClassUnsupported, Code: "UNUSABLE_MODEL", Message: err.Error()}
		}
	case kindAdapter:
		out.Adapter, err = plan.ParseAdapter(r.Data)
	default:
		err = fmt.Errorf("unknown kind of request %q", r.Kind)
	}
	return out, err
}

// shownColumns is how many columns the preview of a bad file names.
const shownColumns = 64

// headBytes is how much of a dataset is read to guess its task from its values.
const headBytes = 256 << 10

func (r request) preview(ctx context.Context, preview Previewer) (result, error) {
	in := PreviewRequest{Path: filepath.Join(r.Dir, dataFile), Name: r.Name, Config: r.Config, Samples: r.Samples, Findings: r.Findings}
	if r.Model {
		in.ModelDir = filepath.Join(r.Dir, modelFolder)
	}
	p, err := preview(ctx, in)
	if refused := (*contract.Error)(nil); errors.As(err, &refused) && refused.Class == contract.ClassBadInput {
		p = &contract.Preview{File: r.Name, Columns: refused.Columns[:min(len(refused.Columns), shownColumns)],
			Faults: []contract.PreviewFault{contract.NewPreviewFault("dataset", refused)}}
	} else if err != nil {
		return result{}, err
	}
	out := result{Preview: p}
	if r.Advise {
		out.Advice = assistant.OfPreview(p)
		p.Shown, p.FoundRows = nil, nil
	}
	if !r.Compare {
		return out, nil
	}
	f, err := os.Open(in.Path)
	if err != nil {
		return result{}, err
	}
	defer f.Close()
	head, err := io.ReadAll(io.LimitReader(f, headBytes))
	if err != nil {
		return result{}, err
	}
	guess, err := assistant.Detect(ctx, r.Name, head)
	out.Advice = assistant.Better(out.Advice, guess)
	return out, err
}
