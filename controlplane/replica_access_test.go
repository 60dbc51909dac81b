package controlplane_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
)

// A read replica refuses a token as soon as it is revoked. Once it is removed from the cluster, it learns
// of no revocation, so it serves nothing anymore, and accepts no data.
func TestAReadReplicaKnowsWhoHasAccess(t *testing.T) {
	if testing.Short() {
		t.Skip("slow: make suite NAME=full runs it")
	}
	t.Parallel()
	store := startStore(t, t.TempDir())
	defer store.Close()
	first := open(t, withStore(t, store))
	defer closing(t, first)()
	admin, done := user(t, first)
	defer done()
	made, err := admin.CreateToken(t.Context(), api.TokenRequest{Role: api.RoleServer, MaxUses: 1})
	if err != nil {
		t.Fatal(err)
	}
	c := joining(t, first, "replica", made.Token)
	c.Replica = true
	replica := open(t, c)
	defer closing(t, replica)()

	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	reader := func() (*client.Client, api.TokenReply) {
		t.Helper()
		made, err := admin.CreateToken(t.Context(), api.TokenRequest{Role: api.RoleUser})
		if err != nil {
			t.Fatal(err)
		}
		return client.New(client.Config{Servers: []string{replica.URL()},
			Token: made.Token, HTTP: &http.Client{Transport: transport}, Retries: -1}), made
	}
	for range 20 {
		at, token := reader()
		if _, err := at.Datasets(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := admin.RevokeToken(t.Context(), token.Info.ID); err != nil {
			t.Fatal(err)
		}
		var p *api.Problem
		if _, err := at.Datasets(t.Context()); !errors.As(err, &p) || p.Status != http.StatusUnauthorized {
			t.Fatalf("a revoked token: %v", err)
		}
	}

	at, token := reader()
	uploaded, err := at.UploadDataset(t.Context(), "y.csv", strings.NewReader("text,label\nhello,b\n"), 19)
	if err != nil {
		t.Fatal(err)
	}
	var by []string
	err = admin.Audit(t.Context(), client.AuditQuery{Object: "dataset/" + uploaded.ID}, func(e api.AuditEntry) bool {
		by = append(by, e.TokenID+" from "+e.Address)
		return true
	})
	if err != nil || len(by) != 1 || by[0] != token.Info.ID+" from 127.0.0.1" {
		t.Errorf("the audit log says that the dataset came from %q, %v", by, err)
	}
	if _, err := admin.RemovePeer(t.Context(), "replica", false); err != nil {
		t.Fatal(err)
	}
	if err := admin.RevokeToken(t.Context(), token.Info.ID); err != nil {
		t.Fatal(err)
	}
	stale := func() (int, string) {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, replica.URL()+"/api/v1/datasets?stale=true", nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", "Bearer "+token.Token)
		resp, err := (&http.Client{Transport: transport}).Do(req)
		if err != nil {
			return 0, err.Error()
		}
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body)
		return resp.StatusCode, string(text)
	}
	began := time.Now()
	for {
		status, text := stale()
		if status != http.StatusOK {
			t.Logf("after %s: %d %s", time.Since(began), status, text)
			break
		}
		if time.Since(began) > 20*time.Second {
			t.Errorf("a removed replica still accepts a revoked token: %s", text)
			break
		}
		time.Sleep(200 * time.Millisecond)
	}
	limited, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	_, err = at.UploadDataset(limited, "x.csv", strings.NewReader("text,label\nhello,a\n"), 19)
	if p := new(api.Problem); !errors.As(err, &p) || p.Status != http.StatusServiceUnavailable && p.Status != http.StatusUnauthorized {
		t.Errorf("a removed replica gets data from a revoked token: %v", err)
	}
	if list, err := admin.Datasets(t.Context()); err != nil || len(list) != 1 {
		t.Errorf("the cluster has %v, %v", list, err)
	}
}
