package rest_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"go.uber.org/goleak"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/artifacts/s3test"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/backup"
	"github.com/tunemesh/tunemesh/controlplane/consensus"
	"github.com/tunemesh/tunemesh/controlplane/dispatch"
	"github.com/tunemesh/tunemesh/controlplane/events"
	"github.com/tunemesh/tunemesh/controlplane/garbage"
	"github.com/tunemesh/tunemesh/controlplane/rest"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

func TestMain(m *testing.M) {
	code := s3test.Main(m)
	if code == 0 {
		if err := goleak.Find(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	os.Exit(code)
}

// mesh is a complete control plane with one server on loopback, with real Raft, event log,
// object store and HTTP.
type mesh struct {
	url    string
	node   *consensus.Node
	store  *artifacts.Store
	s3     *artifacts.Embedded
	rest   *rest.Server
	events events.Log
	tokens map[api.Role]string
	skew   time.Duration // added to the clock of the garbage collector
}

const modelName = "tiny"

func newMesh(t testing.TB, change ...func(*rest.Config)) *mesh {
	t.Helper()
	dir := t.TempDir()
	m := &mesh{tokens: map[api.Role]string{}}
	m.store, m.s3 = s3test.Shared(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	m.url = "http://" + listener.Addr().String()
	m.node, err = consensus.Open(consensus.Config{
		ID: "s1", Dir: filepath.Join(dir, "raft"), Bind: "127.0.0.1:0", HTTPAddress: m.url,
		Bootstrap: true, MinFreeBytes: 1, HeartbeatTimeout: 50 * time.Millisecond,
		Fatal: func(err error) { t.Errorf("consensus: %v", err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = m.node.Close() })
	disk, err := events.OpenDisk(events.DiskConfig{Dir: filepath.Join(dir, "events"), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = disk.Close() })
	m.events = disk
	d := dispatch.New(dispatch.Config{Raft: m.node, Store: m.node.Store(), Events: events.Projection{Log: disk},
		Publisher: m.store, Remover: garbage.Remover{Objects: m.store, ForgetEvents: disk.Remove}, BackoffBase: 10 * time.Millisecond})
	life, stop := context.WithCancel(context.Background())
	led := make(chan struct{})
	go func() {
		defer close(led)
		m.node.WhileLeading(life, func(ctx context.Context) { _ = d.Run(ctx) })
	}()
	t.Cleanup(func() { stop(); <-led })
	config := rest.Config{
		Raft: m.node, Store: m.node.Store(), Snapshots: m.node, Dispatch: d, Events: disk, Objects: m.store,
		Garbage: &garbage.Collector{Raft: m.node, Store: m.node.Store(), Objects: m.store, ModelAge: time.Hour,
			Clock: func() time.Time { return time.Now().Add(m.skew) }, Log: slog.New(slog.DiscardHandler)},
		Backups: &backup.Keeper{Config: backup.Config{
			Raft: m.node, Store: m.node.Store(), Objects: m.store,
			Key: func() ([]byte, error) { return []byte("key"), nil }, Dir: filepath.Join(dir, "backup.tmp"),
			Failed: func() {}, Clock: time.Now, Log: slog.New(slog.DiscardHandler),
		}},
		DefaultModel: modelName, Version: api.Version{Version: "test", Protocol: api.ProtocolVersion},
	}
	for _, c := range change {
		c(&config)
	}
	if m.rest, err = rest.New(config); err != nil {
		t.Fatal(err)
	}
	m.rest.CheapPasswords()
	server := rest.NewHTTPServer(m.rest.Handler(), m.rest.Log)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() {
		m.rest.Close()
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if err := server.Shutdown(ctx); err != nil {
			t.Errorf("shutdown: %v", err)
		}
	})
	m.await(t)
	m.seed(t)
	return m
}

// await returns once the server is ready.
func (m *mesh) await(t testing.TB) {
	t.Helper()
	c := m.client("")
	deadline := time.Now().Add(15 * time.Second)
	for {
		err := c.Ready(context.Background())
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("not ready: %v", err)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// seed creates a token of each role and a base model.
func (m *mesh) seed(t testing.TB) {
	t.Helper()
	ctx := context.Background()
	if _, err := m.node.Apply(ctx, state.SetMinVersion{Version: api.ProtocolVersion}); err != nil {
		t.Fatal(err)
	}
	for _, role := range []api.Role{api.RoleAdmin, api.RoleUser, api.RoleViewer, api.RoleMetrics, api.RoleNode} {
		secret, token := auth.NewToken(string(role), role, time.Now())
		if role == api.RoleNode { // the credential of the simulated node
			token.NodeID = nodeName
		}
		if _, err := m.node.Apply(ctx, state.CreateToken{Token: token}); err != nil {
			t.Fatal(err)
		}
		m.tokens[role] = secret
	}
	a, err := m.store.PutBytes(ctx, api.BucketModels, artifacts.BlobKey(sum([]byte("{}"))), []byte("{}"))
	if err != nil {
		t.Fatal(err)
	}
	a.Name = "config.json"
	model := api.Model{Name: modelName, Architecture: "LlamaForCausalLM", Files: []api.Artifact{a}, SHA256: "00", CreatedAt: time.Now().UTC()}
	if _, err := m.node.Apply(ctx, state.CreateModel{Model: model}); err != nil {
		t.Fatal(err)
	}
}

// client returns a client with the token of a role, or without a token if role is empty.
func (m *mesh) client(role api.Role) *client.Client {
	return m.clientWith(role, &http.Transport{DisableKeepAlives: true})
}

func (m *mesh) clientWith(role api.Role, t http.RoundTripper) *client.Client {
	return client.New(client.Config{Servers: []string{m.url}, Token: m.tokens[role], HTTP: &http.Client{Transport: t}})
}

// raw returns a client of the object store.
func (m *mesh) raw(t testing.TB) *minio.Client {
	t.Helper()
	c := m.s3.Config()
	raw, err := minio.New(c.Endpoint, &minio.Options{Creds: credentials.NewStaticV4(c.AccessKey, c.SecretKey, ""),
		Region: "us-east-1", Transport: &http.Transport{DisableKeepAlives: true}})
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

// unfinished lists the temporary objects of uploads in the bucket datasets.
func (m *mesh) unfinished(t testing.TB) []string {
	t.Helper()
	raw := m.raw(t)
	var found []string
	for o := range raw.ListObjects(context.Background(), api.BucketDatasets, minio.ListObjectsOptions{Prefix: "incoming/", Recursive: true}) {
		if o.Err != nil {
			t.Fatal(o.Err)
		}
		found = append(found, o.Key)
	}
	for u := range raw.ListIncompleteUploads(context.Background(), api.BucketDatasets, "", true) {
		if u.Err != nil {
			t.Fatal(u.Err)
		}
		found = append(found, "unfinished "+u.Key)
	}
	return found
}
