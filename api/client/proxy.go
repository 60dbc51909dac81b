package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/tunemesh/tunemesh/api"
)

// ProxyError is the error of a request that a proxy did not forward.
type ProxyError struct {
	Proxy  string // its address
	Server string // host and port of the server that it should have connected to
	// Variable is the environment variable that set the proxy.
	Variable string
	// Status is the proxy's response, such as "403 Forbidden"; empty if it does not respond.
	Status string
	Err    error
}

func (e *ProxyError) Error() string {
	if e.Status != "" {
		return fmt.Sprintf("the proxy %s refuses to connect to %s: %s", e.Proxy, e.Server, e.Status)
	}
	return fmt.Sprintf("the proxy %s does not respond", e.Proxy)
}

func (e *ProxyError) Unwrap() error { return e.Err }

// Hint says how to connect without the proxy.
func (e *ProxyError) Hint() string { return noProxy(e.Proxy, e.Variable, e.Server) }

func noProxy(proxy, variable, server string) string {
	host, _, err := net.SplitHostPort(server)
	if err != nil {
		host = server
	}
	return fmt.Sprintf("requests to this server go through %s because of the environment variable %s; to connect directly, add %s to NO_PROXY", proxy, variable, host)
}

// proxyOf returns the proxy for a URL, without its password, and the environment variable that
// sets it. Both are empty without a proxy.
func proxyOf(u *url.URL) (proxy, variable string) {
	p, err := http.ProxyFromEnvironment(&http.Request{URL: u})
	if err != nil || p == nil {
		return "", ""
	}
	return p.Redacted(), setIn(u.Scheme + "_PROXY")
}

// setIn returns the spelling of an environment variable that is set, or "". Go prefers capital
// letters.
func setIn(variable string) string {
	for _, name := range []string{strings.ToUpper(variable), strings.ToLower(variable)} {
		if os.Getenv(name) != "" {
			return name
		}
	}
	return ""
}

// BypassHint explains that NO_PROXY excludes a server from the proxy that the environment sets. It
// returns "" if that is not so. Use it when the server cannot be reached.
func BypassHint(server *url.URL) string {
	proxy, except := setIn(server.Scheme+"_PROXY"), setIn("NO_PROXY")
	if used, _ := proxyOf(server); used != "" || proxy == "" || except == "" || loopback(server.Hostname()) {
		return ""
	}
	return fmt.Sprintf("the environment variable %s excludes this server from the proxy in %s; if it can be reached only through the proxy, change %s", except, proxy, except)
}

// loopback reports whether a host is this machine, which Go never connects to through a proxy.
func loopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// proxyFault returns a *ProxyError if err says that the proxy cannot be reached, otherwise err.
func proxyFault(u *url.URL, err error) error {
	var op *net.OpError
	var refused *ProxyError
	if errors.As(err, &refused) || !errors.As(err, &op) || op.Op != "proxyconnect" {
		return err
	}
	proxy, variable := proxyOf(u)
	return &ProxyError{Proxy: proxy, Variable: variable, Server: u.Host, Err: err}
}

// refusedTunnel turns a proxy's refusal to connect to an https server into a *ProxyError. It is an
// http.Transport.OnProxyConnectResponse.
func refusedTunnel(_ context.Context, _ *url.URL, connect *http.Request, resp *http.Response) error {
	if resp.StatusCode == http.StatusOK {
		return nil
	}
	proxy, variable := proxyOf(&url.URL{Scheme: "https", Host: connect.Host})
	return &ProxyError{Proxy: proxy, Variable: variable, Server: connect.Host, Status: resp.Status}
}

// foreign returns the problem of a response that is not from a Tunemesh server, or nil if it may be
// from one. Tunemesh responds in JSON; a proxy or a login page does not.
func foreign(resp *http.Response, data []byte) *api.Problem {
	text := bytes.TrimSpace(data)
	goServer := bytes.HasPrefix(text, []byte("404 page not found")) ||
		bytes.HasPrefix(text, []byte("Client sent an HTTP request to an HTTPS server"))
	if len(text) > 0 && text[0] == '{' || goServer {
		return nil
	}
	p := &api.Problem{Type: api.ProblemForeign, Status: resp.StatusCode}
	p.Title = fmt.Sprintf("%s did not respond; the response %q is from another program", resp.Request.URL.Host, resp.Status)
	if by := cmp.Or(resp.Header.Get("Via"), resp.Header.Get("Server")); by != "" {
		p.Title += ", " + by
	}
	p.Detail = headline(text)
	if proxy, variable := proxyOf(resp.Request.URL); proxy != "" {
		p.Hint = noProxy(proxy, variable, resp.Request.URL.Host)
	} else {
		p.Hint = "check the address; a reverse proxy, a firewall or a login page may stand before the server"
	}
	return p
}

// headline returns the title of an HTML page, or the first line of a text.
func headline(text []byte) string {
	lower := bytes.ToLower(text)
	if _, after, ok := bytes.Cut(lower, []byte("<title>")); ok {
		start := len(text) - len(after)
		if end := bytes.Index(after, []byte("</title>")); end >= 0 {
			return firstLine(text[start : start+end])
		}
	}
	if bytes.HasPrefix(text, []byte("<")) {
		return ""
	}
	return firstLine(text)
}

// readProblem converts an error response of any format into a problem document.
func readProblem(resp *http.Response) *api.Problem {
	data, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	var p api.Problem
	if json.Unmarshal(data, &p) != nil || p.Title == "" {
		if other := foreign(resp, data); other != nil {
			return other
		}
		p = api.Problem{Title: http.StatusText(resp.StatusCode), Detail: firstLine(data)}
	}
	p.Status = resp.StatusCode
	return &p
}

func isJSON(resp *http.Response) bool {
	return strings.Contains(resp.Header.Get("Content-Type"), "json")
}

func firstLine(data []byte) string {
	line, _, _ := bytes.Cut(bytes.TrimSpace(data), []byte("\n"))
	return string(line[:min(len(line), 200)])
}
