package rest

import (
	"context"
	"net/http"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
)

func (s *Server) profileRoutes() {
	add(s, api.RoleViewer, op("GET", "/api/v1/profile", tagUsers, "get-profile", "Get your own account", may(http.StatusConflict)), s.profile)
	add(s, api.RoleViewer, op("PATCH", "/api/v1/profile", tagUsers, "change-profile", "Change your own name or password"), s.changeProfile)
	add(s, api.RoleViewer, op("DELETE", "/api/v1/profile/sessions/{id}", tagUsers, "end-session", "Sign yourself out somewhere else"), s.endSession)
}

func (s *Server) profile(ctx context.Context, _ *struct{}) (*one[api.Profile], error) {
	return respond(s.accounts.Profile(auth.Caller(ctx)))
}

type changeProfileIn struct {
	Sender
	Body api.ProfileChange
}

func (s *Server) changeProfile(ctx context.Context, in *changeProfileIn) (*one[api.User], error) {
	return respond(s.accounts.ChangeProfile(ctx, auth.Caller(ctx), in.from, in.Body))
}

func (s *Server) endSession(ctx context.Context, in *idIn) (*done, error) {
	return nil, s.accounts.EndSession(ctx, auth.Caller(ctx), in.ID)
}
