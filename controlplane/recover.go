package controlplane

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/consensus"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/controlplane/trust"
)

// LostServer is a member of a cluster that lost its quorum, according to the data folder of a
// remaining server.
type LostServer struct {
	api.Server
	Voter bool
}

// Recovery is the result of Recover.
type Recovery struct {
	// Self is the server that the data folder belongs to.
	Self   LostServer
	Others []LostServer // the other members
	// Last and Term are the index and term of the newest log entry in the folder.
	Last, Term uint64
	Jobs       int // not ended
	Datasets   int
	Attempts   int // possibly still running on agents
	// Backup is the copy of the old Raft folder, and Index the index at which the cluster
	// continues. Both are empty if nothing was changed.
	Backup string
	Index  uint64
}

// Recover makes the server that owns a data folder the only voter of its cluster and keeps its
// state. It is for clusters whose quorum is lost for good. The server must be stopped, and Recover
// refuses if any other member responds. It copies the Raft folder first. If do is false, it only
// reports what it finds.
func Recover(ctx context.Context, dir string, do bool, now time.Time) (out Recovery, err error) {
	id, err := readPrivate(filepath.Join(dir, "server.id"))
	if errors.Is(err, fs.ErrNotExist) {
		return out, fmt.Errorf("controlplane: %s is not the data folder of a server: it has no file server.id", dir)
	} else if err != nil {
		return out, err
	}
	raft := filepath.Join(dir, "raft")
	offline, err := consensus.OpenOffline(raft, id, slog.New(slog.DiscardHandler))
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(err, offline.Close()) }()
	out, err = describe(offline)
	if err != nil {
		return out, err
	}
	calls, err := asPeer(dir)
	if err != nil {
		return out, err
	}
	defer calls.close()
	running := make([]bool, len(out.Others))
	var probing sync.WaitGroup
	for i, o := range out.Others {
		if o.URL != "" {
			probing.Go(func() { _, running[i] = calls.probe(ctx, out.Self.Server, o.URL, o.ID) })
		}
	}
	probing.Wait()
	if i := slices.Index(running, true); i >= 0 {
		return out, conflict("check `tunemesh cluster peers`; if that server is unusable, stop it for good first",
			"server %s still responds at %s: recover only if all other servers are gone", out.Others[i].Name, out.Others[i].URL)
	}
	if !do {
		return out, nil
	}
	out.Backup = raft + ".before-recover-" + now.UTC().Format("20060102T150405Z")
	if err := copyFolder(raft, out.Backup); err != nil {
		return out, fmt.Errorf("controlplane: back up the Raft folder: %w", err)
	}
	if err := offline.Recover(); err != nil {
		return out, err
	}
	out.Index = offline.Last
	return out, nil
}

// describe summarizes the Raft folder.
func describe(offline *consensus.OfflineNode) (Recovery, error) {
	out := Recovery{Last: offline.Last, Term: offline.Term, Datasets: len(offline.State.Datasets())}
	self, ok := offline.Self()
	if !ok {
		return out, conflict("recover from the data folder of a current member", "server %s was removed from its cluster", offline.ID)
	}
	for _, m := range offline.Members {
		l := LostServer{Server: member(offline.State, m), Voter: m.Voter}
		if m.ID == offline.ID {
			out.Self = l
			continue
		}
		out.Others = append(out.Others, l)
	}
	if self.Voter && len(out.Others) == 0 {
		return out, conflict("start it as usual", "server %s is the only server of its cluster, so there is nothing to recover", offline.ID)
	}
	for _, n := range offline.State.Nodes() {
		out.Attempts += len(offline.State.AttemptsOnNode(n.ID))
	}
	jobs, err := offline.State.Jobs(state.JobFilter{}, 0)
	for _, j := range jobs {
		if !j.State.Terminal() {
			out.Jobs++
		}
	}
	return out, err
}

// asPeer returns a client for other servers that uses the credentials in a data folder.
func asPeer(dir string) (*peers, error) {
	c := &credentials{dir: dir}
	if err := c.findSecret("", false); err != nil {
		return nil, err
	}
	if _, err := c.load(); err != nil {
		return nil, err
	}
	if c.secret != nil {
		ring, err := c.secret.Keyring()
		if err != nil {
			return nil, err
		}
		c.peer = ring.Peer
	}
	if c.caCert == nil {
		return newPeers(nil, c.peer), nil
	}
	identity, err := trust.NewIdentity(c.caCert, nil)
	if err != nil {
		return nil, err
	}
	return newPeers(identity.Dialing(), c.peer), nil
}

// copyFolder copies a folder and syncs each file. Only this user can read the copy, because the
// state contains the cluster's keys.
func copyFolder(from, to string) error {
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		return err
	}
	return filepath.WalkDir(to, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		return errors.Join(f.Sync(), f.Close())
	})
}
