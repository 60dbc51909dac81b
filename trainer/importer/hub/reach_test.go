package hub_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/test/freeport"
	"github.com/tunemesh/tunemesh/trainer/importer/hub"
)

func TestAnInvalidEndpointIsRefused(t *testing.T) {
	for _, endpoint := range []string{"127.0.0.1:8080", "localhost:8080", "hub.example", "ftp://hub.example", "https://", "http://%zz"} {
		_, err := hub.New(hub.Config{Endpoint: endpoint})
		if err == nil || !strings.Contains(err.Error(), "HF_ENDPOINT") ||
			!strings.Contains(err.Error(), endpoint) || !strings.Contains(err.Error(), "http://") {
			t.Errorf("%s: %v", endpoint, err)
		}
	}
	for _, endpoint := range []string{"", "https://huggingface.co", "http://127.0.0.1:8080/hub/"} {
		if _, err := hub.New(hub.Config{Endpoint: endpoint}); err != nil {
			t.Errorf("%s: %v", endpoint, err)
		}
	}
}

// unreachable tries to download from a hub that does not respond. notices are the calls of
// Config.Waiting.
func unreachable(t *testing.T, endpoint string, transport *http.Transport) (notices []string, err error) {
	t.Helper()
	defer transport.CloseIdleConnections()
	c := client(t, hub.Config{Endpoint: endpoint, Client: &http.Client{Transport: transport},
		Sleep:   func(ctx context.Context, _ time.Duration) error { return ctx.Err() },
		Waiting: func(err error, pause time.Duration) { notices = append(notices, err.Error()+", "+pause.String()) }})
	src, err := hub.Parse("hf:org/model")
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.Fetch(context.Background(), src, t.TempDir(), hub.Hooks{})
	return notices, err
}

// If the hub cannot be reached, the client tries again and calls Waiting each time. Then it
// returns an error that names the hub and what to check.
func TestAHubThatCannotBeReached(t *testing.T) {
	endpoint := fmt.Sprintf("http://127.0.0.1:%d", freeport.Reserve(t))
	notices, err := unreachable(t, endpoint, &http.Transport{})
	var unavailable *hub.UnavailableError
	if !errors.As(err, &unavailable) || !strings.Contains(err.Error(),
		"the hub at "+endpoint+" cannot be reached: connection refused (after 6 tries)") || !strings.Contains(err.Error(), "HF_ENDPOINT") {
		t.Errorf("%v", err)
	}
	if len(notices) != 5 || !strings.Contains(notices[0], "connection refused, 1s") || !strings.HasSuffix(notices[4], ", 16s") {
		t.Errorf("notices %q", notices)
	}
}

// A wrong host name, certificate or scheme is reported at once, without other tries.
func TestPermanentErrorsAreNotRetried(t *testing.T) {
	unknownHost := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		return nil, &net.DNSError{Err: "no such host", Name: "hub.example", IsNotFound: true}
	}}
	tls, plain := httptest.NewUnstartedServer(http.NotFoundHandler()), httptest.NewServer(http.NotFoundHandler())
	tls.Config.ErrorLog = log.New(io.Discard, "", 0)
	tls.StartTLS()
	defer tls.Close()
	defer plain.Close()
	for endpoint, c := range map[string]struct {
		transport *http.Transport
		want      string
	}{
		"https://hub.example": {unknownHost, "the host name does not exist"},
		tls.URL:               {&http.Transport{}, "SSL_CERT_FILE"},
		strings.Replace(plain.URL, "http:", "https:", 1): {&http.Transport{}, "uses http, not https"},
	} {
		notices, err := unreachable(t, endpoint, c.transport)
		var fault *hub.Error
		if !errors.As(err, &fault) || !strings.Contains(err.Error(), c.want) ||
			!strings.Contains(err.Error(), "HF_ENDPOINT") || len(notices) > 0 {
			t.Errorf("%s: %v after %q, want %q", endpoint, err, notices, c.want)
		}
	}
}
