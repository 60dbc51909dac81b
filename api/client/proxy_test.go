package client_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/test/freeport"
)

// page responds like a proxy.
func page(status int, kind, text string) func(http.ResponseWriter, *http.Request) {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", kind)
		w.Header().Set("Server", "squid/5.7")
		w.WriteHeader(status)
		_, _ = w.Write([]byte(text))
	}
}

func TestAnAnswerOfAnotherProgramIsNotBlamedOnTheToken(t *testing.T) {
	for name, c := range map[string]struct {
		answer func(http.ResponseWriter, *http.Request)
		want   string
	}{
		"a proxy's error":   {page(403, "text/html", "<!DOCTYPE html>\n<html><head><TITLE>Access Denied</TITLE>"), "Access Denied"},
		"plain text":        {page(403, "text/plain", "blocked by policy 17\n"), "blocked by policy 17"},
		"a login page":      {page(200, "text/html", "<html><title>Sign in</title>"), "Sign in"},
		"nothing but a 407": {page(407, "text/html", ""), "407 Proxy Authentication Required"},
	} {
		t.Run(name, func(t *testing.T) {
			m, _ := start(t, c.answer)
			_, err := m.Jobs(t.Context())
			var p *api.Problem
			if !errors.As(err, &p) || p.Type != api.ProblemForeign ||
				!strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), "squid/5.7") {
				t.Errorf("got %v", err)
			}
		})
	}
	m, _ := start(t, refuse(403, api.Problem{Type: api.ProblemForbidden}))
	if _, err := m.Jobs(t.Context()); err == nil || strings.Contains(err.Error(), "another program") {
		t.Errorf("a refusal of Tunemesh: %v", err)
	}
}

// Go reads the proxy variables once per process, so this test runs itself in children.
func TestTheVariableThatSetTheProxyIsNamed(t *testing.T) {
	if server := os.Getenv("PROXY_TEST_SERVER"); server != "" {
		c := client.New(client.Config{Servers: []string{server}, Retries: -1})
		defer c.Close()
		_, err := c.Jobs(t.Context())
		var p *api.Problem
		var proxy *client.ProxyError
		switch {
		case errors.As(err, &p):
			t.Log(p.Hint)
		case errors.As(err, &proxy):
			t.Log(proxy.Error(), proxy.Hint())
		default:
			u, _ := url.Parse(server)
			t.Log(client.BypassHint(u))
		}
		return
	}
	denies := httptest.NewServer(http.HandlerFunc(page(403, "text/html", "<title>Denied</title>")))
	defer denies.Close()
	dead := fmt.Sprintf("http://127.0.0.1:%d", freeport.Reserve(t))
	for _, c := range []struct{ env, server, want string }{
		{"HTTP_PROXY=" + denies.URL + " no_proxy=.invalid", "http://mesh.invalid:7700",
			"no_proxy excludes this server from the proxy in HTTP_PROXY"},
		{"HTTP_PROXY=" + denies.URL, "http://mesh.example:7700", "because of the environment variable HTTP_PROXY; to connect directly, add mesh.example to NO_PROXY"},
		{"https_proxy=" + denies.URL, "https://10.0.0.5:7700",
			"refuses to connect to 10.0.0.5:7700: 403 Forbidden requests to this server go through " + denies.URL + " because of the environment variable https_proxy"},
		{"http_proxy=" + dead, "http://mesh.example:7700", "the proxy " + dead + " does not respond"},
	} {
		child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
		child.Env = append(strings.Fields(c.env), "PROXY_TEST_SERVER="+c.server)
		out, err := child.CombinedOutput()
		if err != nil || !strings.Contains(string(out), c.want) {
			t.Errorf("%s: %v, %s\nwant %s", c.env, err, out, c.want)
		}
	}
}
