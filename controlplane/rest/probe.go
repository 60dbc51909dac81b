package rest

import (
	"context"

	"github.com/oklog/ulid/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/auth"
)

func (s *Server) probeRoutes() {
	add(s, auth.NodeOrUser, op("POST", "/api/v1/doctor/probe", tagServer, "probe-store", "Get presigned URLs to test the connection to the object store", lenient), s.probeStore)
}

func (s *Server) probeStore(ctx context.Context, _ *struct{}) (*one[api.StoreProbe], error) {
	// A probe counts for no quota, so its link must not accept gigabytes.
	return respond(s.Objects.Probe(ctx, ulid.Make().String(), s.Clock(), artifacts.ProbeBytes))
}
