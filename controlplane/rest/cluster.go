package rest

import (
	"context"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Cluster manages the servers of the control plane. Peers, Join, Admit, Remove and Transfer
// work only on the leader.
type Cluster interface {
	// Hello responds to the hello of another server.
	Hello(api.ServerHello) api.HelloReply
	// Agree refuses a request to bootstrap a cluster, because this server already has one.
	Agree(api.BootstrapRequest) error
	Peers(ctx context.Context) []api.Peer
	// Status describes the mesh, with the queue of the workspaces in a view. It works on every server,
	// also without a leader.
	Status(ctx context.Context, view state.View) api.Status
	// ServerStatus describes this server.
	ServerStatus(ctx context.Context) api.ServerStatus
	// Gossip returns the members that this server sees by gossip.
	Gossip() api.Gossip
	// GossipKey returns the state of the gossip encryption keys.
	GossipKey() api.GossipKeyStatus
	// RotateGossipKey starts to replace the gossip encryption key.
	RotateGossipKey(ctx context.Context) (api.GossipKeyStatus, error)
	// Stores returns where the cluster keeps files and events, with the keys. It fails if other
	// servers cannot use them.
	Stores() (api.Stores, error)
	// ChangeStores changes where the cluster keeps files and events, unless somebody has changed that
	// after the index.
	ChangeStores(ctx context.Context, change api.StoresChange, index uint64) error
	// Join makes a server a member, or updates the addresses of a member.
	Join(ctx context.Context, r api.JoinRequest) error
	// Admit gives a server with a join token its certificate and the cluster's secrets.
	Admit(ctx context.Context, token api.Token, r api.AdmitRequest) (api.AdmitReply, error)
	// Depart removes the calling server.
	Depart(ctx context.Context, id string) error
	// Remove removes a server by id or name.
	Remove(ctx context.Context, id string, force bool) error
	// Transfer makes another server the leader, by id or name.
	Transfer(ctx context.Context, to string) error
	// Leave makes this server leave the cluster and shut down.
	Leave(ctx context.Context) error
	// IsPeer reports whether a caller with this secret is a server of the cluster.
	IsPeer(secret string) bool
	// Pin returns the SHA-256 of the CA's public key, or nil without TLS.
	Pin() []byte
}

// isLocal reports whether every server handles a path itself, instead of forwarding
// it to the leader.
func isLocal(path string) bool {
	switch path {
	case api.PathStatus, api.PathServerStatus, "/api/v1/version", "/peer/v1/hello",
		"/peer/v1/bootstrap", "/api/v1/cluster/leave", "/api/v1/cluster/gossip":
		return true
	}
	return false
}

func (s *Server) status(ctx context.Context, _ *struct{}) (*one[api.Status], error) {
	return &one[api.Status]{s.Cluster.Status(ctx, s.view(ctx))}, nil
}

func (s *Server) serverStatus(ctx context.Context, _ *struct{}) (*one[api.ServerStatus], error) {
	return &one[api.ServerStatus]{s.Cluster.ServerStatus(ctx)}, nil
}

type helloIn struct{ Body api.ServerHello }

func (s *Server) hello(_ context.Context, in *helloIn) (*one[api.HelloReply], error) {
	return &one[api.HelloReply]{s.Cluster.Hello(in.Body)}, nil
}

type bootstrapIn struct{ Body api.BootstrapRequest }

func (s *Server) agree(_ context.Context, in *bootstrapIn) (*done, error) {
	return nil, s.Cluster.Agree(in.Body)
}

type joinIn struct{ Body api.JoinRequest }

func (s *Server) joinServer(ctx context.Context, in *joinIn) (*done, error) {
	return nil, s.Cluster.Join(ctx, in.Body)
}

type departIn struct {
	Body struct {
		ID string `json:"id"`
	}
}

func (s *Server) departServer(ctx context.Context, in *departIn) (*done, error) {
	return nil, s.Cluster.Depart(ctx, in.Body.ID)
}

type admitIn struct{ Body api.AdmitRequest }

func (s *Server) admitServer(ctx context.Context, in *admitIn) (*one[api.AdmitReply], error) {
	return respond(s.Cluster.Admit(ctx, auth.Caller(ctx), in.Body))
}

var serverOrder = order[api.Peer]{id: func(p api.Peer) string { return p.ID }, by: map[string]func(api.Peer) string{
	"name": func(p api.Peer) string { return word(p.Name) },
	"lag":  func(p api.Peer) string { return number(int64(p.Lag)) },
}}

type listServersIn struct {
	ListParams
	Suffrage string `query:"suffrage" enum:"voter,nonvoter" doc:"only servers that vote, or do not"`
}

func (s *Server) listServers(ctx context.Context, in *listServersIn) (*listOut[api.Peer], error) {
	return serverOrder.page(only(s.Cluster.Peers(ctx), func(p api.Peer) bool {
		return in.Suffrage == "" || string(p.Suffrage) == in.Suffrage
	}), in.ListParams)
}

func (s *Server) listGossip(ctx context.Context, _ *struct{}) (*one[api.Gossip], error) {
	view, gossip := s.view(ctx), s.Cluster.Gossip()
	gossip.Members = slices.DeleteFunc(gossip.Members, func(m api.GossipMember) bool {
		_, noNode := view.Node(m.ID)
		_, noServer := view.Server(m.ID)
		return !view.Whole() && noNode != nil && noServer != nil && m.ID != gossip.Server
	})
	return &one[api.Gossip]{gossip}, nil
}

func (s *Server) gossipKey(ctx context.Context, in *readIn) (*one[api.GossipKeyStatus], error) {
	return &one[api.GossipKeyStatus]{s.Cluster.GossipKey()}, nil
}

func (s *Server) rotateGossipKey(ctx context.Context, _ *struct{}) (*one[api.GossipKeyStatus], error) {
	return respond(s.Cluster.RotateGossipKey(ctx))
}

type removeServerIn struct {
	ID    string `path:"id" maxLength:"256" doc:"id or name of the server"`
	Force bool   `query:"force" doc:"remove the server even if the remaining reachable voters do not form a quorum"`
}

func (s *Server) removeServer(ctx context.Context, in *removeServerIn) (*listOut[api.Peer], error) {
	if err := s.Cluster.Remove(ctx, in.ID, in.Force); err != nil {
		return nil, err
	}
	return listed(s.Cluster.Peers(ctx)), nil
}

type transferIn struct{ Body *api.TransferRequest }

func (s *Server) transfer(ctx context.Context, in *transferIn) (*done, error) {
	to := ""
	if in.Body != nil {
		to = in.Body.To
	}
	return nil, s.Cluster.Transfer(ctx, to)
}

func (s *Server) leave(ctx context.Context, _ *struct{}) (*done, error) {
	return nil, s.Cluster.Leave(ctx)
}

type settingsOut struct {
	ETag string `header:"ETag"`
	Body api.ClusterSettings
}

func (s *Server) clusterSettings(ctx context.Context, in *readIn) (*settingsOut, error) {
	settings, index := s.view(ctx).SettingsAt()
	return &settingsOut{etag(index), settings}, nil
}

type settingsIn struct {
	IfMatch
	Body api.SettingsChange
}

func (s *Server) changeClusterSettings(ctx context.Context, in *settingsIn) (*settingsOut, error) {
	settings, index := s.view(ctx).SettingsAt()
	if in.Body.RequireApproval != nil {
		settings.RequireApproval = *in.Body.RequireApproval
	}
	if in.Body.RedactPII != nil {
		settings.RedactPII = *in.Body.RedactPII
	}
	if in.Body.Retention != nil {
		settings.Retention = *in.Body.Retention
	}
	if in.Body.RateLimits != nil {
		settings.RateLimits = *in.Body.RateLimits
	}
	if _, err := s.Raft.Apply(ctx,
		state.IfUnchanged(state.SetClusterSettings{Settings: settings}, state.KindSettings, "", in.indexOr(index))); err != nil {
		return nil, err
	}
	return s.clusterSettings(ctx, &readIn{})
}

type storesOut struct {
	ETag string `header:"ETag"`
	Body api.Stores
}

func (s *Server) stores(ctx context.Context, in *readIn) (*storesOut, error) {
	stores, index, err := s.view(ctx).StoresAt()
	return &storesOut{etag(index), stores.WithoutSecrets()}, err
}

type storesIn struct {
	IfMatch
	Body api.StoresChange
}

func (s *Server) changeStores(ctx context.Context, in *storesIn) (*storesOut, error) {
	_, index, err := s.view(ctx).StoresAt()
	if err == nil {
		err = s.Cluster.ChangeStores(ctx, in.Body, in.indexOr(index))
	}
	if err != nil {
		return nil, err
	}
	return s.stores(ctx, &readIn{})
}

func (s *Server) storeKeys(ctx context.Context, in *readIn) (*one[api.Stores], error) {
	return respond(s.Cluster.Stores())
}
