package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/human"
)

// Previewer reads a file as a job would and describes the result.
type Previewer func(ctx context.Context, r PreviewRequest) (*contract.Preview, error)

// PreviewRequest holds the input of a Previewer.
type PreviewRequest struct {
	File, Name string          // path of the data; the extension of its name determines the format
	ModelDir   string          // the base model's folder; "" for the bundled model
	Config     json.RawMessage // a job's config
	Samples    int             // number of samples to show
}

func (a *app) datasetPreview() *cobra.Command {
	var s submission
	samples, name := 3, ""
	c := &cobra.Command{
		Use:   "preview FILE|DATASET",
		Short: "Preview training samples and the tokens trained on",
		Long: `Preview the samples that a job would train on, in the model's chat template. The parts that the
model learns to write are green on a terminal and in [[ ]] elsewhere. The command also shows token
counts, how many rows are too long, and the warnings and errors that a job would report. The exit
code is 2 if a job would fail on the data.

FILE is a CSV, TSV, JSON, JSONL, Parquet or text file, or - for standard input. It can be compressed
with gzip or zstd. DATASET is one in the mesh. --model is a
folder, the bundled tunemesh-mini (the default), or a base model in the mesh. The command needs a
server only for an uploaded dataset or a model in the mesh.
With --json: contract.Preview, with the token ids and the ranges of tokens trained on.`,
		Example: `  tunemesh dataset preview tickets.csv
  tunemesh dataset preview qa.jsonl --model ./Qwen2.5-0.5B-Instruct --task qa --samples 1
  tunemesh dataset preview tickets.jsonl.gz
  tunemesh dataset preview ds_3f2a9c41d07b8e65 --model smollm2 --set preprocessing.max_length=256`,
		Args: exactArgs("FILE"),
		RunE: a.offline(func(c *call) error { return c.preview(s, name, samples) }),
	}
	f := c.Flags()
	f.StringVar(&s.model, "model", "", "base model: a `folder` or a name")
	f.StringVar(&s.task, "task", "", "task to train: "+strings.Join(contract.Tasks, ", "))
	f.StringVar(&s.textColumn, "text-column", "", "`column` with the input (default: detected)")
	f.StringVar(&s.labelColumn, "label-column", "", "`column` with the expected answer (default: detected)")
	f.StringVar(&s.configFile, "config", "", "`FILE` with the job's config as a JSON object")
	f.StringArrayVar(&s.sets, "set", nil, "config setting as `KEY=VALUE`; can be repeated")
	f.StringVar(&name, "name", "", "`name` of the data, with an extension that matches the format (default: the file's name)")
	f.IntVar(&samples, "samples", samples, "number of rows to show, at most 1,000")
	_ = c.RegisterFlagCompletionFunc("task", fixed(contract.Tasks...))
	_ = c.RegisterFlagCompletionFunc("model", a.complete(modelNames))
	_ = c.MarkFlagFilename("config", "json")
	return c
}

// bundledModel is the model that is part of this program.
const bundledModel = "tunemesh-mini"

func (c *call) preview(s submission, name string, samples int) error {
	if samples < 0 || samples > 1000 {
		return usage(c.cmd, "invalid --samples %d: want 0 to 1,000", samples)
	}
	r := PreviewRequest{File: c.args[0], Samples: samples}
	if r.File == "-" && s.configFile == "-" {
		return usage(c.cmd, "only one of FILE and --config can be standard input")
	}
	model := s.model
	st, err := os.Stat(model)
	if local := err == nil && st.IsDir() && model != ""; local {
		r.ModelDir, model, s.model = model, "", ""
	}
	if model == bundledModel {
		model = ""
	}
	if r.Config, err = c.config(s); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "tunemesh-preview-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	uploaded, err := c.previewSource(&r, name, dir)
	if err != nil {
		return err
	}
	if uploaded || model != "" {
		err := c.dial()
		if err != nil && uploaded && !datasetID.MatchString(r.File) {
			return noData(r.File) // probably a mistyped path
		}
		if err != nil {
			return err
		}
	}
	if uploaded {
		if err := c.previewDataset(&r, name, dir); err != nil {
			return err
		}
	}
	if model != "" {
		if r.ModelDir, err = c.previewModel(model, filepath.Join(dir, "model")); err != nil {
			return err
		}
	}
	p, err := c.Preview(c.ctx, r)
	if err != nil {
		if c.ctx.Err() != nil {
			return c.ctx.Err()
		}
		if f := (*failure)(nil); errors.As(err, &f) {
			return err
		}
		return invalid("", "%s", err)
	}
	if c.json {
		err = c.printJSON(p)
	} else {
		c.showPreview(p)
	}
	if err == nil && len(p.Faults) > 0 {
		return &failure{code: ExitUsage, silent: true}
	}
	return err
}

// previewSource finds the file to read. Since the file is read more than once, data from a
// pipe is first saved in dir. uploaded reports whether r.File is the id of a dataset.
func (c *call) previewSource(r *PreviewRequest, name, dir string) (uploaded bool, err error) {
	if _, err := os.Stat(r.File); err != nil && r.File != "-" {
		if !errors.Is(err, fs.ErrNotExist) {
			return false, fileFault(r.File, err)
		}
		return true, nil
	}
	src, err := openSource(r.File, name, c.cmd.InOrStdin())
	if err != nil {
		return false, err
	}
	defer src.close()
	if r.Name = src.name; src.size >= 0 {
		return false, nil
	}
	r.File = filepath.Join(dir, "data")
	kept, err := os.Create(r.File)
	if err != nil {
		return false, err
	}
	_, err = io.Copy(kept, src.body)
	return false, errors.Join(err, kept.Close())
}

// previewDataset downloads a dataset's file.
func (c *call) previewDataset(r *PreviewRequest, name, dir string) error {
	id, err := c.find(datasetKind, r.File)
	if isNotFound(err) {
		return noData(r.File)
	}
	if err != nil {
		return err
	}
	d, err := c.mesh.Dataset(c.ctx, id)
	if err != nil {
		return err
	}
	file, err := c.mesh.DatasetFile(c.ctx, d.ID)
	if err != nil {
		return err
	}
	bar := c.progress("download "+d.ID, file.Size)
	defer bar.end()
	r.Name, r.File = cmp.Or(name, filepath.Base(d.Name)), filepath.Join(dir, "data")
	return c.fetchObject(bar, file, r.File)
}

// previewModel downloads a model's config and tokenizer files.
func (c *call) previewModel(name, dir string) (string, error) {
	if id, err := c.find(modelKind, name); err == nil {
		name = id
	}
	files, err := c.mesh.ModelFiles(c.ctx, name)
	var p *api.Problem
	if errors.As(err, &p) && p.Status == 404 {
		return "", invalid("choose a folder, or a model from `tunemesh model list`", "unknown model %q", clip(name))
	}
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	bar := c.progress("download "+name, -1)
	defer bar.end()
	for _, f := range files {
		if slices.Contains(contract.PreviewModelFiles, f.Name) {
			if err := c.fetchObject(bar, f, filepath.Join(dir, f.Name)); err != nil {
				return "", err
			}
		}
	}
	return dir, nil
}

func (c *call) showPreview(p *contract.Preview) {
	for _, s := range p.Shown {
		head := fmt.Sprintf("Row %d (%s): %s, %d trained on", s.Row, s.Split, human.Plural(s.Tokens, "token"), s.LossTokens)
		if s.CutOff {
			head += ", too long"
		}
		if s.Judged != "" {
			head += ", judged " + s.Judged
		}
		fmt.Fprintln(c.out, c.scr.Style.Bold(head))
		fmt.Fprintln(c.out, c.marked(s.Pieces))
		if len(s.Rejected) > 0 {
			fmt.Fprintln(c.out, c.scr.Style.Bold("Rejected answer:"))
			fmt.Fprintln(c.out, c.marked(s.Rejected))
		}
		fmt.Fprintln(c.out)
	}
	f := facts{c: c}
	f.add("Format", p.Format)
	f.add("Task", p.Task+" ("+p.TaskWhy+")")
	f.add("Columns", strings.Join(slices.Compact(slices.DeleteFunc(append([]string{p.InputColumn, p.ContextColumn, p.LabelColumn}, p.ChatColumns...), func(s string) bool { return s == "" })), ", "))
	if p.SplitColumn != "" {
		f.add("Split", fmt.Sprintf("as %q says", p.SplitColumn))
	}
	f.add("Template", p.Template)
	if len(p.Labels) > 0 {
		f.add("Labels", human.Count(int64(len(p.Labels))))
	}
	of := "of"
	if p.Samples > p.Rows { // long texts are divided
		of = "from"
	}
	f.add("Samples", fmt.Sprintf("%s %s %s rows", human.Count(p.Samples), of, human.Count(p.Rows)))
	if p.Samples > 0 {
		about := ""
		if p.Estimated {
			about = "about "
		}
		each := "%s, %s on average, %s at most"
		if p.Task == "preference" {
			each = "%s, %s a row on average, %s at most with one answer"
		}
		f.add("Tokens", about+fmt.Sprintf(each, human.Count(p.Tokens), human.Count(p.Tokens/p.Samples), human.Count(int64(p.MaxTokens))))
		f.add("Trained on", about+fmt.Sprintf("%s tokens, %s", human.Count(p.LossTokens), human.Percent(float64(p.LossTokens)/float64(max(p.Tokens, 1)))))
	}
	limit := "no limit"
	if p.TokenLimit > 0 {
		limit = human.Count(int64(p.TokenLimit)) + " tokens"
	}
	cut := fmt.Sprintf("%s of %s rows (limit: %s)", human.Count(p.CutOff), human.Count(p.Rows), limit)
	if len(p.Longest) > 0 {
		cut += fmt.Sprintf("; row %d has %s", p.Longest[0].Row, human.Count(int64(p.Longest[0].Tokens)))
	}
	f.add("Too long", cut)
	if p.NothingLearned > 0 {
		f.add("No training tokens", fmt.Sprintf("%s rows", human.Count(p.NothingLearned)))
	}
	f.print()
	c.notes(p)
	for _, f := range p.Faults {
		c.remark("A job would fail: ", f.Code+": "+f.Message)
		c.remark("Hint: ", f.Hint)
	}
}

// longestPiece is how many characters of a part of a sample are shown. A chapter of a book would fill
// the terminal.
const longestPiece = 3000

// shorten leaves out the middle of a long text and says how much it was.
func shorten(text string) string {
	r := []rune(text)
	if len(r) <= longestPiece {
		return text
	}
	end := len(r) - longestPiece/4
	return fmt.Sprintf("%s\n(%s more characters)\n%s", string(r[:longestPiece/2]), human.Count(int64(end-longestPiece/2)), string(r[end:]))
}

// marked returns a sample's text with the parts trained on in green or in brackets.
func (c *call) marked(pieces []contract.PreviewPiece) string {
	var b strings.Builder
	for _, piece := range pieces {
		lines := strings.Split(shorten(piece.Text), "\n")
		for i, line := range lines {
			if line = cleanWithTabs(line); piece.Loss && line != "" && c.scr.Style.On {
				line = c.scr.Style.Good(line)
			}
			lines[i] = line
		}
		text := strings.Join(lines, "\n")
		if piece.Loss && !c.scr.Style.On {
			text = "[[" + text + "]]"
		}
		b.WriteString(text)
	}
	return b.String()
}

// cleanWithTabs is like format.Clean, but keeps tabs, which have a meaning in code.
func cleanWithTabs(line string) string {
	parts := strings.Split(line, "\t")
	for i := range parts {
		parts[i] = format.Clean(parts[i])
	}
	return strings.Join(parts, "\t")
}
