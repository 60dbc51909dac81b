package controlplane

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/shirou/gopsutil/v4/disk"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/events/redis"
	"github.com/tunemesh/tunemesh/controlplane/metrics"
)

// openMetrics registers the server's metrics. FillNode is a closure because the dispatcher is
// created later: it needs the metrics.
func (s *Server) openMetrics() (err error) {
	s.registry = prometheus.NewRegistry()
	c := metrics.Config{
		Store: s.raft.Store(), Raft: s.raftMetrics, Gossip: s.gossipSeen, CertificateExpiry: s.creds.savedUntil,
		FillNode: func(n *api.Node) { s.dispatch.FillNode(n) },
		Objects: func(ctx context.Context, bucket string) (o metrics.Objects, err error) {
			o.Count, o.Bytes, err = s.objects.Count(ctx, bucket)
			return o, err
		},
		ObjectStoreUp: func() bool { return s.store.why() == "" },
		Disk: func() (free, size uint64, ok bool) {
			use, err := disk.Usage(s.config.Dir)
			if err != nil {
				return 0, 0, false
			}
			return use.Free, use.Total, true
		},
	}
	if log, ok := s.events.(*redis.Log); ok {
		c.RedisClients = log.ConnectedClients
	}
	if s.metrics, err = metrics.New(s.registry, c); err != nil {
		return err
	}
	s.onClose(s.metrics.Close)
	return nil
}

func (s *Server) raftMetrics() metrics.Raft {
	stats := s.raft.Stats()
	return metrics.Raft{
		Leader: s.raft.IsLeader(), Ready: stats.Ready, HasLeader: stats.LeaderID != "", Term: stats.Term,
		LastIndex: stats.LastIndex, Commit: stats.CommitIndex, Applied: stats.AppliedIndex, Voters: stats.Voters,
		Replicas: s.countReplicas(), Contact: s.raft.LastContact(),
	}
}
