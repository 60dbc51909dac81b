package auth_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/controlplane/auth"
)

func TestARateIsPerCallerAndRefillsEvenly(t *testing.T) {
	var q auth.Rates
	now := time.Unix(1_000_000, 0)
	jobs, all := auth.Rate{Name: "jobs", PerMinute: 5}, auth.Rate{Name: "requests", PerMinute: 100}
	for i := range 5 {
		if s := q.Count("anna", now, jobs, all); s.Wait != 0 || s.Name != "jobs" || s.Left != 4-i {
			t.Fatalf("request %d: %+v", i+1, s)
		}
	}
	refused := q.Count("anna", now, jobs, all)
	if refused.Wait != 12*time.Second {
		t.Errorf("one job too many must wait %s, want 12s: a fifth of a minute", refused.Wait)
	}
	if s := q.Count("anna", now, all); s.Wait != 0 || s.Left != 94 {
		t.Errorf("another request: %+v, want 94 left, because the refused one does not count", s)
	}
	if s := q.Count("bert", now, jobs, all); s.Wait != 0 {
		t.Errorf("another caller: %+v", s)
	}
	if s := q.Count("anna", now.Add(refused.Wait), jobs, all); s.Wait != 0 {
		t.Errorf("after the wait: %+v", s)
	}
	if s := q.Count("anna", now.Add(refused.Wait), auth.Rate{Name: "jobs", PerMinute: 50}); s.Wait != 0 && s.Wait > 2*time.Second {
		t.Errorf("after the limit was raised: %+v", s)
	}
	h := http.Header{}
	refused.WriteHeaders(h)
	if h.Get("RateLimit-Policy") != `"jobs";q=5;w=60` || h.Get("RateLimit") != `"jobs";r=0;t=12` || h.Get("Retry-After") != "12" {
		t.Errorf("headers %v", h)
	}
}

// Somebody with many addresses must not use up the memory.
func TestRatesForgetQuietCallers(t *testing.T) {
	var q auth.Rates
	now := time.Unix(1_000_000, 0)
	all := auth.Rate{Name: "requests", PerMinute: 2}
	for i := range 50_000 {
		q.Count(string(rune(i+1000)), now.Add(time.Duration(i)*time.Millisecond), all)
	}
	if n := q.Len(); n > 10_000 {
		t.Errorf("%d callers are remembered, want at most 10,000", n)
	}
}
