package cluster

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/human"
)

// EventsCommand returns `tunemesh events`.
func EventsCommand(a *app.App) *cobra.Command {
	var topics []string
	var q client.ChangeQuery
	c := &cobra.Command{
		Use:   "events",
		Short: "Follow the changes of jobs, nodes, datasets and models",
		Long: `Print a line for each change of a job, node, dataset or model, until you press Ctrl-C. For the
log of one job, use "tunemesh job logs".
With --json: an api.Change per line, first the current state of everything. Each "synced" line has
a cursor; pass it to --after to get what changed since.`,
		Example: `  tunemesh events
  tunemesh events --topics jobs,metrics --json | jq -c 'select(.topic == "metrics")'`,
		RunE: a.Online(func(c *app.Call) error {
			for _, t := range topics {
				if !slices.Contains(api.Topics, api.Topic(t)) {
					return app.Usage(c.Cmd, "unknown --topics %q: choose from jobs, nodes, datasets, models, metrics", app.Clip(t))
				}
				q.Topics = append(q.Topics, api.Topic(t))
			}
			if c.JSON {
				out := json.NewEncoder(c.Out)
				return c.Mesh.Changes(c.Ctx, q, func(change api.Change) error { return out.Encode(change) })
			}
			fmt.Fprintln(c.Err, "Waiting for changes. Press Ctrl-C to stop.")
			p := changePrinter{c: c, last: map[string]string{}}
			err := c.Mesh.Changes(c.Ctx, q, p.print)
			if c.Ctx.Err() != nil {
				return nil // Ctrl-C is the way to end it
			}
			return err
		}),
	}
	c.Flags().StringSliceVar(&topics, "topics", nil, "only these `topics`: jobs, nodes, datasets, models, metrics (default all but metrics)")
	c.Flags().StringVar(&q.After, "after", "", "continue after this `cursor`")
	return c
}

// changePrinter prints what people can see of a change. It leaves out the state at the beginning.
type changePrinter struct {
	c     *app.Call
	last  map[string]string // the last text about each object
	ready bool
}

func (p *changePrinter) print(change api.Change) error {
	what, text := "", ""
	switch {
	case change.Type == api.ChangeSynced:
		p.ready = true
		return nil
	case change.Type == api.ChangeReset:
		p.ready = false
		return nil
	case change.Type == api.ChangeDeleted:
		what, text = cmp.Or(strings.SplitN(p.last[change.ID], "\n", 2)[0], change.ID), "deleted"
	case change.Job != nil:
		what, text = cmp.Or(change.Job.Name, change.Job.ID), jobStatus(*change.Job)
	case change.Node != nil:
		what, text = change.Node.Name, app.NodeStatus(*change.Node)
	case change.Dataset != nil:
		what, text = change.Dataset.Name, "uploaded, "+human.Bytes(change.Dataset.Size)
	case change.Model != nil:
		what, text = change.Model.Name, "added"
	case len(change.Events) > 0:
		e := change.Events[len(change.Events)-1]
		what, text = change.ID, format.Clean(strings.TrimSpace(e.Stage+" "+progressText(e)))
	}
	now := what + "\n" + text
	if p.last[change.ID] == now {
		return nil
	}
	if p.last[change.ID] = now; !p.ready {
		return nil
	}
	kind := strings.TrimSuffix(string(change.Topic), "s")
	_, err := fmt.Fprintf(p.c.Out, "%s  %s  %s: %s\n",
		p.c.Screen.Style.Faint(p.c.Now().Format("15:04:05")), format.Fit(kind, 7), format.Clean(what), format.Clean(text))
	return err
}

// jobStatus describes the state of a job in one line.
func jobStatus(j api.JobSummary) string {
	if j.State.Terminal() {
		text := string(j.State)
		if j.Reason != "" {
			text += ": " + j.Reason
		} else if j.Result != nil && j.Result.Text != "" {
			text += ", " + j.Result.Title + " " + j.Result.Text
		}
		return text
	}
	for _, s := range j.Stages {
		switch {
		case s.State == api.StageRunning:
			return s.Name + " runs on " + cmp.Or(s.NodeName, s.NodeID)
		case s.State == api.StageReady && s.WaitReason != "":
			return s.Name + " waits: " + s.WaitReason
		case s.State == api.StageReady:
			return s.Name + " waits for a node"
		}
	}
	return string(j.State)
}

func progressText(e api.Event) string {
	var parts []string
	if e.Step != nil {
		parts = append(parts, fmt.Sprintf("step %d", *e.Step))
	}
	if e.Loss != nil {
		parts = append(parts, "loss "+human.Measure(*e.Loss))
	}
	if e.EvalLoss != nil {
		parts = append(parts, "validation loss "+human.Measure(*e.EvalLoss))
	}
	if len(parts) == 0 && e.Progress != nil {
		parts = append(parts, fmt.Sprintf("%d of %d %s", e.Progress.Done, e.Progress.Total, e.Progress.Unit))
	}
	return strings.Join(parts, ", ")
}
