package datasets

import (
	"cmp"
	"errors"
	"fmt"
	"os"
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
		RunE: a.Offline(func(c *app.Call) error { return runPreview(c, s, name, samples) }),
	}
	f := c.Flags()
	s.Define(a, c, "model", "task", "text-column", "label-column", "config", "set")
	f.Lookup("model").Usage = "base model: a `folder` or a name"
	f.StringVar(&name, "name", "", "`name` of the data, with an extension that matches the format (default: the file's name)")
	f.IntVar(&samples, "samples", samples, "number of rows to show, at most 1,000")
	return c
}

func runPreview(c *app.Call, s jobconfig.Flags, name string, samples int) error {
	if samples < 0 || samples > 1000 {
		return app.Usage(c.Cmd, "invalid --samples %d: want 0 to 1,000", samples)
	}
	if c.Args[0] == "-" && s.ConfigFile == "-" {
		return app.Usage(c.Cmd, "only one of FILE and --config can be standard input")
	}
	folder := ""
	if st, err := os.Stat(s.Model); err == nil && st.IsDir() {
		folder, s.Model = s.Model, ""
	}
	config, err := jobconfig.Config(c, s)
	if err != nil {
		return err
	}
	r, err := locate(c, c.Args[0], name)
	if err != nil {
		return err
	}
	downloaded, err := previewModel(c, s.Model)
	if err != nil {
		return err
	}
	r.Config, r.Samples, r.ModelDir = config, samples, cmp.Or(folder, downloaded)
	p, err := c.Preview(c.Ctx, r)
	if _, known := errors.AsType[*app.Error](err); err != nil && !known {
		err = app.Invalid("", "%s", err)
	}
	err = c.Result(p, cmp.Or(c.Ctx.Err(), err), func() { showPreview(c, p) })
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
		c.Println(c.Screen.Style.Bold(head))
		c.Println(marked(c, s.Pieces))
		if len(s.Rejected) > 0 {
			c.Println(c.Screen.Style.Bold("Rejected answer:"))
			c.Println(marked(c, s.Rejected))
		}
		c.Println()
	}
	f := c.Facts()
	f.Add("Format", p.Format)
	f.Add("Task", p.Task+" ("+p.TaskWhy+")")
	f.Add("Columns",
		strings.Join(slices.Compact(slices.DeleteFunc(append([]string{p.InputColumn, p.ContextColumn, p.LabelColumn}, p.ChatColumns...),
			func(s string) bool { return s == "" })), ", "))
	f.AddIf(p.SplitColumn != "", "Split", fmt.Sprintf("as %q says", p.SplitColumn))
	f.Add("Template", p.Template)
	f.AddIf(len(p.Labels) > 0, "Labels", human.Count(len(p.Labels)))
	of := "of"
	if p.Samples > p.Rows { // long texts are divided
		of = "from"
	}
	f.Add("Samples", fmt.Sprintf("%s %s %s rows", human.Count(p.Samples), of, human.Count(p.Rows)))
	if p.Samples > 0 {
		about := app.If(p.Estimated, "about ", "")
		each := app.If(p.Task == "preference", "%s, %s a row on average, %s at most with one answer", "%s, %s on average, %s at most")
		f.Add("Tokens", about+fmt.Sprintf(each, human.Count(p.Tokens), human.Count(p.Tokens/p.Samples), human.Count(p.MaxTokens)))
		f.Add("Trained on",
			about+fmt.Sprintf("%s tokens, %s", human.Count(p.LossTokens), human.Percent(float64(p.LossTokens)/float64(max(p.Tokens, 1)))))
	}
	limit := "no limit"
	if p.TokenLimit > 0 {
		limit = human.Count(p.TokenLimit) + " tokens"
	}
	cut := fmt.Sprintf("%s of %s rows (limit: %s)", human.Count(p.CutOff), human.Count(p.Rows), limit)
	if len(p.Longest) > 0 {
		cut += fmt.Sprintf("; row %d has %s", p.Longest[0].Row, human.Count(p.Longest[0].Tokens))
	}
	f.Add("Too long", cut)
	f.AddIf(p.NothingLearned > 0, "No training tokens", fmt.Sprintf("%s rows", human.Count(p.NothingLearned)))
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
	return fmt.Sprintf("%s\n(%s more characters)\n%s", string(r[:longestPiece/2]), human.Count(end-longestPiece/2), string(r[end:]))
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
