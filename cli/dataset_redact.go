package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/assistant"
	"github.com/tunemesh/tunemesh/internal/human"
)

// defaultNamesModel has the MIT license, and found 93 % of the names in the news texts of CoNLL-2003.
const defaultNamesModel = "hf:dslim/bert-base-NER"

// Name is a name in a text.
type Name = assistant.Name

// NameFinder returns the names of persons, places and organizations in each text.
type NameFinder func(ctx context.Context, r NamesRequest) ([][]Name, error)

// NamesRequest holds the input of a NameFinder.
type NamesRequest struct {
	// Model says where the model is: a folder or hf:ORG/NAME. The phases of its Progress are "download"
	// and "read", in bytes.
	Model ImportRequest
	Texts []string
}

var nameKinds = []string{"person", "place", "organization"}

func (a *app) datasetRedact() *cobra.Command {
	model, output, kinds := defaultNamesModel, "", []string{"person"}
	c := &cobra.Command{
		Use:   "redact FILE|DATASET",
		Short: "Replace names and other personal data in a copy of a dataset",
		Long: `Write a copy of a file in which placeholders such as [PERSON] and [EMAIL] stand for personal
data. Rules find e-mail addresses, telephone, card and social security numbers. A language model
finds names. It runs on this machine, and nothing is sent anywhere. All columns are searched, but
the labels of a classification stay as they are.

The model makes mistakes, so the command lists the names that it has replaced. The default model
reads English. It is downloaded once, which takes 430 MB, and reads about 20 short texts a second on
two CPU cores. For other languages, choose a BERT model for token classification with --model.
With --json: the number of changed rows, and what was replaced.`,
		Example: `  tunemesh dataset redact tickets.csv
  tunemesh dataset redact chats.jsonl --names person,place,organization -o public.jsonl`,
		Args:              exactArgs("FILE"),
		ValidArgsFunction: a.complete(datasetIDs),
		RunE:              a.offline(func(c *call) error { return c.redact(model, output, kinds) }),
	}
	f := c.Flags()
	f.StringVar(&model, "model", model, "`MODEL` that finds names: hf:ORG/NAME or a folder")
	f.StringSliceVar(&kinds, "names", kinds, "`KINDS` of names to replace: "+strings.Join(nameKinds, ", "))
	f.StringVarP(&output, "output", "o", "", "`FILE` for the copy (default: NAME-redacted.EXT)")
	return c
}

func (c *call) redact(model, output string, kinds []string) error {
	for _, k := range kinds {
		if !slices.Contains(nameKinds, k) {
			return usage(c.cmd, "unknown kind %q in --names: want %s", clip(k), strings.Join(nameKinds, ", "))
		}
	}
	dir, err := os.MkdirTemp("", "tunemesh-redact-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	name, data, output, err := c.original(dir, output, "-redacted", true)
	if err != nil {
		return err
	}
	redacted, done, err := assistant.Redact(c.ctx, name, data, func(texts []string) ([][]Name, error) {
		found, err := c.findNames(model, texts)
		for i := range found {
			found[i] = slices.DeleteFunc(found[i], func(n Name) bool { return !slices.Contains(kinds, n.Kind) })
		}
		return found, err
	})
	var refused *contract.Error
	if errors.As(err, &refused) {
		return invalid(refused.Hint, "%s: %s", name, refused.Message)
	}
	if err != nil {
		return err
	}
	if err := writeCopy(output, redacted); err != nil {
		return err
	}
	if c.json {
		return c.printJSON(done)
	}
	c.showRedaction(output, done)
	return nil
}

func (c *call) showRedaction(output string, done assistant.Redaction) {
	var counts, names []string
	for _, kind := range slices.Sorted(maps.Keys(done.Counts)) {
		counts = append(counts, fmt.Sprintf("%d %s", done.Counts[kind], strings.ReplaceAll(kind, "_", " ")))
	}
	fmt.Fprintf(c.out, "Wrote %s. Replaced in %s: %s.\n", output, human.Plural(done.Rows, "row"), cmp.Or(strings.Join(counts, ", "), "nothing"))
	often := slices.SortedFunc(maps.Keys(done.Names), func(a, b string) int {
		return cmp.Or(done.Names[b]-done.Names[a], strings.Compare(a, b))
	})
	for _, name := range often[:min(len(often), 100)] {
		names = append(names, fmt.Sprintf("%s (%d)", format.Clean(name), done.Names[name]))
	}
	if more := len(often) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more, which --json lists", more))
	}
	if len(names) > 0 {
		fmt.Fprintln(c.out, format.Indent("Names: ", strings.Join(names, ", "), c.scr.Width))
	}
}

func (c *call) findNames(model string, texts []string) ([][]Name, error) {
	r := NamesRequest{Model: ImportRequest{Source: model, Name: model}, Texts: texts}
	defer c.follow(&r.Model)()
	return c.Names(c.ctx, r)
}
