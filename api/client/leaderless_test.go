package client_test

import (
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
)

// One of two servers is down, so the other knows no leader. The user must read that, not which server
// was asked last.
func TestAMissingLeaderIsReportedRatherThanAServerThatIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := client.New(client.Config{Servers: []string{"http://up", "http://down"},
			HTTP: &http.Client{Transport: roundTrip(func(r *http.Request) (*http.Response, error) {
				if r.URL.Host == "down" {
					return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
				}
				body := `{"type":"` + api.ProblemNotLeader + `","title":"Service Unavailable","status":503}`
				return &http.Response{StatusCode: http.StatusServiceUnavailable,
					Header: http.Header{"Content-Type": {"application/problem+json"}}, Body: io.NopCloser(strings.NewReader(body)), Request: r}, nil
			})}})
		_, err := c.CancelJob(t.Context(), "j", "")
		var p *api.Problem
		if !errors.As(err, &p) || p.Type != api.ProblemNotLeader {
			t.Errorf("got %v, want that there is no leader", err)
		}
	})
}
