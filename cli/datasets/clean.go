package datasets

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/disk"
	"github.com/tunemesh/tunemesh/internal/assistant"
	"github.com/tunemesh/tunemesh/internal/human"
)

func datasetClean(a *app.App) *cobra.Command {
	suggest, accept, output := false, "", ""
	c := &cobra.Command{
		Use:   "clean FILE|DATASET --suggest",
		Short: "Propose a cleaned copy of a dataset, row by row",
		Long: `Find rows that would harm a training run: texts that are nearly the same, labels with
which a classifier disagrees that was trained on the other rows, and texts that are
unlike all others.

The command asks about each row. Answer y to accept the change, n to keep the row, a
to accept all of its kind, s to skip them, or q to end. It then writes a copy; the
file itself is not changed. Without a terminal, --accept names the rows. --accept
all accepts everything. With --json: an array of proposals. Nothing is written.`,
		Example: `  tunemesh dataset clean tickets.csv --suggest
  tunemesh dataset clean tickets.csv --suggest --accept 12,80,81 -o better.csv`,
		ValidArgsFunction: a.Complete(app.Datasets),
		RunE: a.Offline(func(c *app.Call) error {
			if !suggest {
				return app.Usage(c.Cmd, "missing --suggest: the command proposes changes and makes none by itself")
			}
			return runClean(c, accept, output)
		}),
	}
	f := c.Flags()
	f.BoolVar(&suggest, "suggest", false, "propose changes")
	f.StringVar(&accept, "accept", "", "`ROWS` to accept without questions: numbers separated by commas, or all")
	f.StringVarP(&output, "output", "o", "", "`FILE` for the cleaned copy (default: NAME-clean.EXT)")
	return c
}

func runClean(c *app.Call, accept, output string) error {
	name, data, output, err := original(c, output, "-clean", !c.JSON)
	if err != nil {
		return err
	}
	p, list, err := assistant.Clean(c.Ctx, name, data, contract.Config{})
	if err != nil {
		return dataFault(name, err)
	}
	if c.JSON {
		return c.PrintJSON(list)
	}
	if len(list) == 0 {
		c.Println("No row stands out: there is nothing to clean.")
		return nil
	}
	var accepted []assistant.Proposal
	if accept != "" {
		accepted, err = chosen(c, list, accept)
	} else {
		accepted, err = askEach(c, list)
	}
	if err != nil {
		return err
	}
	if len(accepted) == 0 {
		fmt.Fprintln(c.Err, "Nothing was accepted, so no file was written.")
		return nil
	}
	clean, err := assistant.Rewrite(p, name, data, accepted)
	if err != nil {
		return dataFault(name, err)
	}
	if err := writeCopy(output, clean); err != nil {
		return err
	}
	c.Printf("Wrote %s with %s.\n", output, human.Plural(len(accepted), "change"))
	return nil
}

// original reads the data of a command that writes a changed copy, and returns the name of the copy. If
// output is empty, that is the name of the data with a suffix. If the command writes the copy, it must not
// exist yet.
func original(c *app.Call, output, suffix string, writes bool) (name string, data []byte, copied string, err error) {
	r, err := locate(c, c.Args[0], "")
	if err != nil {
		return "", nil, "", err
	}
	if output == "" {
		ext := filepath.Ext(r.Name)
		output = strings.TrimSuffix(r.Name, ext) + suffix + ext
		if c.Args[0] != "-" && disk.Exists(c.Args[0]) {
			output = filepath.Join(filepath.Dir(c.Args[0]), output)
		}
	}
	if _, err := os.Lstat(output); err == nil && writes { // before the work, which would be lost
		return "", nil, "", app.Invalid("choose another name with -o", "%s exists already", output)
	}
	if data, err = os.ReadFile(r.File); err != nil {
		return "", nil, "", disk.FileFault(r.File, err)
	}
	return r.Name, data, output, nil
}

func writeCopy(output string, data []byte) error {
	f, err := os.OpenFile(output, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if os.IsExist(err) {
		return app.Invalid("choose another name with -o", "%s exists already", output)
	}
	if err != nil {
		return disk.FileFault(output, err)
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Close()); err != nil {
		return disk.FileFault(output, err)
	}
	return nil
}

// chosen returns the proposals for the rows in --accept.
func chosen(c *app.Call, list []assistant.Proposal, accept string) ([]assistant.Proposal, error) {
	if accept == "all" {
		return list, nil
	}
	var out []assistant.Proposal
	for word := range strings.SplitSeq(accept, ",") {
		row, err := strconv.ParseInt(strings.TrimSpace(word), 10, 64)
		if err != nil {
			return nil, app.Usage(c.Cmd, "invalid --accept %q: want row numbers separated by commas, or all", app.Clip(accept))
		}
		i := slices.IndexFunc(list, func(p assistant.Proposal) bool { return p.Row == row })
		if i < 0 {
			return nil, app.Invalid("list the proposals with --json", "there is no proposal for row %d", row)
		}
		out = append(out, list[i])
	}
	return out, nil
}

// askEach shows each proposal and asks whether to accept it. At the end of the input, the rest is kept
// as it is.
func askEach(c *app.Call, list []assistant.Proposal) (accepted []assistant.Proposal, err error) {
	in := bufio.NewScanner(c.Cmd.InOrStdin())
	all := map[string]bool{} // by rule: whether to accept the rest
	c.Printf("%s. For each: y accept, n keep the row, a accept all of this kind, s skip this kind, q end.\n", human.Plural(len(list), "proposal"))
	for i, p := range list {
		if take, decided := all[p.Rule]; decided {
			if take {
				accepted = append(accepted, p)
			}
			continue
		}
		c.Heading(fmt.Sprintf("%d of %d: row %d", i+1, len(list), p.Row))
		c.Paragraph("  ", p.Text)
		if p.Label != "" {
			c.Paragraph("  label: ", p.Label)
		}
		c.Paragraph("  ", "The row "+p.Reason+".")
		question := "Remove it?"
		if p.Better != "" {
			question = fmt.Sprintf("Change the label to %q?", p.Better)
		}
		for asked := false; !asked; {
			c.Printf("  %s [y/n/a/s/q] ", question)
			if !in.Scan() {
				c.Println()
				return accepted, in.Err()
			}
			asked = true
			switch strings.ToLower(strings.TrimSpace(in.Text())) {
			case "y", "yes":
				accepted = append(accepted, p)
			case "a", "all":
				accepted, all[p.Rule] = append(accepted, p), true
			case "s", "skip":
				all[p.Rule] = false
			case "q", "quit":
				return accepted, nil
			case "n", "no", "":
			default:
				asked = false
			}
		}
	}
	return accepted, nil
}

// dataFault makes a usage error of one that is about the data with this name.
func dataFault(name string, err error) error {
	if refused, ok := errors.AsType[*contract.Error](err); ok {
		return app.Invalid(refused.Hint, "%s: %s", name, refused.Message)
	}
	return err
}
