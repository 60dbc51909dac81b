package nodeagent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
)

// desk hands out requests and takes answers.
type desk struct {
	ControlPlane
	requests chan api.ServingRequest
	answers  chan string
}

func (d desk) NextRequest(ctx context.Context, _ uint64, _ time.Duration) (api.ServingRequest, error) {
	select {
	case r, open := <-d.requests:
		if !open {
			return r, errors.New("connection refused")
		}
		return r, nil
	case <-ctx.Done():
		return api.ServingRequest{}, ctx.Err()
	}
}

func (d desk) AnswerRequest(_ context.Context, _ uint64, id string, status int, _ string, body io.Reader) error {
	data, err := io.ReadAll(body)
	d.answers <- fmt.Sprintf("%s %d %s", id, status, data)
	return err
}

func TestRequestsReachAServedModelOnceItIsLoaded(t *testing.T) {
	stage := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.Header.Get("Authorization") != "Bearer s3cret" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		fmt.Fprintf(w, "echo %s", body)
	}))
	defer stage.Close()
	d := desk{requests: make(chan api.ServingRequest, 2), answers: make(chan string, 2)}
	r := &runner{a: &Agent{cp: d, cfg: Config{RetryBase: time.Millisecond, RetryMax: time.Millisecond}},
		p: paths{root: t.TempDir()}, log: slog.New(slog.DiscardHandler)}
	ended, done := make(chan struct{}), make(chan struct{})
	go func() { defer close(done); r.passRequests(t.Context(), ended) }()
	d.requests <- api.ServingRequest{ID: "1", Body: json.RawMessage(`{}`)}
	select {
	case a := <-d.answers:
		t.Fatalf("an answer before the model is loaded: %s", a)
	case <-time.After(50 * time.Millisecond):
	}
	data, err := json.Marshal(contract.Serving{URL: stage.URL, Secret: "s3cret"})
	if err == nil {
		err = errors.Join(os.MkdirAll(r.p.scratch(), 0o700), os.WriteFile(filepath.Join(r.p.scratch(), contract.ServingFile), data, 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	if got := <-d.answers; got != "1 200 echo {}" {
		t.Errorf("got %q", got)
	}
	stage.Close()
	d.requests <- api.ServingRequest{ID: "2", Body: json.RawMessage(`{}`)}
	if got := <-d.answers; got[:5] != "2 502" {
		t.Errorf("the stage is gone: %q", got)
	}
	close(ended)
	<-done
}
