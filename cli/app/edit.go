package app

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
)

// EditCommand returns a command that edits a name, label or note. document is what --json prints.
func (a *App) EditCommand(c *cobra.Command, k Kind, document string, edit func(*Call, api.Edit) (any, error)) *cobra.Command {
	var name, notes string
	var labels []string
	c.Long = c.Short + ".\nWith --json: " + document + "."
	c.ValidArgsFunction = a.Complete(k)
	c.RunE = a.Online(func(c *Call) error {
		e := api.Edit{Name: Given(c, "name", name), Notes: Given(c, "notes", notes)}
		for _, l := range labels {
			key, value, set := strings.Cut(l, "=")
			if key == "" {
				return Usage(c.Cmd, "invalid --label %q: write KEY=VALUE, or KEY to remove it", Clip(l))
			}
			if e.Labels == nil {
				e.Labels = map[string]*string{}
			}
			if e.Labels[key] = nil; set {
				e.Labels[key] = &value
			}
		}
		if e.Name == nil && e.Notes == nil && e.Labels == nil {
			return Usage(c.Cmd, "nothing to change: see the flags")
		}
		out, err := edit(c, e)
		return c.Say(out, err, "Changed %s.", Clip(c.Args[0]))
	}, k.ToDelete()) // the whole name, because nothing asks before it changes
	c.Flags().StringVar(&notes, "notes", "", "`text` for people")
	if k.what != Models.what {
		c.Flags().StringVar(&name, "name", "", "new `name`")
	}
	if k.what == Jobs.what {
		c.Flags().StringArrayVar(&labels, "label", nil, "set a label, `KEY=VALUE`, or remove it, KEY; can be repeated")
	}
	return c
}
