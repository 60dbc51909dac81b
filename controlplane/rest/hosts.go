package rest

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

// Hosts refuses requests for names that are not the server's. Otherwise a web page could let its own
// name resolve to the server's address and use the API through a visitor's browser (DNS rebinding).
// Addresses and loopback names are always allowed, because no page can be served under them by
// somebody else.
type Hosts struct {
	// Names are the server's names. *.example.org stands for all names that end in .example.org.
	Names []string
	// Trusted reports whether a request certainly comes from no browser. It may be nil.
	Trusted func(*http.Request) bool
	// Setting is the option with which an operator adds a name.
	Setting string
}

// Wrap passes requests for known names to next.
func (h Hosts) Wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := hostName(r.Host)
		// Over TLS, a browser has already refused the certificate for an unknown name, and our own
		// clients recognize the cluster by its CA.
		verified := r.TLS != nil && r.TLS.ServerName != "" && strings.EqualFold(r.TLS.ServerName, name)
		if verified || h.knows(name) || h.Trusted != nil && h.Trusted(r) {
			next.ServeHTTP(w, r)
			return
		}
		p := problem.New(http.StatusMisdirectedRequest, api.ProblemForbidden, "this server does not know the host name %q", name)
		p.Hint = "use the server's address, or start it with " + h.Setting + " " + name
		writeProblem(w, r, &p.Problem)
	})
}

func (h Hosts) knows(name string) bool {
	if _, err := netip.ParseAddr(name); err == nil || name == "" || name == "localhost" || strings.HasSuffix(name, ".localhost") {
		return true
	}
	return slices.ContainsFunc(h.Names, func(known string) bool {
		known = hostName(known)
		if suffix, ok := strings.CutPrefix(known, "*"); ok && strings.HasPrefix(suffix, ".") {
			return strings.HasSuffix(name, suffix)
		}
		return known == name
	})
}

// hostName returns the host of HOST or HOST:PORT in lower case.
func hostName(host string) string {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	return strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
}
