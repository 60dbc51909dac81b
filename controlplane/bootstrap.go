package controlplane

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/failpoint"
	"github.com/tunemesh/tunemesh/internal/wait"
)

// bootstrap forms one cluster from servers started with --bootstrap-expect N.
//
// The servers tell each other about themselves. When a server sees N servers that expect N and have
// no Raft log, the one with the lowest id becomes the coordinator and asks the others for a
// promise. Once all have promised, it bootstraps the cluster with exactly these servers as voters.
// A server keeps its promise on disk and gives it to one coordinator only. Two majorities of the
// same servers share a member, which promises only once, so there are never two clusters, whatever
// each server sees. A server that has a Raft log, or hears of a server that has one, never
// bootstraps.
type bootstrap struct {
	path string
	self func() api.ServerHello

	mu      sync.Mutex
	promise promise
	heard   map[string]heard // servers that said hello, by id
}

// promise is the content of the file.
type promise struct {
	Coordinator string       `json:"coordinator,omitempty"`
	Servers     []api.Server `json:"servers,omitempty"`
}

type heard struct {
	hello api.ServerHello
	at    time.Time
}

// heardFor is how long a hello from another server is remembered.
const heardFor = 5 * time.Second

func openBootstrap(dir string, self func() api.ServerHello) (*bootstrap, error) {
	b := &bootstrap{path: filepath.Join(dir, "bootstrap.json"), self: self, heard: map[string]heard{}}
	data, err := os.ReadFile(b.path)
	if errors.Is(err, fs.ErrNotExist) {
		return b, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &b.promise)
	}
	if err != nil {
		return nil, fmt.Errorf("controlplane: %s: %w", b.path, err)
	}
	return b, nil
}

// hello records another server's hello and returns this server's, with the other
// servers it knows.
func (b *bootstrap) hello(theirs api.ServerHello) api.HelloReply {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	self := b.self()
	if theirs.ID != "" && theirs.ID != self.ID {
		b.heard[theirs.ID] = heard{theirs, now}
	}
	reply := api.HelloReply{ServerHello: self}
	reply.Bootstrap = b.promise.Coordinator
	for _, id := range slices.Sorted(maps.Keys(b.heard)) {
		if h := b.heard[id]; now.Sub(h.at) < heardFor && id != theirs.ID {
			reply.Others = append(reply.Others, h.hello)
		}
	}
	return reply
}

// agree gives this server's promise to a coordinator, or returns why it cannot.
func (b *bootstrap) agree(r api.BootstrapRequest) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	self := b.self()
	switch {
	case self.HasState:
		return conflict("", "this server already belongs to a cluster: it has a Raft log")
	case !slices.ContainsFunc(r.Servers, func(s api.Server) bool { return s.ID == self.ID }) || len(r.Servers) != self.Expect:
		return conflict("", "this server expects to be one of %d servers, the request names %d", self.Expect, len(r.Servers))
	case b.promise.Coordinator != "" && b.promise.Coordinator != r.Coordinator:
		return conflict("if that server is gone for good, remove "+b.path+" on this host and restart this server",
			"this server has already agreed to bootstrap with %s", b.promise.Coordinator)
	}
	p := promise{Coordinator: r.Coordinator, Servers: r.Servers}
	data, err := json.Marshal(p)
	if err != nil {
		return err
	}
	if err := writePrivate(b.path, string(data)); err != nil {
		return err
	}
	b.promise = p
	return failpoint.At(failpoint.AfterPromiseWritten)
}

// wait returns the voters of the new cluster if this server is to bootstrap it, or nil
// if there is a cluster to join. It reports what it is waiting for.
func (b *bootstrap) await(ctx context.Context, join []string, p *peers, report func(string)) (voters []api.Server, err error) {
	last, reported := "", time.Time{}
	for {
		voters, done, waiting := b.try(ctx, join, p)
		if done {
			return voters, nil
		}
		if waiting != last || time.Since(reported) > 30*time.Second {
			last, reported = waiting, time.Now()
			report(waiting)
		}
		if err := wait.Sleep(ctx, 300*time.Millisecond); err != nil {
			return nil, fmt.Errorf("controlplane: %s: %w", waiting, err)
		}
	}
}

// greet says hello to all known addresses at once. It returns the servers found, by id,
// and the addresses that did not respond.
func (b *bootstrap) greet(ctx context.Context, join []string, p *peers) (found map[string]api.ServerHello, silent []string) {
	self := b.self()
	b.mu.Lock()
	self.Bootstrap = b.promise.Coordinator
	addresses := slices.Clone(join)
	found = map[string]api.ServerHello{}
	for id, h := range b.heard {
		if time.Since(h.at) < heardFor {
			found[id] = h.hello
			addresses = append(addresses, h.hello.URL)
		}
	}
	b.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	var mu sync.Mutex
	var greeting sync.WaitGroup
	slices.Sort(addresses)
	for _, address := range slices.Compact(addresses) {
		greeting.Go(func() {
			var reply api.HelloReply
			err := p.call(ctx, http.MethodPost, address, "/peer/v1/hello", self, &reply)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				silent = append(silent, address)
				return
			}
			for _, h := range append(reply.Others, reply.ServerHello) {
				if h.ID != self.ID {
					found[h.ID] = h
				}
			}
		})
	}
	greeting.Wait()
	slices.Sort(silent)
	return found, silent
}

// try makes one attempt. done is true when this server knows what to do: bootstrap with
// the voters, or join a cluster if there are none. Otherwise waiting says what is
// missing.
func (b *bootstrap) try(ctx context.Context, join []string, p *peers) (voters []api.Server, done bool, waiting string) {
	self := b.self()
	found, silent := b.greet(ctx, join, p)
	set := []api.Server{self.Server}
	var others []string
	for _, id := range slices.Sorted(maps.Keys(found)) {
		h := found[id]
		switch {
		case h.HasState:
			return nil, true, ""
		case h.Expect == self.Expect:
			set = append(set, h.Server)
		default:
			others = append(others, fmt.Sprintf("%s expects %d servers, this one %d", h.Name, h.Expect, self.Expect))
		}
	}
	slices.SortFunc(set, func(a, b api.Server) int { return strings.Compare(a.ID, b.ID) })
	switch {
	case self.Expect == 0:
		return nil, false, fmt.Sprintf("waiting for a cluster to join; no response from %s", strings.Join(silent, ", "))
	case len(set) < self.Expect:
		waiting = fmt.Sprintf("waiting for %d of %d servers to bootstrap a cluster", self.Expect-len(set), self.Expect)
		if len(silent) > 0 {
			waiting += "; no response from " + strings.Join(silent, ", ")
		}
		if len(others) > 0 {
			waiting += "; " + strings.Join(others, "; ")
		}
		return nil, false, waiting
	case len(set) > self.Expect:
		var names []string
		for _, s := range set {
			names = append(names, s.Name+" ("+s.ID+")")
		}
		return nil, false, fmt.Sprintf("%d servers want to bootstrap a cluster of %d: stop those that do not belong to it: %s",
			len(set), self.Expect, strings.Join(names, ", "))
	case set[0].ID != self.ID:
		return nil, false, fmt.Sprintf("waiting for %s (%s) to bootstrap the cluster", set[0].Name, set[0].ID)
	}
	request := api.BootstrapRequest{Coordinator: self.ID, Servers: set}
	if err := b.agree(request); err != nil {
		return nil, false, "cannot bootstrap the cluster: " + err.Error()
	}
	for _, s := range set[1:] {
		if err := p.call(ctx, http.MethodPost, s.URL, "/peer/v1/bootstrap", request, nil); err != nil {
			return nil, false, fmt.Sprintf("%s does not agree to bootstrap the cluster: %v", s.Name, err)
		}
	}
	if err := failpoint.At(failpoint.BeforeBootstrap); err != nil {
		return nil, false, "cannot bootstrap the cluster: " + err.Error()
	}
	return set, true, ""
}
