package rest

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/audit"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Audit is the audit log. *audit.Log implements it.
type Audit interface {
	// Record appends an event at once.
	Record(ctx context.Context, e api.AuditEvent) error
	// RecordSoon appends an event within seconds. Equal ones become one entry.
	RecordSoon(e api.AuditEvent)
	// Read returns entries, and the position after which to continue or 0.
	Read(ctx context.Context, q audit.Query) ([]api.AuditEntry, uint64, error)
}

const requestIDHeader = "X-Request-Id"

// requested lists the operations that change the mesh, or reveal its secrets, without a command in the
// Raft log. They are recorded before they run, because some of them change the leader or the log.
var requested = map[string]bool{
	"save-snapshot": true, "restore-snapshot": true, "download-backup": true,
	"transfer-leadership": true, "leave": true, "remove-server": true,
}

// operations returns the operationId of each route, by pattern.
func (s *Server) operations() map[string]string {
	out := map[string]string{}
	for _, a := range []huma.API{s.api, s.internal} {
		for path, item := range a.OpenAPI().Paths {
			for _, o := range []*huma.Operation{item.Get, item.Put, item.Post, item.Patch, item.Delete} {
				if o != nil {
					out[o.Method+" "+path] = o.OperationID
				}
			}
		}
	}
	return out
}

// audited tells the commands of a request who sends it, and records the request if it is refused for
// lack of a valid token, a password or a permission.
func (s *Server) audited(next http.Handler) http.Handler {
	operations := s.operations()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		pattern := s.route(r)
		action := operations[strings.Replace(pattern, "...}", "}", 1)]
		if action == "" {
			next.ServeHTTP(w, r)
			return
		}
		e := &api.AuditEvent{At: s.Clock().UTC(), Address: callerAddress(r).Unmap().String(), RequestID: rand.Text()[:16], Action: action}
		w.Header().Set(requestIDHeader, e.RequestID)
		r = r.WithContext(state.WithActor(r.Context(), e))
		seen := &statusWriter{ResponseWriter: w, status: http.StatusOK}
		next.ServeHTTP(seen, r)
		if seen.status != http.StatusUnauthorized && seen.status != http.StatusForbidden {
			return
		}
		refusal := audit.Refusal{
			Authorization: r.Header.Get("Authorization"), Object: objectOf(pattern, r.URL.Path),
			Forbidden: seen.status == http.StatusForbidden, SigningIn: strings.HasPrefix(r.URL.Path, "/api/v1/auth/"),
		}
		if event, ok := refusal.Event(*e, s.whole); ok {
			s.Audit.RecordSoon(event)
		}
	})
}

// identified completes the event of audited once the caller is known.
func (s *Server) identified(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		caller, e := auth.Caller(r.Context()), state.Actor(r.Context())
		switch {
		case e == nil:
		case caller.NodeID != "" || s.rules[s.route(r)] == auth.Peer:
			// What agents and servers do by themselves is not for the audit log.
			r = r.WithContext(state.WithActor(r.Context(), nil))
		default:
			audit.SetCaller(e, s.whole, caller)
			if requested[e.Action] {
				event := *e
				event.Object, event.Result = objectOf(s.route(r), r.URL.Path), audit.Requested
				if isStale(r) {
					// Not at once: with each entry the state changes, and whoever compares the states of
					// several servers would never find them equal.
					s.Audit.RecordSoon(event)
				} else if err := s.Audit.Record(r.Context(), event); err != nil {
					s.Log.Warn("cannot reach the leader; the audit entry will be written later", "action", e.Action, "user", e.Name, "error", err)
					s.Audit.RecordSoon(event)
				}
			}
		}
		next.ServeHTTP(w, r)
	})
}

// objectOf returns the object that a path names, as KIND/ID: node/n1 for /api/v1/nodes/n1/load.
func objectOf(pattern, path string) string {
	_, pattern, _ = strings.Cut(pattern, " ")
	names, values := strings.Split(pattern, "/"), strings.Split(path, "/")
	for i, name := range names {
		if strings.HasPrefix(name, "{") && i < len(values) {
			return fmt.Sprintf("%s/%.128s", strings.TrimSuffix(names[i-1], "s"), values[i])
		}
	}
	return ""
}

// auditOrder only describes the order. The log is too long to sort.
var auditOrder = order[api.AuditEntry]{by: map[string]func(api.AuditEntry) string{"seq": nil}}

type listAuditIn struct {
	ListParams
	Actor  string `query:"actor" maxLength:"256" doc:"only what this user or token did: its id, or a part of its name"`
	Action string `query:"action" maxLength:"64" doc:"only this action, such as submit-job"`
	Object string `query:"object" maxLength:"512" doc:"only what was done to this object: its id, or KIND/ID"`
	Since  string `query:"since" maxLength:"64" doc:"only entries from this time on (RFC 3339)" example:"2026-12-01T00:00:00Z"`
	Until  string `query:"until" maxLength:"64" doc:"only entries up to this time (RFC 3339)"`
}

func (s *Server) listAudit(ctx context.Context, in *listAuditIn) (*listOut[api.AuditEntry], error) {
	q := audit.Query{Oldest: in.Sort == "seq", Limit: in.Limit, Actor: in.Actor, Action: in.Action, Object: in.Object}
	sort := "-seq"
	if q.Oldest {
		sort = "seq"
	} else if in.Sort != "" && in.Sort != sort {
		return nil, problem.Field("sort", "cannot be %.100q; there are seq and -seq", in.Sort)
	}
	for _, t := range []struct {
		name, text string
		to         *time.Time
	}{{"since", in.Since, &q.Since}, {"until", in.Until, &q.Until}} {
		if t.text == "" {
			continue
		}
		at, err := time.Parse(time.RFC3339, t.text)
		if err != nil {
			return nil, problem.Field(t.name, "is %.100q, want a time such as 2026-12-01T00:00:00Z", t.text)
		}
		*t.to = at
	}
	if in.Cursor != "" {
		position, err := openCursor(in.Cursor, sort)
		if err != nil {
			return nil, err
		}
		if q.After, err = strconv.ParseUint(position, 10, 64); err != nil {
			return nil, problem.Field("cursor", "is not from a list: use the value of next")
		}
	}
	entries, next, err := s.Audit.Read(ctx, q)
	if err != nil {
		return nil, problem.Unavailable("%v", err).
			WithHint("check the object store; the other entries can be read with since and until")
	}
	out := listed(entries)
	if next > 0 {
		out.Body.Next = cursor(sort, strconv.FormatUint(next, 10))
	}
	return out, nil
}
