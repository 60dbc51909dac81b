package client

import (
	"context"
	"net/http"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// AuditQuery selects entries of the audit log. Empty fields select everything.
type AuditQuery struct {
	Actor, Action, Object string
	Since, Until          time.Time
	Oldest                bool // the oldest entries first instead of the newest
}

// Audit calls fn for each entry of the audit log until fn returns false.
func (c *Client) Audit(ctx context.Context, q AuditQuery, fn func(api.AuditEntry) bool) error {
	query := params("limit", 1000, "actor", q.Actor, "action", q.Action, "object", q.Object)
	for name, at := range map[string]time.Time{"since": q.Since, "until": q.Until} {
		if !at.IsZero() {
			query.Set(name, at.Format(time.RFC3339))
		}
	}
	if q.Oldest {
		query.Set("sort", "seq")
	}
	return pages(ctx, c, call{method: http.MethodGet, path: "/api/v1/audit", query: query}, func(p page[api.AuditEntry]) string {
		for _, e := range p.Items {
			if !fn(e) {
				return ""
			}
		}
		return p.Next
	})
}
