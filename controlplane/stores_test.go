package controlplane_test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/controlplane"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/trust"
)

// joining returns the configuration of a server that is started with only what `tunemesh token
// create --role server` prints: an address and a token.
func joining(t *testing.T, first *controlplane.Server, name, token string) controlplane.Config {
	t.Helper()
	c := config(t, t.TempDir())
	c.Name, c.Bootstrap, c.Join, c.JoinToken = name, false, []string{first.URL()}, token
	return c
}

func closing(t *testing.T, s *controlplane.Server) func() {
	return func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
}

// withStore returns the configuration of a first server that uses an object store of its own.
func withStore(t *testing.T, store *artifacts.Embedded) controlplane.Config {
	t.Helper()
	c := config(t, t.TempDir())
	c.Name, c.S3 = "first", store.Config()
	return c
}

// download returns the content of a dataset's file, read through one server.
func download(t *testing.T, s *controlplane.Server, token, id string) string {
	t.Helper()
	transport := &http.Transport{DisableKeepAlives: true}
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL()+"/api/v1/datasets/"+id+"/file?stale", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+token)
	get := func(req *http.Request) string {
		resp, err := (&http.Client{Transport: transport}).Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		data, err := io.ReadAll(resp.Body)
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatalf("GET %s: %s %v %s", req.URL.Path, resp.Status, err, data)
		}
		return string(data)
	}
	var file api.Artifact
	if err := json.Unmarshal([]byte(get(req)), &file); err != nil {
		t.Fatal(err)
	}
	if req, err = http.NewRequestWithContext(t.Context(), http.MethodGet, file.URL, nil); err != nil {
		t.Fatal(err)
	}
	return get(req)
}

func leads(t *testing.T, c *client.Client, name string) bool {
	t.Helper()
	list, err := c.Peers(t.Context())
	if err != nil {
		return false
	}
	for _, p := range list {
		if p.Leader && p.Name == name {
			return true
		}
	}
	return false
}

func votes(c *client.Client, ctx context.Context, n int) bool {
	list, err := c.Peers(ctx)
	voters := 0
	for _, p := range list {
		if p.Suffrage == api.Voter {
			voters++
		}
	}
	return err == nil && voters == n
}

// pair returns two servers that vote, and an admin who asks the first. The test closes the second.
func pair(t *testing.T) (first, second *controlplane.Server, admin *client.Client) {
	t.Helper()
	store := startStore(t, t.TempDir())
	t.Cleanup(func() { store.Close() })
	first = open(t, withStore(t, store))
	t.Cleanup(closing(t, first))
	admin, done := user(t, first)
	t.Cleanup(done)
	made, err := admin.CreateToken(t.Context(), api.TokenRequest{Role: api.RoleServer})
	if err != nil {
		t.Fatal(err)
	}
	second = open(t, joining(t, first, "second", made.Token))
	waitUntil(t, "the second server votes", func() bool { return votes(admin, t.Context(), 2) })
	return first, second, admin
}

// A server that joined with an address and a token once started its own private object store. It
// said that it was ready, and when it led, it could not find the files of any job.
func TestAServerThatJoinsUsesTheObjectStoreOfItsCluster(t *testing.T) {
	t.Parallel()
	store := startStore(t, t.TempDir())
	defer store.Close()
	first := open(t, withStore(t, store))
	defer closing(t, first)()
	admin, done := user(t, first)
	defer done()
	const data = "text,label\nhello,a\n"
	ds, err := admin.UploadDataset(t.Context(), "x.csv", strings.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	made, err := admin.CreateToken(t.Context(), api.TokenRequest{Role: api.RoleServer})
	if err != nil {
		t.Fatal(err)
	}
	c := joining(t, first, "second", made.Token)
	second := open(t, c)
	stop := closing(t, second)
	if _, err := os.Stat(filepath.Join(c.Dir, "s3")); err == nil {
		t.Error("the second server started an object store of its own")
	}
	token, err := first.AdminToken()
	if err != nil {
		t.Fatal(err)
	}
	waitUntil(t, "the second server votes", func() bool { return votes(admin, t.Context(), 2) })
	waitUntil(t, "the second server leads", func() bool {
		// Raft gives up a transfer after one election timeout, and an election may undo one.
		if err := admin.TransferLeadership(t.Context(), "second"); err != nil {
			t.Log(err)
		}
		return leads(t, admin, "second")
	})
	if got := download(t, second, token, ds.ID); got != data {
		t.Errorf("the second server finds %q", got)
	}

	// It also finds the object store after a restart, before it has heard of any other server.
	stop()
	second = open(t, c)
	defer closing(t, second)()
	waitUntil(t, "the second server knows the token again", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		return votes(admin, ctx, 2)
	})
	if got := download(t, second, token, ds.ID); got != data {
		t.Errorf("after a restart, the second server finds %q", got)
	}
}

// Nobody but the first server can reach its embedded object store, so no other can join.
func TestACommandToAddAServerIsRefusedWhileTheObjectStoreIsEmbedded(t *testing.T) {
	t.Parallel()
	s := open(t, config(t, t.TempDir()))
	defer closing(t, s)()
	admin, done := user(t, s)
	defer done()
	_, err := admin.CreateToken(t.Context(), api.TokenRequest{Role: api.RoleServer})
	if err == nil || !strings.Contains(err.Error(), "embedded object store") {
		t.Errorf("got %v, want an error that names the embedded object store", err)
	}
}

// Changing the object store restarts the servers with the new one. One that does not respond is
// refused, and nothing changes.
func TestTheObjectStoreOfAClusterCanBeChanged(t *testing.T) {
	t.Parallel()
	store := startStore(t, t.TempDir())
	defer store.Close()
	c := config(t, t.TempDir())
	changed := make(chan struct{}, 1)
	c.OnStoresChanged = func() { changed <- struct{}{} }
	s := open(t, c)
	admin, done := user(t, s)
	if _, err := admin.ChangeStores(t.Context(), api.StoresChange{S3: &api.ObjectStore{Endpoint: "127.0.0.1:1",
		AccessKey: "a", SecretKey: "b"}}); err == nil || !strings.Contains(err.Error(), "127.0.0.1:1") {
		t.Errorf("an object store that does not respond: got %v, want an error that names it", err)
	}
	to := store.Config()
	got, err := admin.ChangeStores(t.Context(),
		api.StoresChange{S3: &api.ObjectStore{Endpoint: to.Endpoint, AccessKey: to.AccessKey, SecretKey: to.SecretKey}})
	if err != nil || got.S3.Endpoint != to.Endpoint || got.S3.SecretKey != "" {
		t.Fatalf("got %+v %v, want the new endpoint without its keys", got, err)
	}
	<-changed
	done()
	closing(t, s)()
	s = open(t, c) // with its old configuration
	defer closing(t, s)()
	admin, done = user(t, s)
	defer done()
	if now, err := admin.Stores(t.Context()); err != nil || now.S3.Endpoint != to.Endpoint || now.S3.SecretKey != "" {
		t.Errorf("after the restart: %+v %v", now, err)
	}
	if _, err := admin.CreateToken(t.Context(), api.TokenRequest{Role: api.RoleServer}); err != nil {
		t.Errorf("a server cannot join yet: %v", err)
	}
	select {
	case <-changed:
		t.Error("the server wants to restart again")
	case <-time.After(2 * time.Second):
	}
}

// Until a new server knows the object store of its cluster, it is not ready and says why.
func TestAServerIsNotReadyWithoutTheObjectStoreOfItsCluster(t *testing.T) {
	t.Parallel()
	const why = "the cluster's object store is not recorded yet"
	peer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/peer/v1/hello" {
			_ = json.NewEncoder(w).Encode(api.HelloReply{ServerHello: api.ServerHello{Server: api.Server{ID: "s-1"}, HasState: true}})
			return
		}
		w.WriteHeader(http.StatusServiceUnavailable)
		_ = json.NewEncoder(w).Encode(api.Problem{Title: "Service Unavailable", Detail: why})
	}))
	defer peer.Close()
	c := config(t, t.TempDir())
	c.Bootstrap, c.Join, c.ClusterSecret = false, []string{peer.URL}, trust.NewSecret().String()
	c.HTTPAddr, c.RaftAddr = c.RaftAddr, "127.0.0.1:0" // a known port
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { _, err := controlplane.Open(ctx, c); ended <- err }()
	waitUntil(t, "the server says what it lacks", func() bool {
		resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get("http://" + c.HTTPAddr + "/readyz")
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		return err == nil && resp.StatusCode == http.StatusServiceUnavailable && strings.Contains(string(text), why)
	})
	cancel()
	if err := <-ended; err == nil {
		t.Error("the server started anyway")
	}
}
