package rest_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/controlplane/audit"
	"github.com/tunemesh/tunemesh/controlplane/rest"
)

// auditedMesh returns a mesh with an audit log.
func auditedMesh(t *testing.T) *mesh {
	t.Helper()
	term, end := context.WithCancel(context.Background())
	done := make(chan struct{})
	m := newMesh(t, func(c *rest.Config) {
		log := audit.New(audit.Config{Raft: c.Raft, Store: c.Store,
			Objects: c.Objects.(audit.Objects), Clock: time.Now, Log: slog.New(slog.DiscardHandler)})
		c.Audit = log
		go func() { defer close(done); log.Run(term) }()
	})
	t.Cleanup(func() { end(); <-done })
	return m
}

func (m *mesh) auditLog(t *testing.T) []api.AuditEntry {
	t.Helper()
	var out []api.AuditEntry
	if err := m.client(api.RoleAdmin).Audit(t.Context(), client.AuditQuery{Oldest: true},
		func(e api.AuditEntry) bool { out = append(out, e); return true }); err != nil {
		t.Fatal(err)
	}
	return out
}

func TestTheAuditLogSaysWhoDidWhatFromWhere(t *testing.T) {
	m := auditedMesh(t)
	job := running(t, m, 0) // with the agent's reports, which are not in the log
	if _, err := m.client(api.RoleUser).CancelJob(t.Context(), job, "secret reason"); err != nil {
		t.Fatal(err)
	}
	made := m.newToken(t, api.TokenRequest{Role: api.RoleUser, Name: "carl"})
	resp := m.send(t, "DELETE", "/api/v1/nodes/nobody", m.tokens[api.RoleAdmin], "")
	resp.Body.Close()
	m.status(t, "GET", "/api/v1/snapshot", m.tokens[api.RoleAdmin], "")
	m.status(t, "POST", "/api/v1/auth/session", "", `{"token":"tm_wrong_token"}`)
	for range 5 {
		m.status(t, "GET", "/api/v1/audit", m.tokens[api.RoleViewer], "")
		m.status(t, "GET", "/api/v1/jobs", "tm_wrong_token", "")
		m.status(t, "GET", "/api/v1/jobs", "", "")
	}
	want := []string{
		"user cancel-job job/" + job + " done 0",
		"admin create-token token/" + strings.TrimPrefix(made.Info.ID, "token/") + " done 0",
		"admin remove-node node/nobody not found 0",
		"admin save-snapshot  requested 0",
		" sign-in  wrong credentials 0",
		"viewer list-audit-log  forbidden 5",
		" list-jobs  wrong token 5",
	}
	for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(200 * time.Millisecond) {
		var chain api.AuditChain
		found, text, requests := 0, "", false
		for _, e := range m.auditLog(t) {
			if err := chain.Check(e); err != nil {
				t.Fatal(err)
			}
			data, _ := json.Marshal(e)
			text += string(data) + "\n"
			line := strings.Join([]string{e.Name, e.Action, e.Object, e.Result, string(rune('0' + e.Count))}, " ")
			for _, w := range want {
				if line == w {
					found++
				}
			}
			requests = requests || e.RequestID == resp.Header.Get("X-Request-Id")
			if e.Address != "127.0.0.1" || e.RequestID == "" || strings.HasPrefix(e.Action, "report") || e.Action == "heartbeat" {
				t.Errorf("unexpected entry %+v", e)
			}
		}
		if strings.Contains(text, "secret reason") || strings.Contains(text, made.Token) {
			t.Errorf("the log has secrets:\n%s", text)
		}
		if found == len(want) && requests {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("%d of these entries were found:\n%s\nin\n%s", found, strings.Join(want, "\n"), text)
		}
	}
	for query, status := range map[string]int{"?actor=user&action=cancel-job&object=" + job: 200,
		"?sort=at": 422, "?since=yesterday": 422, "?cursor=x": 422} {
		resp := m.send(t, "GET", "/api/v1/audit"+query, m.tokens[api.RoleAdmin], "")
		var page struct{ Items []api.AuditEntry }
		err := json.NewDecoder(resp.Body).Decode(&page)
		resp.Body.Close()
		if resp.StatusCode != status || err != nil || status == http.StatusOK && len(page.Items) != 1 {
			t.Errorf("%s: %s with %d entries, %v", query, resp.Status, len(page.Items), err)
		}
	}
}
