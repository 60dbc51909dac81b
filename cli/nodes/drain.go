package nodes

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/internal/wait"
)

const (
	drainPoll   = time.Second      // interval between checks of a draining node
	drainRemind = 30 * time.Second // interval at which an unchanged status is repeated
)

// drainOptions are the flags of node drain.
type drainOptions struct {
	undo, wait bool
	timeout    time.Duration
}

func nodeDrain(a *app.App) *cobra.Command {
	var o drainOptions
	c := &cobra.Command{
		Use:   "drain NODE",
		Short: "Stop placing attempts on a node, or undo this with --undo",
		Long: `Stop placing attempts on a node. Running attempts continue until they end. With --wait the command
returns when nothing runs on the node any more, so that you can shut down the machine. Ctrl-C stops
waiting, but the node keeps draining. The exit code is 1 if the --timeout expires first.
With --json: api.Node.`,
		Example: `  tunemesh node drain node_5f0c2b9a7e31
  tunemesh node drain ws-anna --wait --timeout 2h && ssh ws-anna sudo reboot
  tunemesh node drain node_5f0c2b9a7e31 --undo`,
		ValidArgsFunction: a.Complete(app.Nodes),
		RunE: a.Online(func(c *app.Call) error {
			switch {
			case o.undo && o.wait:
				return app.Usage(c.Cmd, "--undo cannot be combined with --wait")
			case o.timeout != 0 && !o.wait:
				return app.Usage(c.Cmd, "--timeout needs --wait")
			case o.timeout < 0:
				return app.Usage(c.Cmd, "invalid --timeout %s: want a duration such as 2h", o.timeout)
			}
			return runDrain(c, o)
		}, app.Nodes),
	}
	c.Flags().BoolVar(&o.undo, "undo", false, "place attempts on the node again")
	c.Flags().BoolVar(&o.wait, "wait", false, "wait until nothing runs on the node")
	c.Flags().DurationVar(&o.timeout, "timeout", 0, "stop waiting after this `duration` (default: no limit)")
	return c
}

func runDrain(c *app.Call, o drainOptions) error {
	n, err := c.Mesh.DrainNode(c.Ctx, c.Args[0], !o.undo)
	who := n.ID + " (" + format.Clean(n.Name) + ")"
	switch {
	case o.undo:
		return c.Say(n, err, "%s accepts attempts again.", who)
	case o.wait && err == nil:
		n, err = awaitIdle(c, n, who, o.timeout)
		return c.Say(n, err, "%s is drained: nothing runs on it.", who)
	}
	return c.Say(n, err, "%s is draining: %s still running.", who, human.Plural(n.Running, "attempt"))
}

// awaitIdle waits until nothing runs on a node. It tolerates a mesh that does not respond
// for a while, as during an election.
func awaitIdle(c *app.Call, n api.Node, who string, timeout time.Duration) (api.Node, error) {
	ctx := c.Ctx
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	shown, still, silent := "", 0, false
	for n.Running > 0 {
		line := fmt.Sprintf("%s is draining: %s still running", who, human.Plural(n.Running, "attempt"))
		switch {
		case silent:
			line = "the mesh does not respond; retrying"
		case n.Status != api.NodeAlive:
			line += "; the node is " + string(n.Status)
		}
		if line != shown || still >= int(drainRemind/drainPoll) {
			fmt.Fprintln(c.Err, line)
			shown, still = line, 0
		}
		if still++; wait.Sleep(ctx, drainPoll) != nil {
			return n, waitEnded(ctx, who, n)
		}
		next, err := c.Mesh.Node(ctx, n.ID)
		silent = err != nil && app.IsUnreachable(err)
		switch {
		case err == nil:
			n = next
		case ctx.Err() != nil:
			return n, waitEnded(ctx, who, n)
		case !silent:
			return n, err
		}
		if !n.Drain {
			return n, &app.Error{Code: app.ExitRefused, Title: who + " is no longer draining: another user cancelled it"}
		}
	}
	return n, nil
}

// waitEnded returns the error for a wait that ended early. The node keeps draining.
func waitEnded(ctx context.Context, who string, n api.Node) error {
	left := human.Plural(n.Running, "attempt")
	undo := "to stop draining, run `tunemesh node drain " + n.ID + " --undo`"
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return &app.Error{Code: app.ExitJobFailed,
			Title: fmt.Sprintf("timed out; %s is still running %s and keeps draining", who, left), Hint: undo, Cause: ctx.Err()}
	}
	return &app.Error{Code: app.ExitInterrupted,
		Title: fmt.Sprintf("interrupted; %s is still running %s and keeps draining", who, left), Hint: undo, Cause: ctx.Err()}
}
