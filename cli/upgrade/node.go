package upgrade

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/internal/wait"
	"github.com/tunemesh/tunemesh/nodeagent"
)

// ownNode is the node that this machine is. It uses the agent's credential, with which a node can
// drain only itself.
type ownNode struct {
	id      string
	mesh    *client.Client
	out     io.Writer
	drained bool // by us
}

// openOwnNode returns nil if the agent with this data folder never joined a mesh.
func openOwnNode(dir, version string, out io.Writer) (*ownNode, error) {
	member, err := nodeagent.LoadMembership(dir)
	if err != nil || member.Credential == "" {
		return nil, err
	}
	identity, err := nodeagent.LoadIdentity(dir)
	if err != nil {
		return nil, err
	}
	mesh := client.New(client.Config{Servers: member.Servers, Token: member.Credential, UserAgent: "tunemesh-upgrade/" + version})
	return &ownNode{id: identity.NodeID, mesh: mesh, out: out}, nil
}

func (n *ownNode) get(ctx context.Context) (api.Node, error) {
	return n.mesh.DrainOwnNode(ctx, n.id, nil)
}

// drain keeps new attempts away and waits until the running ones have ended. A node that somebody else
// has drained stays drained afterwards, unless that was an earlier upgrade.
func (n *ownNode) drain(ctx context.Context, limit time.Duration) error {
	node, err := n.get(ctx)
	if err != nil {
		return err
	}
	if !node.Drain {
		if node, err = n.mesh.DrainOwnNode(ctx, n.id, new(true)); err != nil {
			return err
		}
	}
	n.drained = node.OwnDrain
	waiting, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for shown := 0; node.Running > 0; {
		if node.Running != shown {
			shown = node.Running
			fmt.Fprintf(n.out, "Wait until %s has finished %s\n", node.Name, human.Plural(shown, "attempt"))
		}
		if wait.Sleep(waiting, time.Second) != nil {
			n.undrain()
			if errors.Is(ctx.Err(), context.Canceled) {
				return ctx.Err()
			}
			return app.Refused("wait longer with --timeout", "after %s, attempts still run on this node: nothing was changed", limit)
		}
		if next, err := n.get(waiting); err == nil { // otherwise no server responds for a moment
			node = next
		}
	}
	return nil
}

// undrain puts the node back to work if drain took it out.
func (n *ownNode) undrain() {
	if !n.drained {
		return
	}
	n.drained = false
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if _, err := n.mesh.DrainOwnNode(ctx, n.id, new(false)); err != nil {
		fmt.Fprintf(n.out, "The node still gets no attempts: %v\nRun: tunemesh node drain --undo %s\n", err, n.id)
	}
}

// joinTime is how long a restarted agent may take to register.
const joinTime = time.Minute

// awaitVersion waits until the agent has registered with its new version.
func (n *ownNode) awaitVersion(ctx context.Context, version string) error {
	ctx, cancel := context.WithTimeout(ctx, joinTime)
	defer cancel()
	for {
		node, err := n.get(ctx)
		if err == nil && node.Version == version && node.Status == api.NodeAlive {
			return nil
		}
		if wait.Sleep(ctx, time.Second) != nil {
			return fmt.Errorf("the agent did not connect to the mesh within %s", joinTime)
		}
	}
}
