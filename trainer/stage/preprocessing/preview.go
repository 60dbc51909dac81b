package preprocessing

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/profile"
	"github.com/tunemesh/tunemesh/trainer/data/records"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
	"github.com/tunemesh/tunemesh/trainer/stage/dataset"
	validate "github.com/tunemesh/tunemesh/trainer/stage/validation"
)

// PreviewOptions are the options of MakePreview.
type PreviewOptions struct {
	File     string          // path of the data file
	Name     string          // file name, whose extension tells the format; default: from the path
	ModelDir string          // folder with the base model's tokenizer and config
	Config   json.RawMessage // config of the job
	Samples  int             // number of samples to show
	Findings int             // number of rows with findings to list
	// ExactRows is the number of rows up to which every row is tokenized; default 50,000.
	ExactRows int64
}

// MakePreview reads the whole file as a job would, and writes nothing.
func MakePreview(ctx context.Context, o PreviewOptions) (*contract.Preview, error) {
	work, err := os.MkdirTemp("", "tunemesh-preview-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(work)
	if o.Name == "" {
		o.Name = filepath.Base(o.File)
	}
	st, err := os.Stat(o.File)
	if err != nil {
		return nil, err
	}
	in := contract.Input{
		Contract: contract.Version, RunID: "preview", Stage: "dataset", Kind: "dataset", Attempt: 1, Config: o.Config,
		InputDir: work, OutputDir: work, ScratchDir: work, CheckpointDir: work, PreviousOutput: map[string]json.RawMessage{},
		Inputs: []contract.File{{Stage: contract.SourceInputs, Name: o.Name, Path: o.File, Size: st.Size()}},
	}
	var log bytes.Buffer
	emit := contract.NewEmitter(&log, "Preview", time.Now)
	result, err := dataset.Run(ctx, in, emit)
	if err != nil {
		return nil, err
	}
	if in.PreviousOutput["dataset"], err = json.Marshal(result.Output); err != nil {
		return nil, err
	}
	// An error of the validation does not end the preview, because the rows show what is wrong.
	_, refused := validate.Run(ctx, in, emit)
	if refused != nil && contract.AsError(refused).Class != contract.ClassBadInput {
		return nil, refused
	}
	p, err := preview(ctx, in, o)
	if err != nil {
		if refused != nil && contract.AsError(err).Class == contract.ClassBadInput {
			err = refused
		}
		contract.AsError(err).Columns = result.Output[profile.OutputKey].(profile.Profile).Names()
		return nil, err
	}
	p.Warnings = append(warnings(&log), p.Warnings...)
	if refused != nil {
		p.Faults = append([]contract.PreviewFault{contract.NewPreviewFault("validation", refused)}, p.Faults...)
	}
	return p, nil
}

func warnings(log io.Reader) (out []string) {
	for d := json.NewDecoder(log); d.More(); {
		var e contract.Event
		if d.Decode(&e) != nil {
			break
		}
		if e.Level == contract.LevelWarn {
			out = append(out, e.Message)
		}
	}
	return out
}

func preview(ctx context.Context, in contract.Input, o PreviewOptions) (*contract.Preview, error) {
	src, err := records.New(in)
	if err != nil {
		return nil, err
	}
	model, err := readModel(o.ModelDir, src.Config)
	if err != nil {
		return nil, err
	}
	e, w, err := begin(ctx, src, model, func(int64) {})
	if err != nil {
		return nil, err
	}
	shown := []contract.PreviewSample{}
	estimate := newEstimator(e, src.Profile.Rows, o.ExactRows)
	found := newFinder(e.survey, o.Findings)
	type both struct {
		estimated
		shown []contract.PreviewSample
		batch []records.Record
	}
	err = records.Map(ctx, src, func(batch []records.Record) (both, error) {
		b, err := estimate.batch(batch)
		if err != nil {
			return both{}, err
		}
		few, err := e.show(batch, o.Samples)
		return both{b, few, batch}, err
	}, func(b both) error {
		estimate.count(w, &b.estimated)
		found.look(b.batch, &b.estimated)
		shown = append(shown, b.shown[:min(len(b.shown), o.Samples-len(shown))]...)
		return nil
	})
	if err != nil {
		return nil, err
	}
	estimate.finish(w)
	p := w.preview(src, e.survey, shown)
	p.Estimated = estimate.skipped > 0
	if o.Findings > 0 {
		p.Findings, p.FoundRows = found.counts, found.rows
	}
	return p, nil
}

// show renders the first rows of a batch that are not left out.
func (e *encoder) show(batch []records.Record, most int) (out []contract.PreviewSample, err error) {
	for i := range batch {
		r := &batch[i]
		where, class := e.survey.fate(r)
		if where == dropped || len(out) == most {
			continue
		}
		s := sample.Sample{Row: r.Row, Input: r.Input, Target: r.Target}
		if e.survey.config.Task == "classification" {
			s.Target = e.survey.names[class]
		}
		segments, err := e.prompt.segments(r, s.Target, nil)
		if err != nil {
			return nil, badExample(e.survey.file, r.Row, err)
		}
		var mask []bool
		if err := e.encode(r, &s, &mask, nil); err != nil {
			return nil, badExample(e.survey.file, r.Row, err)
		}
		p := contract.PreviewSample{Row: r.Row, Split: [splits]string{"train", "validation", "test"}[where],
			Tokens: len(s.Tokens), LossTokens: s.LossTokens(),
			IDs: s.Tokens, Loss: s.Loss}
		why, _ := e.judge(&s)
		p.CutOff = (why == tooLong || why == noRoom) && !e.divides(r, &s)
		p.Pieces, p.Judged = pieces(segments), s.Judged
		if s.Rejected != nil {
			other := withRejected(r)
			if segments, err = e.prompt.segments(&other, "", nil); err != nil {
				return nil, badExample(e.survey.file, r.Row, err)
			}
			p.Rejected = pieces(segments)
			p.Rejected = p.Rejected[max(0, slices.IndexFunc(p.Rejected, func(p contract.PreviewPiece) bool { return p.Loss })):]
			p.Tokens, p.LossTokens = p.Tokens+len(s.Rejected.Tokens), p.LossTokens+s.Rejected.LossTokens()
		}
		out = append(out, p)
	}
	return out, nil
}

func pieces(segments []template.Segment) (out []contract.PreviewPiece) {
	for _, s := range segments {
		out = append(out, contract.PreviewPiece{Text: strings.ReplaceAll(s.Text, template.Seam, ""), Loss: s.Loss})
	}
	return out
}

func (w *writer) preview(src *records.Source, s *survey, shown []contract.PreviewSample) *contract.Preview {
	sum := &w.summary
	p := &contract.Preview{
		File: src.Profile.File, Columns: src.Profile.Names(), Format: src.Profile.Format.String(), Task: sum.Task, TaskWhy: src.Profile.TaskWhy,
		InputColumn: sum.InputColumn, LabelColumn: sum.LabelColumn,
		ContextColumn: src.Profile.Roles.Context.Column, SplitColumn: src.Profile.Roles.Split.Column,
		Template: sum.Template, Instruction: sum.Instruction, Labels: sum.Labels, TokenLimit: sum.TokenLimit,
		Rows: sum.Rows, Samples: sum.Train + sum.Validation + sum.Test, Dropped: sum.Dropped,
		Tokens: sum.TotalTokens, LossTokens: sum.LossTokens, MaxTokens: sum.MaxTokens,
		CutOff: sum.Dropped[sample.DroppedTooLong], NothingLearned: sum.Dropped[sample.DroppedNoLoss], Shown: shown,
	}
	for _, d := range w.left[tooLong].first {
		p.Longest = append(p.Longest, contract.PreviewLength{Row: d.row, Tokens: d.tokens})
	}
	for _, r := range []profile.Role{src.Profile.Roles.System, src.Profile.Roles.History,
		src.Profile.Roles.Tools, src.Profile.Roles.Rejected, src.Profile.Roles.Judgment} {
		if r.Column != "" {
			p.ChatColumns = append(p.ChatColumns, r.Column)
		}
	}
	var log bytes.Buffer
	if err := w.judge(s, contract.NewEmitter(&log, "Preview", time.Now)); err != nil {
		p.Faults = append(p.Faults, contract.NewPreviewFault("preprocessing", err))
	}
	p.Warnings = warnings(&log)
	return p
}
