package rest

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
)

// targetGroup is one entry of the Prometheus HTTP service discovery
// (prometheus.io/docs/prometheus/latest/http_sd).
type targetGroup struct {
	Targets []string          `json:"targets" example:"10.0.0.7:7704"`
	Labels  map[string]string `json:"labels"`
}

type targetsOut struct {
	Body []targetGroup
}

// discoverTargets lists the metrics endpoints of servers and approved nodes. An agent that serves
// metrics only on its loopback interface is listed only if the whole mesh runs on one machine.
func (s *Server) discoverTargets(ctx context.Context, in *readIn) (*targetsOut, error) {
	groups := []targetGroup{}
	oneMachine := true
	for _, server := range s.view(ctx).Servers() {
		u, err := url.Parse(server.HTTPAddress)
		if err != nil || u.Host == "" {
			continue
		}
		oneMachine = oneMachine && isLoopback(u.Hostname())
		labels := map[string]string{"role": "controlplane", "server_id": server.ID, "__scheme__": u.Scheme}
		if server.Replica {
			labels["replica"] = "true" // an autoscaler may stop it, so no alert fires when it is gone
		}
		groups = append(groups, targetGroup{Targets: []string{u.Host}, Labels: labels})
	}
	for _, n := range s.view(ctx).Nodes() {
		host, ok := hostOf(n.Capability.MetricsAddr)
		if n.Approval != "" || !ok || isLoopback(host) && !oneMachine {
			continue
		}
		groups = append(groups, targetGroup{Targets: []string{n.Capability.MetricsAddr}, Labels: map[string]string{
			"role": "nodeagent", "node_id": n.ID, "node": n.Name, "__scheme__": "http",
		}})
	}
	slices.SortFunc(groups, func(a, b targetGroup) int {
		return cmp.Or(cmp.Compare(a.Labels["role"], b.Labels["role"]), cmp.Compare(a.Targets[0], b.Targets[0]))
	})
	return &targetsOut{groups}, nil
}

// nodeAddress is callerAddress, but also recognizes a forwarded request in a cluster without TLS.
func (s *Server) nodeAddress(r *http.Request) netip.Addr {
	if a, err := netip.ParseAddr(r.Header.Get("X-Forwarded-For")); err == nil && s.byServer(r) {
		return a
	}
	return callerAddress(r)
}

// hostOf returns the host of HOST:PORT.
func hostOf(addr string) (string, bool) {
	host, port, err := net.SplitHostPort(addr)
	return host, err == nil && host != "" && port != "" && port != "0"
}

func isLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
