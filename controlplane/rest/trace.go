package rest

import (
	"errors"
	"net/http"

	"github.com/tunemesh/tunemesh/internal/tracing"
)

// trace creates a span for submitted jobs and for requests whose caller has a span. Spans of
// other requests, mostly polls, would only be noise.
func (s *Server) trace(next http.Handler) http.Handler {
	if !tracing.Enabled() {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx := tracing.FromRequest(r)
		pattern := s.route(r)
		if pattern == "" || tracing.Parent(ctx) == "" && pattern != "POST /api/v1/jobs" {
			next.ServeHTTP(w, r)
			return
		}
		ctx, span := tracing.Begin(ctx, pattern)
		seen := &statusWriter{ResponseWriter: w, status: http.StatusOK}
		defer func() {
			var failed error
			if seen.status >= http.StatusInternalServerError {
				failed = errors.New(http.StatusText(seen.status))
			}
			span.End(failed)
		}()
		r = r.WithContext(ctx)
		// If the request is forwarded to the leader, the leader's span is a child of this one.
		r.Header.Set("Traceparent", tracing.Parent(ctx))
		next.ServeHTTP(seen, r)
	})
}
