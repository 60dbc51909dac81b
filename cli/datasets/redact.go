package datasets

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/assistant"
	"github.com/tunemesh/tunemesh/internal/human"
)

// defaultNamesModel has the MIT license, and found 93 % of the names in the news texts of CoNLL-2003.
const defaultNamesModel = "hf:dslim/bert-base-NER"

var nameKinds = []string{"person", "place", "organization"}

func datasetRedact(a *app.App) *cobra.Command {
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
		ValidArgsFunction: a.Complete(app.Datasets),
		RunE:              a.Offline(func(c *app.Call) error { return redact(c, model, output, kinds) }),
	}
	f := c.Flags()
	f.StringVar(&model, "model", model, "`MODEL` that finds names: hf:ORG/NAME or a folder")
	f.StringSliceVar(&kinds, "names", kinds, "`KINDS` of names to replace: "+strings.Join(nameKinds, ", "))
	f.StringVarP(&output, "output", "o", "", "`FILE` for the copy (default: NAME-redacted.EXT)")
	return c
}

func redact(c *app.Call, model, output string, kinds []string) error {
	for _, k := range kinds {
		if !slices.Contains(nameKinds, k) {
			return app.Usage(c.Cmd, "unknown kind %q in --names: want %s", app.Clip(k), strings.Join(nameKinds, ", "))
		}
	}
	name, data, output, err := original(c, output, "-redacted", true)
	if err != nil {
		return err
	}
	redacted, done, err := assistant.Redact(c.Ctx, name, data, func(texts []string) ([][]app.Name, error) {
		found, err := findNames(c, model, texts)
		for i := range found {
			found[i] = slices.DeleteFunc(found[i], func(n app.Name) bool { return !slices.Contains(kinds, n.Kind) })
		}
		return found, err
	})
	if err != nil {
		return dataFault(name, err)
	}
	err = writeCopy(output, redacted)
	return c.Result(done, err, func() { showRedaction(c, output, done) })
}

func showRedaction(c *app.Call, output string, done assistant.Redaction) {
	var counts, names []string
	for _, kind := range slices.Sorted(maps.Keys(done.Counts)) {
		counts = append(counts, fmt.Sprintf("%d %s", done.Counts[kind], strings.ReplaceAll(kind, "_", " ")))
	}
	c.Printf("Wrote %s. Replaced in %s: %s.\n", output, human.Plural(done.Rows, "row"), cmp.Or(strings.Join(counts, ", "), "nothing"))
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
		c.Println(format.Indent("Names: ", strings.Join(names, ", "), c.Screen.Width))
	}
}

func findNames(c *app.Call, model string, texts []string) ([][]app.Name, error) {
	r := app.NamesRequest{Model: app.ImportRequest{Source: model, Name: model}, Texts: texts}
	defer c.Follow(&r.Model)()
	return c.Names(c.Ctx, r)
}
