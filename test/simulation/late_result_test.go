package simulation

import (
	"context"
	"math/rand/v2"
	"net/http/httptrace"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
)

// A result is on its way for a few milliseconds, so a fault at a planned time almost never hits
// one. The fault in this file waits for that moment instead.

// watchedClient is an agent's client. It tells the nemesis when a result is on its way.
type watchedClient struct {
	*client.Client
	agent *agent
}

// ReportAttempt implements nodeagent.ControlPlane.
func (c watchedClient) ReportAttempt(ctx context.Context, fence uint64, r api.AttemptReport) error {
	if r.State == api.AttemptSucceeded || r.State == api.AttemptFailed {
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) {
			select {
			case c.agent.mesh.results <- c.agent:
			default: // no fault waits for it
			}
		}})
	}
	return c.Client.ReportAttempt(ctx, fence, r)
}

// cutNextResult cuts off the next agent that sends a result. The cut comes first, because
// simulated time stands still until it is made. The result arrives when the link heals.
func (x *nemesis) cutNextResult(f fault) {
	m := x.mesh
	select {
	case a := <-m.results:
		undo := m.cut([]string{a.host.name}, m.hostNames(), true)
		m.log.Info("FAULT", "what", f.String(), "node", a.name)
		x.count(f)
		time.Sleep(f.holds)
		m.log.Info("UNDO", "what", f.String())
		undo()
	case <-x.over:
	}
}

// pastLease returns a time that is longer than a lease (20 s), but shorter than an agent waits for
// a response (30 s).
func pastLease(r *rand.Rand) time.Duration {
	return 22*time.Second + time.Duration(r.Int64N(int64(7*time.Second)))
}
