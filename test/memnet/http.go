package memnet

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// Serve runs an HTTP server until the end of the test, and returns its URL.
func Serve(t testing.TB, h http.Handler) string {
	s := &httptest.Server{Listener: Listen(), Config: &http.Server{Handler: h}}
	s.Start()
	t.Cleanup(s.Close)
	return s.URL
}

// Transport returns a transport that reaches the servers of this package until the end of the test.
func Transport(t testing.TB) *http.Transport {
	transport := &http.Transport{DialContext: DialContext}
	t.Cleanup(transport.CloseIdleConnections)
	return transport
}

// ReplaceDefaultTransport is for code that uses http.DefaultTransport. The test must not be parallel.
func ReplaceDefaultTransport(t testing.TB) {
	old := http.DefaultTransport
	http.DefaultTransport = Transport(t)
	t.Cleanup(func() { http.DefaultTransport = old })
}
