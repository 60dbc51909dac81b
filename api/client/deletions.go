package client

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// garbageTimeout is long because the server lists all files in the object store.
const garbageTimeout = 10 * time.Minute

// DeleteJob deletes a job that has ended, with all its files.
func (c *Client) DeleteJob(ctx context.Context, id string, o api.DeleteOptions) (api.Deletion, error) {
	return c.delete(ctx, "/api/v1/jobs/"+esc(id), o)
}

// DeleteDataset deletes a dataset.
func (c *Client) DeleteDataset(ctx context.Context, id string, o api.DeleteOptions) (api.Deletion, error) {
	return c.delete(ctx, "/api/v1/datasets/"+esc(id), o)
}

// DeleteModel deletes a base model.
func (c *Client) DeleteModel(ctx context.Context, name string, o api.DeleteOptions) (api.Deletion, error) {
	return c.delete(ctx, "/api/v1/models/"+esc(name), o)
}

// DeleteCheckpoints deletes the checkpoints of a job with these names, or all without names. With
// force, it also deletes the one from which the job would continue.
func (c *Client) DeleteCheckpoints(ctx context.Context, jobID string, names []string, force bool) (api.Deletion, error) {
	query := params("name", strings.Join(names, ","), "force", force)
	return remove[api.Deletion](ctx, c, "/api/v1/jobs/"+esc(jobID)+"/checkpoints", query)
}

func (c *Client) delete(ctx context.Context, path string, o api.DeleteOptions) (api.Deletion, error) {
	return remove[api.Deletion](ctx, c, path, params("cascade", o.Cascade, "force", o.Force, "dry_run", o.DryRun))
}

// FindGarbage lists what the mesh no longer needs.
func (c *Client) FindGarbage(ctx context.Context) (api.Garbage, error) {
	var all api.Garbage
	k := call{method: http.MethodGet, path: "/api/v1/garbage", query: params("limit", "1000"), timeout: garbageTimeout}
	err := pages(ctx, c, k, func(p api.Garbage) string {
		p.Items = append(all.Items, p.Items...)
		all = p
		return p.Next
	})
	return all, err
}

// CollectGarbage removes what the mesh no longer needs and returns what was removed.
func (c *Client) CollectGarbage(ctx context.Context) (api.Garbage, error) {
	return fetch[api.Garbage](ctx, c, call{method: http.MethodDelete, path: "/api/v1/garbage", timeout: garbageTimeout})
}

// EditJob changes a job's name, labels and notes.
func (c *Client) EditJob(ctx context.Context, id string, e api.Edit) (api.JobDetail, error) {
	return patch[api.JobDetail](ctx, c, "/api/v1/jobs/"+esc(id), e)
}

// EditDataset changes a dataset's name and notes.
func (c *Client) EditDataset(ctx context.Context, id string, e api.Edit) (api.Dataset, error) {
	return patch[api.Dataset](ctx, c, "/api/v1/datasets/"+esc(id), e)
}

// EditModel changes the notes on a base model.
func (c *Client) EditModel(ctx context.Context, name string, e api.Edit) (api.Model, error) {
	return patch[api.Model](ctx, c, "/api/v1/models/"+esc(name), e)
}
