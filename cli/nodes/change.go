package nodes

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/format"
)

// nodeVerb returns a command that changes one node.
func nodeVerb(a *app.App, use, short, long, done string,
	change func(*client.Client, context.Context, string) (api.Node, error)) *cobra.Command {
	return &cobra.Command{
		Use:               use + " NODE",
		Short:             short,
		Long:              long + "\nWith --json: api.Node.",
		Example:           "  tunemesh node " + use + " node_5f0c2b9a7e31",
		ValidArgsFunction: a.Complete(app.Nodes),
		RunE: a.Online(func(c *app.Call) error {
			n, err := c.Mesh.Node(c.Ctx, c.Args[0])
			if err != nil {
				return err
			}
			changed, err := change(c.Mesh, c.Ctx, n.ID)
			return c.Say(changed, err, "%s (%s) %s", n.ID, format.Clean(n.Name), done)
		}, app.Nodes),
	}
}

func nodeJoining(a *app.App) []*cobra.Command {
	cordon := func(drain bool) func(*client.Client, context.Context, string) (api.Node, error) {
		return func(mesh *client.Client, ctx context.Context, id string) (api.Node, error) {
			return mesh.DrainNode(ctx, id, drain)
		}
	}
	return []*cobra.Command{
		nodeVerb(a, "approve", "Approve a new node", "Allow a new or rejected node to run attempts.", "is approved.",
			(*client.Client).ApproveNode),
		nodeVerb(a, "reject", "Reject a node", "Place no attempts on a node until it is approved. Running attempts continue until they end.", "is rejected.",
			(*client.Client).RejectNode),
		nodeVerb(a, "cordon", "Stop placing attempts on a node",
			"Stop placing attempts on a node. Running attempts continue until they end.", "accepts no new attempts.",
			cordon(true)),
		nodeVerb(a, "uncordon", "Place attempts on a node again",
			"Place attempts on a cordoned or drained node again.", "accepts attempts again.",
			cordon(false)),
		nodeRemove(a),
	}
}

func nodeRemove(a *app.App) *cobra.Command {
	var force bool
	remove := nodeVerb(a, "remove", "Remove a node from the mesh",
		`Remove a node and its credential. To join again, the node needs a new token.

If something runs on the node, drain it first: tunemesh node drain ID --wait. If the node is gone
for good, use --force: its stages continue on other nodes at once, from their last checkpoints.`, "is removed.",
		func(mesh *client.Client, ctx context.Context, id string) (api.Node, error) {
			return api.Node{ID: id}, mesh.RemoveNode(ctx, id, force)
		})
	remove.Flags().BoolVar(&force, "force", false, "remove a node that is gone, and move its stages to other nodes now")
	return remove
}

func nodeLimit(a *app.App) *cobra.Command {
	var all bool
	c := &cobra.Command{
		Use:   "limit NODE WORKSPACE...",
		Short: "Let a node run only jobs of some workspaces",
		Long: `Let a node run only jobs of some workspaces. Running attempts of others continue
until they end. The members of other workspaces do not see the node any more. With
--all, the node runs all jobs again. This requires an admin of the mesh. With
--json: api.Node.`,
		Example: `  tunemesh node limit ws-anna vision
  tunemesh node limit ws-anna --all`,
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: a.Complete(app.Nodes),
		RunE: a.Online(func(c *app.Call) error {
			names := c.Args[1:]
			if all == (len(names) > 0) {
				return app.Usage(c.Cmd, "name one or more workspaces, or use --all")
			}
			n, err := c.Mesh.LimitNode(c.Ctx, c.Args[0], names)
			which := app.If(all, "jobs of all workspaces", "only jobs of "+strings.Join(n.Workspaces, ", "))
			return c.Say(n, err, "%s runs %s.", format.Clean(n.Name), which)
		}, app.Nodes),
	}
	c.Flags().BoolVar(&all, "all", false, "run jobs of all workspaces again")
	return c
}
