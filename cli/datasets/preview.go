package datasets

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/jobconfig"
	"github.com/tunemesh/tunemesh/internal/human"
)

func datasetPreview(a *app.App) *cobra.Command {
	var s jobconfig.Flags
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
		Args: app.ExactArgs("FILE"),
		RunE: a.Offline(func(c *app.Call) error { return runPreview(c, s, name, samples) }),
	}
	f := c.Flags()
	f.StringVar(&s.Model, "model", "", "base model: a `folder` or a name")
	f.StringVar(&s.Task, "task", "", "task to train: "+strings.Join(contract.Tasks, ", "))
	f.StringVar(&s.TextColumn, "text-column", "", "`column` with the input (default: detected)")
	f.StringVar(&s.LabelColumn, "label-column", "", "`column` with the expected answer (default: detected)")
	f.StringVar(&s.ConfigFile, "config", "", "`FILE` with the job's config as a JSON object")
	f.StringArrayVar(&s.Sets, "set", nil, "config setting as `KEY=VALUE`; can be repeated")
	f.StringVar(&name, "name", "", "`name` of the data, with an extension that matches the format (default: the file's name)")
	f.IntVar(&samples, "samples", samples, "number of rows to show, at most 1,000")
	_ = c.RegisterFlagCompletionFunc("task", app.Fixed(contract.Tasks...))
	_ = c.RegisterFlagCompletionFunc("model", a.Complete(app.ModelNames))
	_ = c.MarkFlagFilename("config", "json")
	return c
}

func runPreview(c *app.Call, s jobconfig.Flags, name string, samples int) error {
	if samples < 0 || samples > 1000 {
		return app.Usage(c.Cmd, "invalid --samples %d: want 0 to 1,000", samples)
	}
	r := app.PreviewRequest{File: c.Args[0], Samples: samples}
	if r.File == "-" && s.ConfigFile == "-" {
		return app.Usage(c.Cmd, "only one of FILE and --config can be standard input")
	}
	model := s.Model
	st, err := os.Stat(model)
	if local := err == nil && st.IsDir() && model != ""; local {
		r.ModelDir, model, s.Model = model, "", ""
	}
	if model == bundledModel {
		model = ""
	}
	if r.Config, err = jobconfig.Config(c, s); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "tunemesh-preview-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	uploaded, err := previewSource(c, &r, name, dir)
	if err != nil {
		return err
	}
	if uploaded || model != "" {
		err := c.Dial()
		if err != nil && uploaded && !app.DatasetID.MatchString(r.File) {
			return app.NoData(r.File) // probably a mistyped path
		}
		if err != nil {
			return err
		}
	}
	if uploaded {
		if err := previewDataset(c, &r, name, dir); err != nil {
			return err
		}
	}
	if model != "" {
		if r.ModelDir, err = previewModel(c, model, filepath.Join(dir, "model")); err != nil {
			return err
		}
	}
	p, err := c.Preview(c.Ctx, r)
	if err != nil {
		if c.Ctx.Err() != nil {
			return c.Ctx.Err()
		}
		if f := (*app.Error)(nil); errors.As(err, &f) {
			return err
		}
		return app.Invalid("", "%s", err)
	}
	if c.JSON {
		err = c.PrintJSON(p)
	} else {
		showPreview(c, p)
	}
	if err == nil && len(p.Faults) > 0 {
		return &app.Error{Code: app.ExitUsage, Silent: true}
	}
	return err
}

func showPreview(c *app.Call, p *contract.Preview) {
	for _, s := range p.Shown {
		head := fmt.Sprintf("Row %d (%s): %s, %d trained on", s.Row, s.Split, human.Plural(s.Tokens, "token"), s.LossTokens)
		if s.CutOff {
			head += ", too long"
		}
		if s.Judged != "" {
			head += ", judged " + s.Judged
		}
		fmt.Fprintln(c.Out, c.Screen.Style.Bold(head))
		fmt.Fprintln(c.Out, marked(c, s.Pieces))
		if len(s.Rejected) > 0 {
			fmt.Fprintln(c.Out, c.Screen.Style.Bold("Rejected answer:"))
			fmt.Fprintln(c.Out, marked(c, s.Rejected))
		}
		fmt.Fprintln(c.Out)
	}
	f := app.Facts{C: c}
	f.Add("Format", p.Format)
	f.Add("Task", p.Task+" ("+p.TaskWhy+")")
	f.Add("Columns", strings.Join(slices.Compact(slices.DeleteFunc(append([]string{p.InputColumn, p.ContextColumn, p.LabelColumn}, p.ChatColumns...), func(s string) bool { return s == "" })), ", "))
	if p.SplitColumn != "" {
		f.Add("Split", fmt.Sprintf("as %q says", p.SplitColumn))
	}
	f.Add("Template", p.Template)
	if len(p.Labels) > 0 {
		f.Add("Labels", human.Count(int64(len(p.Labels))))
	}
	of := "of"
	if p.Samples > p.Rows { // long texts are divided
		of = "from"
	}
	f.Add("Samples", fmt.Sprintf("%s %s %s rows", human.Count(p.Samples), of, human.Count(p.Rows)))
	if p.Samples > 0 {
		about := ""
		if p.Estimated {
			about = "about "
		}
		each := "%s, %s on average, %s at most"
		if p.Task == "preference" {
			each = "%s, %s a row on average, %s at most with one answer"
		}
		f.Add("Tokens", about+fmt.Sprintf(each, human.Count(p.Tokens), human.Count(p.Tokens/p.Samples), human.Count(int64(p.MaxTokens))))
		f.Add("Trained on", about+fmt.Sprintf("%s tokens, %s", human.Count(p.LossTokens), human.Percent(float64(p.LossTokens)/float64(max(p.Tokens, 1)))))
	}
	limit := "no limit"
	if p.TokenLimit > 0 {
		limit = human.Count(int64(p.TokenLimit)) + " tokens"
	}
	cut := fmt.Sprintf("%s of %s rows (limit: %s)", human.Count(p.CutOff), human.Count(p.Rows), limit)
	if len(p.Longest) > 0 {
		cut += fmt.Sprintf("; row %d has %s", p.Longest[0].Row, human.Count(int64(p.Longest[0].Tokens)))
	}
	f.Add("Too long", cut)
	if p.NothingLearned > 0 {
		f.Add("No training tokens", fmt.Sprintf("%s rows", human.Count(p.NothingLearned)))
	}
	f.Print()
	printWarnings(c, p)
	for _, f := range p.Faults {
		c.Remark("A job would fail: ", f.Code+": "+f.Message)
		c.Remark("Hint: ", f.Hint)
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
func marked(c *app.Call, pieces []contract.PreviewPiece) string {
	var b strings.Builder
	for _, piece := range pieces {
		lines := strings.Split(shorten(piece.Text), "\n")
		for i, line := range lines {
			if line = cleanWithTabs(line); piece.Loss && line != "" && c.Screen.Style.On {
				line = c.Screen.Style.Good(line)
			}
			lines[i] = line
		}
		text := strings.Join(lines, "\n")
		if piece.Loss && !c.Screen.Style.On {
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
