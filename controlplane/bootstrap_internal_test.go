package controlplane

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/tunemesh/tunemesh/api"
)

// waitingServer is a server that waits for its cluster.
type waitingServer struct {
	dir   string
	hello api.ServerHello
	*bootstrap
}

func newWaitingServer(dir, id string, expect int) (*waitingServer, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	h := &waitingServer{dir: dir, hello: api.ServerHello{Server: api.Server{ID: id, Name: id}, Expect: expect}}
	return h, h.restart()
}

// restart loads the server's state from disk, as after SIGKILL.
func (h *waitingServer) restart() (err error) {
	h.bootstrap, err = openBootstrap(h.dir, func() api.ServerHello { return h.hello })
	return err
}

// Of several overlapping sets of servers that try to bootstrap, at most one gets all
// promises, whatever the order of the requests and the restarts in between.
func TestOverlappingServerSetsNeverBootstrapTwoClusters(t *testing.T) {
	t.Parallel()
	bootstrapped := 0
	rapid.Check(t, func(t *rapid.T) {
		dir, err := os.MkdirTemp("", "bootstrap-")
		if err != nil {
			t.Fatal(err)
		}
		defer os.RemoveAll(dir)
		const servers, expect = 5, 3
		var all []*waitingServer
		for i := range servers {
			h, err := newWaitingServer(filepath.Join(dir, fmt.Sprint(i)), fmt.Sprintf("s-%d", i), expect)
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, h)
		}
		// Each coordinator asks the servers of its set. Any two sets of 3 out of 5 overlap.
		type request struct{ coordinator, server int }
		sets := map[int][]int{}
		var requests []request
		for coordinator := range rapid.IntRange(2, 4).Draw(t, "coordinators") {
			set := rapid.Permutation([]int{0, 1, 2, 3, 4}).Draw(t, "set")[:expect]
			if !slices.Contains(set, coordinator) {
				set[0] = coordinator
			}
			sets[coordinator] = set
			for _, s := range set {
				requests = append(requests, request{coordinator, s}, request{coordinator, s}) // requests are repeated
			}
		}
		promises := map[int]map[int]bool{}
		for _, r := range rapid.Permutation(requests).Draw(t, "order") {
			var named []api.Server
			for _, s := range sets[r.coordinator] {
				named = append(named, all[s].hello.Server)
			}
			err := all[r.server].agree(api.BootstrapRequest{Coordinator: all[r.coordinator].hello.ID, Servers: named})
			var refused *api.Problem
			if err != nil && !errors.As(err, &refused) {
				t.Fatal(err)
			}
			if err == nil {
				if promises[r.coordinator] == nil {
					promises[r.coordinator] = map[int]bool{}
				}
				promises[r.coordinator][r.server] = true
			}
			if rapid.Bool().Draw(t, "restart") {
				if err := all[r.server].restart(); err != nil {
					t.Fatal(err)
				}
			}
		}
		clusters := 0
		for _, given := range promises {
			if len(given) == expect {
				clusters++
			}
		}
		if clusters > 1 {
			t.Fatalf("%d clusters: %v", clusters, promises)
		}
		bootstrapped += clusters
	})
	if bootstrapped == 0 {
		t.Error("no run bootstrapped a cluster, so the test proves nothing")
	}
}

func TestAPromiseGoesToOneCoordinatorAndSurvivesARestart(t *testing.T) {
	h, err := newWaitingServer(t.TempDir(), "s-2", 3)
	if err != nil {
		t.Fatal(err)
	}
	set := []api.Server{{ID: "s-1"}, {ID: "s-2"}, {ID: "s-3"}}
	refused := func(why string, r api.BootstrapRequest) {
		t.Helper()
		var p *api.Problem
		if err := h.agree(r); !errors.As(err, &p) || p.Status != 409 || !strings.Contains(p.Detail, why) {
			t.Errorf("got %v, want a refusal that contains %q", err, why)
		}
	}
	refused("one of 3", api.BootstrapRequest{Coordinator: "s-1", Servers: set[:2]})
	refused("one of 3", api.BootstrapRequest{Coordinator: "s-1", Servers: []api.Server{{ID: "s-1"}, {ID: "s-3"}, {ID: "s-4"}}})
	for range 2 { // repeating a request is harmless
		if err := h.agree(api.BootstrapRequest{Coordinator: "s-1", Servers: set}); err != nil {
			t.Fatal(err)
		}
	}
	refused("already agreed to bootstrap with s-1", api.BootstrapRequest{Coordinator: "s-3", Servers: set})
	if err := h.restart(); err != nil {
		t.Fatal(err)
	}
	refused("already agreed to bootstrap with s-1", api.BootstrapRequest{Coordinator: "s-3", Servers: set})
	if reply := h.bootstrap.hello(api.ServerHello{}); reply.Bootstrap != "s-1" {
		t.Errorf("the reply to a hello lacks the promise: %+v", reply)
	}
	info, err := os.Stat(filepath.Join(h.dir, "bootstrap.json"))
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v %v", info, err)
	}
	h.hello.HasState = true
	refused("has a Raft log", api.BootstrapRequest{Coordinator: "s-1", Servers: set})
	if err := os.WriteFile(filepath.Join(h.dir, "bootstrap.json"), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if h.restart() == nil {
		t.Error("the server starts with a damaged promise file, so it could promise twice")
	}
}

// Exactly one of three servers that find each other over HTTP bootstraps a cluster. A
// fourth server prevents it.
func TestServersThatFindEachOtherBootstrapOneCluster(t *testing.T) {
	const secret = "servers know this"
	start := func(id string, expect int) (*waitingServer, string) {
		h, err := newWaitingServer(t.TempDir(), id, expect)
		if err != nil {
			t.Fatal(err)
		}
		s := httptest.NewServer(h.waitingHandler(func(s string) bool { return s == secret }, func() string { return "waiting" }))
		t.Cleanup(s.Close)
		h.hello.URL = s.URL
		return h, s.URL
	}
	p := newPeers(nil, secret)
	defer p.close()
	var all []*waitingServer
	var addresses []string
	for _, id := range []string{"s-3", "s-1", "s-2"} {
		h, url := start(id, 3)
		all, addresses = append(all, h), append(addresses, url)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()

	// Servers refuse a caller without the secret.
	wrong := newPeers(nil, "guess")
	defer wrong.close()
	if _, silent := all[0].greet(ctx, addresses[1:], wrong); len(silent) != 2 {
		t.Errorf("a caller with the wrong secret got a response; silent: %v", silent)
	}

	var mu sync.Mutex
	coordinators := map[string][]api.Server{}
	var looking sync.WaitGroup
	for _, h := range all {
		looking.Go(func() {
			for range 20 {
				set, done, _ := h.try(ctx, addresses, p)
				if done {
					mu.Lock()
					coordinators[h.hello.ID] = set
					mu.Unlock()
					return
				}
			}
		})
	}
	looking.Wait()
	if len(coordinators) != 1 || len(coordinators["s-1"]) != 3 {
		t.Errorf("coordinators: %v, want only s-1, with three servers", coordinators)
	}

	fourth, _ := start("s-0", 3)
	set, done, waiting := fourth.try(ctx, addresses, p)
	if done || !strings.Contains(waiting, "4 servers want to bootstrap a cluster of 3") {
		t.Errorf("bootstrapped with a fourth server: %v: %s", set, waiting)
	}
}
