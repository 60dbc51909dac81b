package rest_test

import (
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/audit"
	"github.com/tunemesh/tunemesh/controlplane/rest"
)

// BenchmarkProtection measures what it costs per request to find out who the caller is, what they may
// do and how much: how many times as long a request takes as in the handler of the route alone. "all"
// is what a caller gets, with the audit log, metrics and checks of the request.
func BenchmarkProtection(b *testing.B) {
	m := newMesh(b, func(c *rest.Config) {
		c.RateLimits = true
		c.Audit = audit.New(audit.Config{Raft: c.Raft, Store: c.Store,
			Objects: c.Objects.(audit.Objects), Clock: time.Now, Log: slog.New(slog.DiscardHandler)})
	})
	if _, err := m.client(api.RoleAdmin).SetClusterSettings(b.Context(),
		api.ClusterSettings{RateLimits: api.RateLimits{Requests: 1_000_000}}); err != nil {
		b.Fatal(err)
	}
	// The handlers take turns in any order, so that other work on this machine slows all of them down
	// alike.
	handlers := []http.Handler{m.rest.Bare(), m.rest.Authorized(), m.rest.Limited(), m.rest.Handler()}
	times := make([][]float64, len(handlers))
	for b.Loop() {
		for _, i := range rand.Perm(len(handlers)) {
			r := httptest.NewRequest("GET", "/api/v1/models/"+modelName+"?stale=true", nil)
			r.Header.Set("Authorization", "Bearer "+m.tokens[api.RoleUser])
			w := httptest.NewRecorder()
			began := time.Now()
			handlers[i].ServeHTTP(w, r)
			times[i] = append(times[i], float64(time.Since(began)))
			if w.Code != http.StatusOK {
				b.Fatalf("%d %s", w.Code, w.Body)
			}
		}
	}
	median := func(i int) float64 { slices.Sort(times[i]); return times[i][len(times[i])/2] }
	bare := median(0)
	b.ReportMetric(bare, "bare-ns")
	for i, name := range []string{"authorized", "limited", "all"} {
		b.ReportMetric(median(i+1)/bare, name+"/bare")
	}
}
