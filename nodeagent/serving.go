package nodeagent

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"path/filepath"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/wait"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

const (
	// servingPoll is how often to look whether the stage has loaded its model.
	servingPoll = 200 * time.Millisecond
	// requestWait is how long a poll for requests may wait.
	requestWait = 50 * time.Second
)

// passRequests passes requests to the model that the stage serves. The control plane cannot reach this
// machine, so the agent asks for them. It returns when the stage has ended.
func (r *runner) passRequests(ctx context.Context, ended <-chan struct{}) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() {
		select {
		case <-ended:
			cancel()
		case <-ctx.Done():
		}
	})
	to, ok := r.awaitServing(ctx)
	for failures := 0; ok && ctx.Err() == nil; {
		next, err := r.a.cp.NextRequest(ctx, r.as.Fence, requestWait)
		switch {
		case isStale(err):
			return // the heartbeat stops the stage
		case err != nil:
			_ = wait.Sleep(ctx, r.a.backoff(failures))
			failures++
			continue
		}
		if failures = 0; next.ID != "" {
			running.Go(func() { r.pass(ctx, to, next) })
		}
	}
	cancel()
}

// awaitServing returns where the stage listens, once it does.
func (r *runner) awaitServing(ctx context.Context) (to contract.Serving, ok bool) {
	for {
		data, err := stagefile.ReadFile(filepath.Join(r.p.scratch(), contract.ServingFile))
		if err == nil && json.Unmarshal(data, &to) == nil {
			return to, true
		}
		if wait.Sleep(ctx, servingPoll) != nil {
			return to, false
		}
	}
}

// pass sends a request to the stage, and its response to the control plane as it arrives.
func (r *runner) pass(ctx context.Context, to contract.Serving, request api.ServingRequest) {
	ctx, cancel := context.WithCancel(ctx) // if the client has gone, the stage stops computing
	defer cancel()
	status, kind, body := http.StatusBadGateway, "application/json",
		io.Reader(bytes.NewReader([]byte(`{"error":{"message":"the model does not respond","code":502}}`)))
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, to.URL, bytes.NewReader(request.Body))
	if err == nil {
		req.Header.Set("Authorization", "Bearer "+to.Secret)
		req.Header.Set("Content-Type", "application/json")
		var resp *http.Response
		if resp, err = local.Do(req); err == nil {
			defer resp.Body.Close()
			status, kind, body = resp.StatusCode, resp.Header.Get("Content-Type"), resp.Body
		}
	}
	if err != nil {
		r.log.Warn("cannot pass a request to the served model", "error", err)
	}
	if err := r.a.cp.AnswerRequest(ctx, r.as.Fence, request.ID, status, kind, body); err != nil && ctx.Err() == nil {
		r.log.Debug("a response of the served model did not arrive", "error", err)
	}
}

// local connects to stages on this machine, never through a proxy.
var local = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
