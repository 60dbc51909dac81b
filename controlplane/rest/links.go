package rest

import (
	"context"
	"net/http"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/catalog"
)

// linkTime is how long presigned URLs for people are valid. The object store checks a URL when a
// request starts, so a download may take longer. Clients request a new URL to resume one.
const linkTime = 10 * time.Minute

// limitLinks makes the presigned URLs in responses to people short-lived, and never valid for
// longer than their token. Agents need theirs for the whole attempt.
func (s *Server) limitLinks(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		caller := auth.Caller(r.Context())
		if caller.Role != api.RoleNode {
			life := linkTime
			if !caller.ExpiresAt.IsZero() {
				life = min(life, caller.ExpiresAt.Sub(s.Clock()))
			}
			r = r.WithContext(artifacts.WithLinkLifetime(r.Context(), life))
		}
		next.ServeHTTP(w, r)
	})
}

// readsData reports whether the caller may read the training data of a job.
func (s *Server) readsData(ctx context.Context, job string) bool {
	_, err := s.viewAs(ctx, api.RoleUser).Job(job)
	return err == nil
}

// mayRead reports whether the caller may read the content of a job's artifact.
func (s *Server) mayRead(ctx context.Context, job string, a api.Artifact) bool {
	return s.readsData(ctx, job) || catalog.Public(a)
}
