package worker

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/wait"
	"github.com/tunemesh/tunemesh/nodeagent/launcher"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/remote"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// passRequests passes requests to the model that the command serves, if it serves one. It returns when
// ctx ends.
func (w *worker) passRequests(ctx context.Context, parts []launcher.Part) {
	var running sync.WaitGroup
	defer running.Wait()
	to, ok := w.awaitServing(ctx, parts)
	for n := 0; ok && ctx.Err() == nil; {
		var next remote.Request
		if err := w.agent.once(ctx, http.MethodGet, "request", nil, nil, &next); err != nil {
			_ = wait.Sleep(ctx, backoff(n))
			n++
			continue
		}
		if n = 0; next.ID != "" {
			running.Go(func() { w.pass(ctx, to, next) })
		}
	}
}

// awaitServing waits until the command says where it listens.
func (w *worker) awaitServing(ctx context.Context, parts []launcher.Part) (to contract.Serving, ok bool) {
	for ; ctx.Err() == nil; _ = wait.Sleep(ctx, 500*time.Millisecond) {
		for _, part := range parts {
			if part.Use != launcher.UseScratch {
				continue
			}
			data, err := stagefile.ReadFile(filepath.Join(w.paths.part(part.Name), contract.ServingFile))
			if err == nil && json.Unmarshal(data, &to) == nil {
				return to, true
			}
		}
	}
	return to, false
}

// local connects to the command, never through a proxy.
var local = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// pass sends a request to the command, and its response to the agent as it arrives.
func (w *worker) pass(ctx context.Context, to contract.Serving, request remote.Request) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, to.URL, bytes.NewReader(request.Body))
	if err != nil {
		w.log.Error("the stage serves its model at an invalid address", "url", to.URL, "error", err)
		return
	}
	req.Header.Set("Authorization", "Bearer "+to.Secret)
	req.Header.Set("Content-Type", "application/json")
	answer := url.Values{"id": {request.ID}, "status": {strconv.Itoa(http.StatusBadGateway)}}
	body, kind := io.Reader(http.NoBody), "application/json"
	resp, err := local.Do(req)
	if err == nil {
		defer resp.Body.Close()
		answer.Set("status", strconv.Itoa(resp.StatusCode))
		body, kind = resp.Body, resp.Header.Get("Content-Type")
	} else {
		w.log.Warn("the model does not respond", "error", err)
	}
	back, err := http.NewRequestWithContext(ctx, http.MethodPost, w.agent.link("answer", answer), body)
	if err != nil {
		return
	}
	back.Header.Set("Content-Type", kind)
	if done, err := w.agent.http.Do(back); err == nil {
		_ = done.Body.Close()
	} else if ctx.Err() == nil {
		w.log.Warn("a response of the model did not arrive", "error", err)
	}
}
