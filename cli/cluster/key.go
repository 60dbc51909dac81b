package cluster

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/internal/wait"
)

// keyPoll is how often the progress of a key rotation is checked.
const keyPoll = time.Second

func clusterRotateGossipKey(a *app.App) *cobra.Command {
	var waits bool
	c := &cobra.Command{
		Use:   "rotate-gossip-key",
		Short: "Rotate the key that encrypts gossip",
		Long: `Rotate the key that encrypts gossip while the mesh runs. First all members learn to accept the new
key, then they encrypt with it, then they forget the old key. Each step takes three heartbeats. An
agent that was offline receives the new key when it returns. Afterwards the old key is useless, even
the first one, which is derived from the cluster secret.
With --json: api.GossipKeyStatus.`,
		Example: `  tunemesh cluster rotate-gossip-key
  tunemesh cluster rotate-gossip-key --wait`,
		RunE: a.Online(func(c *app.Call) error {
			s, err := c.Mesh.RotateGossipKey(c.Ctx)
			if err == nil && waits {
				s, err = awaitKey(c, s)
			}
			return c.Say(s, err, "%s", keyText(s))
		}),
	}
	c.Flags().BoolVar(&waits, "wait", false, "wait until all members have forgotten the old key")
	return c
}

// awaitKey waits until the key rotation is finished. It tolerates a mesh that does not
// respond for a while, as during an election.
func awaitKey(c *app.Call, s api.GossipKeyStatus) (api.GossipKeyStatus, error) {
	said := ""
	for !s.AtRest() {
		if text := keyText(s); text != said {
			fmt.Fprintln(c.Err, text)
			said = text
		}
		if wait.Sleep(c.Ctx, keyPoll) != nil {
			return s, &app.Error{Code: app.ExitInterrupted, Title: "interrupted; the key rotation continues", Cause: c.Ctx.Err()}
		}
		next, err := c.Mesh.GossipKey(c.Ctx)
		switch {
		case err == nil:
			s = next
		case !app.IsUnreachable(err) && c.Ctx.Err() == nil:
			return s, err
		}
	}
	return s, nil
}

func keyText(s api.GossipKeyStatus) string {
	switch {
	case s.Coming != "":
		return fmt.Sprintf("The members learn to accept the new key %s. They still encrypt with %s.", s.Coming, s.Primary)
	case s.Going != "":
		return fmt.Sprintf("The members encrypt with the new key %s. They still accept %s.", s.Primary, s.Going)
	}
	return fmt.Sprintf("Gossip uses only the key %s.", s.Primary)
}
