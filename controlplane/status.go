package controlplane

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/shirou/gopsutil/v4/disk"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/events/redis"
	"github.com/tunemesh/tunemesh/controlplane/health"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// countTime limits the wait for the first count of the objects in the buckets.
const countTime = time.Second

// Status implements rest.Cluster. It calls all servers at once, so one that is down delays the response
// by at most probeTimeout.
func (c *cluster) Status(ctx context.Context, view state.View) api.Status {
	out := api.Status{At: clock()().UTC(), Server: c.s.config.Name, Servers: c.servers(ctx), Queue: queueOf(view)}
	if stores, err := view.Stores(); err == nil {
		out.Stores = stores.WithoutSecrets()
	}
	var leading *api.LeaderStatus
	for i := range out.Servers {
		server := &out.Servers[i]
		if server.Leader && server.Error == "" {
			out.Leader, leading = server.Name, server.Mesh
		}
		server.Mesh = nil
	}
	if leading == nil {
		leading = c.leaderStatus(ctx) // without a leader: what this server knows
	}
	out.Nodes, out.Buckets, out.Backups = leading.Nodes, leading.Buckets, leading.Backups
	if !view.Whole() { // no numbers of other workspaces
		out.Buckets = nil
		out.Nodes = slices.DeleteFunc(out.Nodes, func(n api.NodeSummary) bool { _, err := view.Node(n.ID); return err != nil })
	}
	out.Attention = health.Attention(out)
	return out
}

// servers gets the status of every server.
func (c *cluster) servers(ctx context.Context) []api.ServerStatus {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	members, leader := c.s.raft.Members(), c.s.raft.LeaderID()
	out := make([]api.ServerStatus, len(members))
	var calling sync.WaitGroup
	for i, m := range members {
		known, err := c.s.raft.Store().Server(m.ID)
		if err != nil {
			known = state.Server{ID: m.ID, Name: m.ID}
		}
		calling.Go(func() {
			var got api.ServerStatus
			var err error
			if m.ID == c.s.id {
				got = c.ServerStatus(ctx)
			} else if err = c.s.peers.call(ctx, http.MethodGet, known.HTTPAddress, api.PathServerStatus, nil, &got); err == nil && got.ID != m.ID {
				err = fmt.Errorf("another server responds at %s", known.HTTPAddress)
			}
			switch {
			case statusOf(err) == http.StatusNotFound: // during an upgrade
				got = api.ServerStatus{Version: known.Version}
			case err != nil:
				got = api.ServerStatus{Error: shortReason(err)}
			}
			got.ID, got.Name, got.URL = m.ID, known.Name, known.HTTPAddress
			got.Voter, got.Replica, got.Leader = m.Voter, known.Replica, m.ID == leader
			out[i] = got
		})
	}
	calling.Wait()
	newest := uint64(0)
	for _, s := range out {
		newest = max(newest, s.Applied)
	}
	for i := range out {
		if out[i].Applied > 0 {
			out[i].Lag = newest - out[i].Applied
		}
	}
	slices.SortFunc(out, func(a, b api.ServerStatus) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return out
}

// ServerStatus implements rest.Cluster.
func (c *cluster) ServerStatus(ctx context.Context) api.ServerStatus {
	s := c.s
	out := api.ServerStatus{ID: s.id, Name: s.config.Name, URL: s.url, Version: s.config.Version.Version, Applied: s.raft.Applied(),
		ObjectStore: s.store.why(), CertificateEnds: new(s.creds.savedUntil())}
	if use, err := disk.UsageWithContext(ctx, s.config.Dir); err == nil {
		out.Disk = &api.Disk{Path: s.config.Dir, FreeBytes: int64(use.Free), TotalBytes: int64(use.Total)}
	}
	limited, cancel := context.WithTimeout(ctx, countTime)
	defer cancel()
	if log, ok := s.events.(*redis.Log); ok {
		if _, err := log.ConnectedClients(limited); err != nil {
			out.Redis = shortReason(err)
		}
	}
	if err := s.backups.CheckFolder(limited); err != nil {
		out.BackupFolder = shortReason(err)
	}
	if s.raft.IsLeader() {
		out.Mesh = c.leaderStatus(ctx)
	}
	return out
}

func (c *cluster) leaderStatus(ctx context.Context) *api.LeaderStatus {
	ctx, cancel := context.WithTimeout(ctx, countTime)
	defer cancel()
	out := &api.LeaderStatus{Nodes: []api.NodeSummary{}, Backups: c.s.backups.Status()}
	if c.s.raft.IsLeader() {
		out.Buckets = c.s.metrics.Buckets(ctx)
	}
	for _, n := range c.s.raft.Store().Nodes() {
		c.s.dispatch.FillNode(&n)
		summary := api.NodeSummary{ID: n.ID, Name: n.Name, Status: n.Status, Drain: n.Drain, Approval: n.Approval,
			Version: n.Version, Running: n.Running, LastSeen: n.LastSeen, IdleGPU: n.Capability.IdleGPU()}
		if n.Load != nil {
			summary.DiskFreeBytes = n.Load.DiskFreeBytes
		}
		out.Nodes = append(out.Nodes, summary)
	}
	return out
}

func queueOf(view state.View) api.QueueStatus {
	out := api.QueueStatus{DeadLetters: len(view.DeadLetters(""))}
	for _, n := range view.Nodes() {
		out.Running += len(view.AttemptsOnNode(n.ID))
	}
	for _, stage := range view.ReadyStages() {
		out.Waiting++
		since := stage.ReadyAt
		if stage.NotBefore != nil && since != nil && stage.NotBefore.After(*since) {
			since = stage.NotBefore
		}
		if since != nil && (out.OldestSince == nil || since.Before(*out.OldestSince)) {
			out.OldestSince, out.OldestJob = since, stage.JobID
		}
	}
	return out
}

// shortReason returns the cause of a failed call without the address, which the reader knows.
func shortReason(err error) string {
	var call *url.Error
	var op *net.OpError
	var number syscall.Errno
	switch {
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &call) && call.Timeout():
		return "no response in time"
	case errors.As(err, &number):
		return number.Error()
	case errors.As(err, &op):
		return op.Err.Error()
	case errors.As(err, &call):
		return call.Err.Error()
	}
	return err.Error()
}
