package rest_test

import (
	"crypto/tls"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/rest"
)

func TestOnlyTheServersOwnNamesAreAnswered(t *testing.T) {
	hosts := rest.Hosts{
		Names: []string{"cp1.example.org", "*.lab"}, Setting: "--allowed-host",
		Trusted: func(r *http.Request) bool { return r.Header.Get("Peer") != "" },
	}
	h := hosts.Wrap(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	ask := func(host string, change func(*http.Request)) *httptest.ResponseRecorder {
		r := httptest.NewRequest(http.MethodGet, "/metrics", nil)
		r.Host = host
		if change != nil {
			change(r)
		}
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		return w
	}
	for _, host := range []string{"localhost:7700", "mesh.localhost", "127.0.0.1:7700", "10.0.0.5:7700",
		"[::1]:7700", "::1", "CP1.example.org:7700", "cp1.example.org.", "anna.lab:80", ""} {
		if w := ask(host, nil); w.Code != http.StatusOK {
			t.Errorf("%q: %d %s", host, w.Code, w.Body)
		}
	}
	for _, host := range []string{"attacker.example:7700", "example.org", "x.cp1.example.org",
		"lab", "127.0.0.1.attacker.example", "localhost.attacker.example", "notlab"} {
		w := ask(host, nil)
		var p api.Problem
		if err := json.Unmarshal(w.Body.Bytes(), &p); err != nil ||
			w.Code != http.StatusMisdirectedRequest || !strings.Contains(p.Hint, "--allowed-host") {
			t.Errorf("%q: %d %s (%v)", host, w.Code, w.Body, err)
		}
	}
	// A client that pins the cluster's CA may use any name, but only the one of its connection.
	secure := func(r *http.Request) { r.TLS = &tls.ConnectionState{ServerName: "anna.example"} }
	if a, b := ask("anna.example:7700", secure).Code, ask("attacker.example", secure).Code; a != http.StatusOK ||
		b != http.StatusMisdirectedRequest {
		t.Errorf("over TLS: %d for the name of the connection, %d for another", a, b)
	}
	if code := ask("attacker.example", func(r *http.Request) { r.Header.Set("Peer", "1") }).Code; code != http.StatusOK {
		t.Errorf("another server: %d", code)
	}
}
