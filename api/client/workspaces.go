package client

import (
	"context"
	"net/http"

	"github.com/tunemesh/tunemesh/api"
)

// Workspaces lists the workspaces that the caller is a member of.
func (c *Client) Workspaces(ctx context.Context) ([]api.WorkspaceInfo, error) {
	return list[api.WorkspaceInfo](ctx, c, "/api/v1/workspaces", nil)
}

// Workspace returns one workspace.
func (c *Client) Workspace(ctx context.Context, name string) (api.WorkspaceInfo, error) {
	return get[api.WorkspaceInfo](ctx, c, "/api/v1/workspaces/"+esc(name))
}

// CreateWorkspace creates a workspace.
func (c *Client) CreateWorkspace(ctx context.Context, r api.WorkspaceRequest) (api.WorkspaceInfo, error) {
	return fetch[api.WorkspaceInfo](ctx, c, call{method: http.MethodPost, path: "/api/v1/workspaces", body: r, once: true})
}

// DeleteWorkspace deletes an empty workspace.
func (c *Client) DeleteWorkspace(ctx context.Context, name string) error {
	return c.do(ctx, call{method: http.MethodDelete, path: "/api/v1/workspaces/" + esc(name)}, nil)
}

// ChangeQuota changes limits of a workspace.
func (c *Client) ChangeQuota(ctx context.Context, name string, q api.QuotaChange) (api.WorkspaceInfo, error) {
	return patch[api.WorkspaceInfo](ctx, c, "/api/v1/workspaces/"+esc(name)+"/quota", q)
}

// SetMember adds a member, by id or e-mail address, or changes the role.
func (c *Client) SetMember(ctx context.Context, workspace, user string, role api.MemberRole) (api.WorkspaceInfo, error) {
	return put[api.WorkspaceInfo](ctx, c, "/api/v1/workspaces/"+esc(workspace)+"/members/"+esc(user), api.MemberRequest{Role: role})
}

// RemoveMember removes a member.
func (c *Client) RemoveMember(ctx context.Context, workspace, user string) (api.WorkspaceInfo, error) {
	return remove[api.WorkspaceInfo](ctx, c, "/api/v1/workspaces/"+esc(workspace)+"/members/"+esc(user), nil)
}

// LimitNode lets a node run only jobs of these workspaces, or all jobs if there are none.
func (c *Client) LimitNode(ctx context.Context, id string, workspaces []string) (api.Node, error) {
	workspaces = append([]string{}, workspaces...) // null would mean no change
	return patch[api.Node](ctx, c, "/api/v1/nodes/"+esc(id), api.NodeChange{Workspaces: &workspaces})
}
