package controlplane

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/dispatch"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/wait"
)

// The gossip key is replaced in three steps, each a command in Raft: all members accept the new
// key, then all encrypt with it, then all forget the old one. Between two steps, the leader waits
// until the agents have heard of the last one in a heartbeat response.
const (
	// heartbeatsPerStep is how many heartbeats each node can send between two steps.
	heartbeatsPerStep = 3
	// keyPoll is how often a server checks whether the keys have changed.
	keyPoll = 500 * time.Millisecond
)

// gossipKeys returns the valid keys, the one to encrypt with first. They come from Raft, or from
// this server's credentials if Raft has none yet.
func (s *Server) gossipKeys() [][]byte {
	if s.opened.Load() {
		if keys := s.raft.Store().GossipKeys().All(); len(keys) > 0 {
			return keys
		}
	}
	return [][]byte{s.creds.gossip}
}

// followGossipKeys applies changed keys to this server's gossip and saves the first one for the
// next start.
func (s *Server) followGossipKeys(life context.Context) {
	have := [][]byte{s.creds.gossip}
	for wait.Sleep(life, keyPoll) == nil {
		want := s.gossipKeys()
		if slices.EqualFunc(have, want, slices.Equal[[]byte]) {
			continue
		}
		if err := s.gossip.SetKeys(want); err != nil {
			s.config.Log.Warn("cannot change the gossip keys", "error", err)
			continue
		}
		if err := writePrivate(s.creds.path("gossip.key"), hex.EncodeToString(want[0])); err != nil {
			s.config.Log.Warn("cannot save the gossip key; this server gets it again after a restart", "error", err)
		}
		have = want
		s.config.Log.Info("the gossip keys have changed", "keys", len(want), "digest", digestOfKey(want[0]))
	}
}

func digestOfKey(key []byte) string {
	if len(key) == 0 {
		return ""
	}
	return api.GossipKeysDigest([][]byte{key})
}

// GossipKey implements rest.Cluster.
func (c *cluster) GossipKey() api.GossipKeyStatus {
	k := c.s.raft.Store().GossipKeys()
	return api.GossipKeyStatus{Primary: digestOfKey(k.Primary), Coming: digestOfKey(k.Coming), Going: digestOfKey(k.Going)}
}

// RotateGossipKey implements rest.Cluster. It does the first step; the leader does the others.
func (c *cluster) RotateGossipKey(ctx context.Context) (api.GossipKeyStatus, error) {
	if now := c.GossipKey(); !now.AtRest() {
		return now, nil
	}
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails, by its documentation
	if _, err := c.s.raft.Apply(ctx, state.ChangeGossipKey{Step: state.AddKey, Key: key}); err != nil {
		return api.GossipKeyStatus{}, err
	}
	return c.GossipKey(), nil
}

// keyRotation continues a key replacement. A new leader starts the waiting time again.
type keyRotation struct {
	seen  [][]byte
	since time.Time
}

// next does the next step once every agent has had time to hear of the last one.
func (k *keyRotation) next(term context.Context, s *Server, now time.Time) error {
	keys := s.raft.Store().GossipKeys()
	if all := keys.All(); !slices.EqualFunc(k.seen, all, slices.Equal[[]byte]) {
		k.seen, k.since = all, now
	}
	if now.Sub(k.since) < heartbeatsPerStep*dispatch.Interval(len(s.raft.Store().Nodes())) {
		return nil
	}
	step := state.ChangeGossipKey{}
	switch {
	case len(keys.Coming) > 0:
		step = state.ChangeGossipKey{Step: state.UseKey, Key: keys.Coming}
	case len(keys.Going) > 0:
		step = state.ChangeGossipKey{Step: state.RemoveKey, Key: keys.Going}
	default:
		return nil
	}
	_, err := s.raft.Apply(term, step)
	return err
}
