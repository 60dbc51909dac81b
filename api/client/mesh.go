package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// Nodes lists the nodes.
func (c *Client) Nodes(ctx context.Context) ([]api.Node, error) {
	return list[api.Node](ctx, c, "/api/v1/nodes", nil)
}

// Node returns one node.
func (c *Client) Node(ctx context.Context, id string) (api.Node, error) {
	return get[api.Node](ctx, c, "/api/v1/nodes/"+esc(id))
}

// DrainNode starts or stops draining a node. A draining node gets no new attempts.
func (c *Client) DrainNode(ctx context.Context, id string, drain bool) (api.Node, error) {
	return patch[api.Node](ctx, c, "/api/v1/nodes/"+esc(id), api.NodeChange{Drain: &drain})
}

// Models lists the base models.
func (c *Client) Models(ctx context.Context) ([]api.Model, error) {
	return list[api.Model](ctx, c, "/api/v1/models", params("kind", api.ModelBase))
}

// TunedModels lists the models that jobs have tuned, newest first.
func (c *Client) TunedModels(ctx context.Context) ([]api.Model, error) {
	return list[api.Model](ctx, c, "/api/v1/models", url.Values{"kind": {api.ModelTuned}, "sort": {"-created_at"}})
}

// Storage returns the used space by kind of file.
func (c *Client) Storage(ctx context.Context) ([]api.StorageUse, error) {
	return list[api.StorageUse](ctx, c, "/api/v1/storage", nil)
}

// NodeAttempts lists the newest attempts of a node.
func (c *Client) NodeAttempts(ctx context.Context, node string, limit int) ([]api.NodeAttempt, error) {
	p, err := get[page[api.NodeAttempt]](ctx, c, "/api/v1/nodes/"+esc(node)+"/attempts?limit="+strconv.Itoa(limit))
	return p.Items, err
}

// NodeLoad returns the load of a node in the last minutes.
func (c *Client) NodeLoad(ctx context.Context, node string, minutes int) ([]api.LoadSample, error) {
	return list[api.LoadSample](ctx, c, "/api/v1/nodes/"+esc(node)+"/load", params("minutes", strconv.Itoa(minutes)))
}

// Failures lists the dead letters by cause.
func (c *Client) Failures(ctx context.Context) ([]api.FailureGroup, error) {
	return list[api.FailureGroup](ctx, c, "/api/v1/failures", nil)
}

// CheckDataset returns what a job would find in a dataset.
func (c *Client) CheckDataset(ctx context.Context, id string, r api.DatasetCheckRequest) (api.DatasetCheck, error) {
	return fetch[api.DatasetCheck](ctx, c,
		call{method: http.MethodPost, path: "/api/v1/datasets/" + esc(id) + "/checks", body: r, timeout: checkTimeout})
}

// checkTimeout is long because the server reads the whole file.
const checkTimeout = 10 * time.Minute

// Model returns one base model.
func (c *Client) Model(ctx context.Context, name string) (api.Model, error) {
	return get[api.Model](ctx, c, "/api/v1/models/"+esc(name))
}

// Version returns the version of the current server.
func (c *Client) Version(ctx context.Context) (api.Version, error) {
	return get[api.Version](ctx, c, "/api/v1/version")
}

// Ready returns nil if the server is ready. It does not retry.
func (c *Client) Ready(ctx context.Context) error {
	return c.do(ctx, call{method: http.MethodGet, path: "/readyz", noRetry: true}, nil)
}

// ApproveNode allows a node to run attempts.
func (c *Client) ApproveNode(ctx context.Context, id string) (api.Node, error) {
	return patch[api.Node](ctx, c, "/api/v1/nodes/"+esc(id), api.NodeChange{Approval: api.ApprovalApproved})
}

// RejectNode forbids a node from running attempts.
func (c *Client) RejectNode(ctx context.Context, id string) (api.Node, error) {
	return patch[api.Node](ctx, c, "/api/v1/nodes/"+esc(id), api.NodeChange{Approval: api.ApprovalRejected})
}

// RemoveNode removes a node and its credential. With force, stages that run on it move to other
// nodes at once.
func (c *Client) RemoveNode(ctx context.Context, id string, force bool) error {
	return c.do(ctx, call{method: http.MethodDelete, path: "/api/v1/nodes/" + esc(id), query: params("force", force)}, nil)
}

// StoreProbe returns presigned URLs to test the connection to the object store.
func (c *Client) StoreProbe(ctx context.Context) (api.StoreProbe, error) {
	return post[api.StoreProbe](ctx, c, "/api/v1/doctor/probe", struct{}{})
}
