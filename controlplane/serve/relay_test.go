package serve

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/tunemesh/tunemesh/controlplane/problem"
)

func newRelay() *Relay { return &Relay{Ended: func(string) bool { return false }} }

func status(err error) int {
	if p, ok := errors.AsType[*problem.Error](err); ok {
		return p.Status
	}
	return 0
}

func TestOnlyTheAgentOfADeploymentRespondsAndOnlyOnce(t *testing.T) {
	for body, want := range map[io.Reader]error{
		strings.NewReader("hello"): nil,
		io.MultiReader(strings.NewReader("hello"), iotest.ErrReader(io.ErrUnexpectedEOF)): ErrBroken,
	} {
		r, w, forwarded := newRelay(), httptest.NewRecorder(), make(chan error)
		go func() { forwarded <- r.Forward(t.Context(), w, "j", []byte("{}")) }()
		request, response := r.Next(t.Context(), "j"), Response{Status: http.StatusTeapot, Body: body, Abort: func() {}}
		if err := r.Respond("another", request.ID, response); status(err) != http.StatusNotFound {
			t.Errorf("the agent of another deployment: %v", err)
		}
		if agent, client := r.Respond("j", request.ID, response), <-forwarded; agent != want || client != want {
			t.Errorf("the agent gets %v and the client %v, want %v", agent, client, want)
		}
		if w.Code != http.StatusTeapot || w.Body.String() != "hello" {
			t.Errorf("the client has %d %q", w.Code, w.Body)
		}
		if err := r.Respond("j", request.ID, response); status(err) != http.StatusNotFound {
			t.Errorf("a second response: %v", err)
		}
	}
}

func TestRequestsWaitInABoundedQueueForALimitedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, began, results := newRelay(), time.Now(), make(chan error)
		for range maxWaiting + 1 {
			go func() { results <- r.Forward(t.Context(), nil, "j", nil) }()
		}
		if err := <-results; status(err) != http.StatusTooManyRequests || r.Ready("j") {
			t.Errorf("one request too many: %v; ready: %t", err, r.Ready("j"))
		}
		if r.Next(t.Context(), "j"); !r.Ready("j") {
			t.Error("not ready although an agent has just polled")
		}
		for range maxWaiting - 1 {
			if err := <-results; err != ErrNotReady || time.Since(began) != startTime {
				t.Errorf("a request that no agent took: %v after %v", err, time.Since(began))
			}
		}
		if err := <-results; status(err) != http.StatusGatewayTimeout || time.Since(began) != responseTime || r.Ready("j") {
			t.Errorf("a request without a response: %v after %v; ready: %t", err, time.Since(began), r.Ready("j"))
		}
		poll, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if request := r.Next(poll, "j"); request.ID != "" {
			t.Error("the agent gets a request whose client has gone")
		}
	})
}

// The leader once kept the queues of ended deployments until it stopped.
func TestTheQueueOfAnEndedDeploymentIsDropped(t *testing.T) {
	gone := map[string]bool{}
	r := &Relay{Ended: func(job string) bool { return gone[job] }}
	of := func(job string) *queue { return r.with(job, func(*queue) {}) }
	first := of("job_1")
	if of("job_2"); of("job_1") != first {
		t.Error("a running deployment got another queue")
	}
	gone["job_1"] = true
	if of("job_3"); len(r.byJob) != 2 || r.byJob["job_1"] != nil {
		t.Errorf("%d queues are left, want those of the two running deployments", len(r.byJob))
	}
}
