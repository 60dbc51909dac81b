package rest

import (
	"context"
	"net/http"
	"time"

	"github.com/oklog/ulid/v2"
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

func (s *Server) probeStore(ctx context.Context, _ *struct{}) (*one[api.StoreProbe], error) {
	// A probe counts for no quota, so its link must not accept gigabytes.
	return respond(s.Objects.Probe(ctx, ulid.Make().String(), s.Clock(), artifacts.ProbeBytes))
}

type multipartIn struct {
	Fence uint64 `path:"fence" doc:"of the attempt"`
	Body  api.MultipartRequest
}

func (s *Server) attemptPart(step api.MultipartStep) func(context.Context, *multipartIn) (*one[api.Multipart], error) {
	return func(ctx context.Context, in *multipartIn) (*one[api.Multipart], error) {
		return respond(s.agents.Part(ctx, callingNode(ctx), in.Fence, step, in.Body))
	}
}

type modelMultipartIn struct {
	Name string `path:"name" maxLength:"256"`
	Body api.ModelMultipart
}

func (s *Server) modelPart(step api.MultipartStep) func(context.Context, *modelMultipartIn) (*one[api.Multipart], error) {
	return func(ctx context.Context, in *modelMultipartIn) (*one[api.Multipart], error) {
		return respond(s.models.Part(ctx, s.sender(ctx, in.Name), in.Name, step, in.Body))
	}
}
