package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/internal/wait"
)

// Command returns `tunemesh cluster`.
func Command(a *app.App) *cobra.Command {
	group := &cobra.Command{
		Use:   "cluster",
		Short: "Manage the servers of the control plane",
		Long: `The control plane runs on one server, or on several that replicate their state with Raft. A cluster
of three servers survives the loss of one, a cluster of five the loss of two.

To add a server, create a token for it: tunemesh token create --role server. The new server starts
as a follower and can vote once it has caught up.`,
		Example: `  tunemesh cluster peers
  tunemesh cluster transfer-leader s2`,
	}
	group.AddCommand(clusterPeers(a), clusterGossip(a), clusterRemove(a), clusterTransfer(a),
		clusterLeave(a), clusterSettings(a), clusterOpenID(a), clusterRotateGossipKey(a))
	group.AddCommand(clusterRecover(a))
	return group
}

func clusterPeers(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "peers", Aliases: []string{"list", "ls"},
		Short: "List the servers",
		Long:  "List the servers and their state, as the leader sees them.\nWith --json: an array of api.Peer.",
		Example: `  tunemesh cluster peers
  tunemesh cluster peers --json | jq -r '.[] | select(.leader) | .name'`,
		RunE: a.Online(func(c *app.Call) error {
			list, err := c.Mesh.Peers(c.Ctx)
			return app.Listing[api.Peer]{
				Columns: []table.Column{{Title: "NAME", Shrink: 8}, {Title: "ID"}, {Title: "ROLE"}, {Title: "VOTER"},
					{Title: "REACHABLE"}, {Title: "LAG", Right: true}, {Title: "URL", Shrink: 16}, {Title: "VERSION", Shrink: 6}},
				Row: func(p api.Peer) []string {
					role, votes := app.If(p.Leader, "leader", "follower"), app.If(p.Suffrage == api.Voter, "yes", "not yet")
					if p.Replica {
						role, votes = "replica", "never"
					}
					reachable, lag := app.If(p.Reachable, "yes", "no"), app.If(p.Reachable, fmt.Sprint(p.Lag), "-")
					return []string{p.Name, p.ID, role, votes, reachable, lag, p.URL, p.Version}
				},
			}.Print(c, list, err)
		}),
	}
}

func clusterGossip(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "gossip",
		Short: "Show the members that a server knows through gossip",
		Long: `Show the servers and agents that one server knows through gossip. It works without a leader, but is
only a hint: a node that it cannot reach, for example behind NAT, works like any other.
With --json: api.Gossip.`,
		Example: `  tunemesh cluster gossip
  tunemesh cluster gossip --server https://10.0.0.7:7700 --json | jq -r '.members[].name'`,
		RunE: a.Online(func(c *app.Call) error {
			g, err := c.Mesh.Gossip(c.Ctx)
			return c.Result(g, err, func() {
				t := table.Table{Columns: []table.Column{{Title: "NAME", Shrink: 8},
					{Title: "ID"}, {Title: "ROLE"}, {Title: "GOSSIP"}, {Title: "GPUS"}}}
				for _, k := range g.Members {
					gpus := "-"
					if k.GPUs != nil {
						gpus = fmt.Sprint(*k.GPUs)
					}
					t.Row(k.Name, k.ID, k.Role, k.Address, gpus)
				}
				c.Table(&t)
				fmt.Fprintf(c.Err, "As seen by %s.\n", format.Clean(g.Name))
			})
		}),
	}
}

// servers completes both the names and the ids of servers.
var servers = app.KindIn("server", nil, func(c *app.Call) (out []app.Named, err error) {
	list, err := c.Mesh.Peers(c.Ctx)
	for _, p := range list {
		out = append(out, app.Named{ID: p.Name, Label: p.ID}, app.Named{ID: p.ID, Label: p.Name})
	}
	return out, err
}, func(_ *app.Call, n app.Named) app.Named { return n })

func clusterRemove(a *app.App) *cobra.Command {
	var force bool
	c := &cobra.Command{
		Use: "remove SERVER", Aliases: []string{"rm"},
		Short: "Remove a server that is gone for good",
		Long: `Remove a server that will not come back, by its name or id. To remove a running server, use
"tunemesh cluster leave". A server that only lost its disk does not need to be removed: start it
again.

The command fails if the remaining reachable servers do not form a quorum.
With --json: the remaining servers, an array of api.Peer.`,
		Example: `  tunemesh cluster remove s3
  tunemesh cluster remove s-5f0c2b9a7e31 --force`,
		ValidArgsFunction: a.Complete(servers),
		RunE: a.Online(func(c *app.Call) error {
			list, err := c.Mesh.RemovePeer(c.Ctx, c.Args[0], force)
			return c.Say(list, err, "Removed %s. The cluster has %s left.", app.Clip(c.Args[0]), human.Plural(len(list), "server"))
		}),
	}
	c.Flags().BoolVar(&force, "force", false, "remove the server even if the remaining ones do not form a quorum")
	return c
}

func clusterTransfer(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "transfer-leader [SERVER]", Aliases: []string{"transfer"},
		Short: "Transfer leadership to another server",
		Long: `Transfer leadership to SERVER, given by name or id, or to the most up-to-date follower. Writes pause
for a moment; nothing is lost.
With --json: the servers afterwards, an array of api.Peer.`,
		Example: `  tunemesh cluster transfer-leader
  tunemesh cluster transfer-leader s2`,
		ValidArgsFunction: a.Complete(servers),
		RunE: a.Online(func(c *app.Call) error {
			to := c.Arg(0)
			before, err := c.Mesh.Peers(c.Ctx)
			if err != nil {
				return err
			}
			if err := c.Mesh.TransferLeadership(c.Ctx, to); err != nil {
				return err
			}
			list, err := newLeader(c, leaderOf(before), to)
			return c.Result(list, err, func() {
				for _, p := range list {
					if p.Leader {
						c.Printf("%s (%s) is the leader.\n", format.Clean(p.Name), p.ID)
					}
				}
			})
		}),
	}
}

func leaderOf(list []api.Peer) string {
	for _, p := range list {
		if p.Leader {
			return p.ID
		}
	}
	return ""
}

// newLeader waits until the leader is the server to, or any server other than before.
func newLeader(c *app.Call, before, to string) ([]api.Peer, error) {
	ctx, cancel := context.WithTimeout(c.Ctx, 15*time.Second)
	defer cancel()
	for {
		list, err := c.Mesh.Peers(ctx)
		for _, p := range list {
			if p.Leader && (p.ID != before || to != "" && (p.ID == to || p.Name == to)) {
				return list, nil
			}
		}
		if wait.Sleep(ctx, 200*time.Millisecond) != nil {
			return nil, cmp.Or(c.Ctx.Err(), errors.Join(errors.New("no new leader after 15 s: see `tunemesh cluster peers`"), err))
		}
	}
}

func clusterLeave(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "leave",
		Short: "Make a server leave the cluster and shut down",
		Long: `Make the server at --server leave the cluster and shut down. A leader hands over leadership first.
The server sets its cluster data aside; to join again it needs a token or the cluster secret.
With --json: {"left": true}.`,
		Example: `  tunemesh cluster leave --server https://10.0.0.7:7700`,
		RunE: a.Online(func(c *app.Call) error {
			if len(c.Login.Servers()) > 1 {
				return app.Invalid("name the one that should leave: --server https://HOST:7700", "you are logged in to several servers")
			}
			err := c.Mesh.LeaveCluster(c.Ctx)
			return c.Say(map[string]bool{"left": true}, err, "The server has left the cluster and is shutting down.")
		}),
	}
}
