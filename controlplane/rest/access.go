package rest

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// rights are what a token may do in which workspaces.
type rights struct {
	everywhere bool // in all workspaces, with the token's own role
	roles      map[string]api.Role
}

// rightsOf returns the rights of a token at this moment.
func rightsOf(v state.View, t api.Token) rights {
	out := rights{roles: map[string]api.Role{}}
	if t.UserID == "" {
		switch {
		case t.Role == api.RoleNode, t.Role == api.RoleServer, t.Role == api.RoleMetrics:
			out.everywhere = true // their routes show no more than they need
		case t.Role == api.RoleAdmin && t.Workspace == "":
			out.everywhere = true
		case t.Role != "":
			out.roles[state.HomeOf(t.Workspace)] = t.Role
		}
		return out
	}
	user, err := v.User(t.UserID)
	if err != nil || user.Disabled {
		return out
	}
	if user.Admin && t.Workspace == "" {
		out.everywhere = true
		return out
	}
	most := auth.GrantedRole(v, t)
	if t.Workspace != "" && most == api.RoleAdmin {
		most = api.RoleUser // a token for one workspace works in it, and does not manage it
	}
	for _, w := range v.Workspaces() {
		if t.Workspace != "" && t.Workspace != w.Name {
			continue
		}
		role := roleIn(w, user)
		if role.Allows(most) {
			role = most
		}
		if role != "" {
			out.roles[w.Name] = role
		}
	}
	return out
}

// roleIn returns a user's role in a workspace, or "".
func roleIn(w api.Workspace, u api.User) api.Role {
	if u.Admin {
		return api.RoleAdmin
	}
	for _, m := range w.Members {
		if m.UserID != u.ID {
			continue
		}
		switch m.Role {
		case api.MemberAdmin:
			return api.RoleAdmin
		case api.MemberEditor:
			return api.RoleUser
		case api.MemberViewer:
			return api.RoleViewer
		}
	}
	return ""
}

// in returns the workspaces in which the rights include a role, by name.
func (r rights) in(need api.Role) []string {
	var out []string
	for _, name := range slices.Sorted(maps.Keys(r.roles)) {
		if auth.Allows(r.roles[name], need) {
			out = append(out, name)
		}
	}
	return out
}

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
	view := s.whole.At()
	if need == auth.Peer {
		return view
	}
	caller := auth.Caller(ctx)
	r := rightsOf(view, caller)
	if r.everywhere && auth.Allows(caller.Role, need) {
		return view
	}
	return view.In(r.in(need)...)
}

// workspaceFor returns the workspace for something new: the one that the caller names, or the only one
// that they can change, or the default one.
func (s *Server) workspaceFor(ctx context.Context, named string) (string, error) {
	view := s.view(ctx)
	var names []string
	for _, w := range view.Workspaces() {
		names = append(names, w.Name)
	}
	switch {
	case len(names) == 0:
		p := problem.Forbidden("you are not an editor of any workspace")
		p.Hint = "ask an admin of a workspace to add you"
		return "", p
	case named != "" && !slices.Contains(names, named):
		return "", problem.Field("workspace", "is %.100q: choose from %s", named, strings.Join(names, ", "))
	case named != "":
		return named, nil
	case len(names) == 1:
		return names[0], nil
	case slices.Contains(names, api.DefaultWorkspace):
		return api.DefaultWorkspace, nil
	}
	return "", problem.Field("workspace", "is required, because you can use several: choose from %s", strings.Join(names, ", "))
}

// administers reports whether the caller may do everything in a workspace.
func (s *Server) administers(ctx context.Context, workspace string) bool {
	return s.viewAs(ctx, api.RoleAdmin).Sees(state.HomeOf(workspace))
}

// scoped tells view which role the route requires. If the caller can see the thing in the path, but
// may not use it like this, it answers with the reason, because the thing would be missing in the view.
func (s *Server) scoped(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		need := s.rules[s.route(r)]
		ctx := context.WithValue(r.Context(), needKey{}, need)
		if need == api.RoleUser {
			can, sees := s.view(ctx), s.viewAs(ctx, api.RoleViewer)
			if home, ok := homeOf(sees, r.URL); ok && !can.Sees(home) {
				p := problem.Forbidden("this requires the role editor in the workspace %s, where you can only read", home)
				p.Hint = "ask an admin of the workspace for another role"
				writeProblem(w, r, &p.Problem)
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
