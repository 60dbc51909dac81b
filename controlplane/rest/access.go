package rest

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

type needKey struct{}

// view returns what the caller may use: the workspaces in which they have the role that the route
// requires, and what all workspaces share. Everything else does not exist in it. Without a request,
// it is empty.
func (s *Server) view(ctx context.Context) state.View {
	need, ok := ctx.Value(needKey{}).(api.Role)
	if !ok {
		need = auth.Public
	}
	return s.viewAs(ctx, need)
}

// viewAs returns the workspaces in which the caller has a role.
func (s *Server) viewAs(ctx context.Context, need api.Role) state.View {
	return s.accounts.View(auth.Caller(ctx), need)
}

// scoped tells view which role the route requires. If the caller can see the thing in the path, but
// may not use it like this, it responds with the reason, because the thing would be missing in the view.
func (s *Server) scoped(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		need := s.rules[s.route(r)]
		ctx := context.WithValue(r.Context(), needKey{}, need)
		if need == api.RoleUser {
			can, sees := s.view(ctx), s.viewAs(ctx, api.RoleViewer)
			if home, ok := homeOf(sees, r.URL); ok && !can.Sees(home) {
				s.writeError(w, r, problem.Forbidden("this requires the role editor in the workspace %s, where you can only read", home).
					WithHint("ask an admin of the workspace for another role"))
				return
			}
		}
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

// homeOf returns the workspace of the thing that a path names.
func homeOf(v state.View, u *url.URL) (string, bool) {
	parts := strings.Split(u.EscapedPath(), "/") // "", api, v1, jobs, ID
	if len(parts) < 5 {
		return "", false
	}
	id, err := url.PathUnescape(parts[4])
	if err != nil {
		return "", false
	}
	switch parts[3] {
	case "jobs", "deployments":
		j, err := v.Job(id)
		return state.HomeOf(j.Workspace), err == nil
	case "datasets":
		d, err := v.Dataset(id)
		return state.HomeOf(d.Workspace), err == nil
	case "workspaces":
		w, err := v.Workspace(id)
		return w.Name, err == nil
	case "models":
		m, err := v.Model(id)
		return m.Workspace, err == nil
	}
	return "", false
}

// notHere stands in place of the state and of Raft in Server, so that no handler uses them by mistake.
// Handlers of people read s.view(ctx). Agents, other servers and what runs in the background read
// s.whole, in the files that test/rules lists.
type notHere struct{}

// scopedRaft refuses the commands that would change what the caller's view does not have, and those of
// callers who have lost their access since the request began.
type scopedRaft struct {
	Raft
	view    func(context.Context) state.View
	allowed func(context.Context) error
}

func (r scopedRaft) Apply(ctx context.Context, c state.Command) (state.Result, error) {
	if err := r.allowed(ctx); err != nil {
		return state.Result{}, err
	}
	if err := r.view(ctx).Permits(c); err != nil {
		return state.Result{}, err
	}
	return r.Raft.Apply(ctx, c)
}

// watchJob returns a channel that is closed at the next change of a job. Read the job from the view
// afterwards.
func (s *Server) watchJob(id string) <-chan struct{} { return s.whole.WatchJob(id) }

// inWorkspace reports whether something that is stored with a workspace passes a filter.
func inWorkspace(stored, filter string) bool {
	return filter == "" || state.HomeOf(stored) == filter
}
