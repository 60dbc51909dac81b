package client

import (
	"context"
	"net/http"

	"github.com/tunemesh/tunemesh/api"
)

// Peers lists the servers of the control plane.
func (c *Client) Peers(ctx context.Context) ([]api.Peer, error) {
	return list[api.Peer](ctx, c, "/api/v1/cluster/servers", nil)
}

// Gossip returns the gossip members that the current server sees.
func (c *Client) Gossip(ctx context.Context) (api.Gossip, error) {
	return get[api.Gossip](ctx, c, "/api/v1/cluster/gossip")
}

// GossipKey returns digests of the gossip encryption keys.
func (c *Client) GossipKey(ctx context.Context) (api.GossipKeyStatus, error) {
	return get[api.GossipKeyStatus](ctx, c, "/api/v1/cluster/gossip-key")
}

// RotateGossipKey starts to replace the gossip encryption key, unless a replacement is in
// progress.
func (c *Client) RotateGossipKey(ctx context.Context) (api.GossipKeyStatus, error) {
	return post[api.GossipKeyStatus](ctx, c, "/api/v1/cluster/gossip-key/rotate", nil)
}

// RemovePeer removes a server by id or name and returns the remaining servers.
func (c *Client) RemovePeer(ctx context.Context, id string, force bool) ([]api.Peer, error) {
	out, err := remove[page[api.Peer]](ctx, c, "/api/v1/cluster/servers/"+esc(id), params("force", force))
	return out.Items, err
}

// TransferLeadership makes another server the leader. If to, an id or a name, is empty, the
// cluster chooses one.
func (c *Client) TransferLeadership(ctx context.Context, to string) error {
	return c.do(ctx, call{method: http.MethodPost, path: "/api/v1/cluster/transfer", body: api.TransferRequest{To: to}, once: true}, nil)
}

// LeaveCluster makes the client's current server leave the cluster and shut down. It does not
// retry with another server.
func (c *Client) LeaveCluster(ctx context.Context) error {
	return c.do(ctx, call{method: http.MethodPost, path: "/api/v1/cluster/leave", noRetry: true}, nil)
}

// ClusterSettings returns the cluster's settings.
func (c *Client) ClusterSettings(ctx context.Context) (api.ClusterSettings, error) {
	return get[api.ClusterSettings](ctx, c, "/api/v1/cluster/settings")
}

// SetClusterSettings replaces the cluster's settings.
func (c *Client) SetClusterSettings(ctx context.Context, s api.ClusterSettings) (api.ClusterSettings, error) {
	change := api.SettingsChange{RequireApproval: &s.RequireApproval,
		RedactPII: &s.RedactPII, Retention: &s.Retention, RateLimits: &s.RateLimits}
	return patch[api.ClusterSettings](ctx, c, "/api/v1/cluster/settings", change)
}

// Stores returns where the cluster keeps files and events, without secrets.
func (c *Client) Stores(ctx context.Context) (api.Stores, error) {
	return get[api.Stores](ctx, c, "/api/v1/cluster/stores")
}

// ChangeStores changes where the cluster keeps files and events. It returns the new stores without
// secrets.
func (c *Client) ChangeStores(ctx context.Context, change api.StoresChange) (api.Stores, error) {
	return patch[api.Stores](ctx, c, "/api/v1/cluster/stores", change)
}

// Admit exchanges a server's join token for its certificate and the cluster's secrets.
func (c *Client) Admit(ctx context.Context, r api.AdmitRequest) (api.AdmitReply, error) {
	return post[api.AdmitReply](ctx, c, "/peer/v1/admit", r)
}
