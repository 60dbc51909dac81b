package rest_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/controlplane/rest"
)

// TestAThousandViewers measures the delay of events to a thousand clients that watch one job
// with ten events a second. The clients are in the same process. It is slow, and the result is
// meaningful only on an idle machine.
func TestAThousandViewers(t *testing.T) {
	if os.Getenv("TUNEMESH_SLOW") == "" {
		t.Skip("takes ten seconds and 2,000 sockets: set TUNEMESH_SLOW=1")
	}
	const viewers, count = 1000, 50
	m := newMesh(t, func(c *rest.Config) { c.MaxCallerStreams = 2 * viewers })
	job := running(t, m, 0)
	c := m.clientWith(api.RoleViewer,
		&http.Transport{DialContext: (&net.Dialer{Timeout: 30 * time.Second}).DialContext, DisableKeepAlives: true})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var mu sync.Mutex
	var delays []time.Duration
	var wg, ready sync.WaitGroup
	stop := errors.New("enough")
	for range viewers {
		ready.Add(1)
		wg.Go(func() {
			n := 0
			first := sync.OnceFunc(ready.Done)
			err := c.Events(ctx, job, 0, true, func(e api.Event) error {
				first() // the job's first STATE events arrive at once
				if e.Type != api.EventLog {
					return nil
				}
				mu.Lock()
				delays = append(delays, time.Since(e.Timestamp))
				mu.Unlock()
				if n++; n == count {
					return stop
				}
				return nil
			})
			if !errors.Is(err, stop) {
				t.Errorf("a viewer saw %d events: %v", n, err)
			}
		})
	}
	ready.Wait()
	before := cpuTime(t)
	began := time.Now()
	for i := range uint64(count) {
		if _, err := m.events.Append(ctx, job, "a1", i+1,
			[]api.Event{{Level: api.LevelInfo, Timestamp: time.Now(), Message: "step"}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
	}
	wg.Wait()
	cores := (cpuTime(t) - before).Seconds() / time.Since(began).Seconds()
	slices.Sort(delays)
	p := func(q float64) time.Duration {
		return delays[int(q*float64(len(delays)-1))].Round(100 * time.Microsecond)
	}
	t.Logf("%d viewers, 10 events a second: p50 %v, p99 %v, longest %v; %.2f cores for server and clients", viewers, p(.5), p(.99), p(1), cores)
	if len(delays) != viewers*count {
		t.Errorf("%d deliveries, want %d", len(delays), viewers*count)
	}
	if p(.99) > 2*time.Second {
		t.Errorf("p99 is %v", p(.99))
	}
}

func cpuTime(t *testing.T) time.Duration {
	t.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// TestAThousandPages measures the delay of changes to a thousand clients that follow all of them.
func TestAThousandPages(t *testing.T) {
	if os.Getenv("TUNEMESH_SLOW") == "" {
		t.Skip("takes ten seconds and 2,000 sockets: set TUNEMESH_SLOW=1")
	}
	const viewers, count = 1000, 20
	m := newMesh(t, func(c *rest.Config) { c.MaxCallerStreams = viewers })
	c := m.clientWith(api.RoleViewer,
		&http.Transport{DialContext: (&net.Dialer{Timeout: 30 * time.Second}).DialContext, DisableKeepAlives: true})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var mu sync.Mutex
	var delays []time.Duration
	var wg, ready sync.WaitGroup
	stop := errors.New("enough")
	for range viewers {
		ready.Add(1)
		wg.Go(func() {
			n := 0
			first := sync.OnceFunc(ready.Done)
			err := c.Changes(ctx, client.ChangeQuery{}, func(change api.Change) error {
				if change.Type == api.ChangeSynced {
					first()
				}
				if change.Dataset == nil {
					return nil
				}
				mu.Lock()
				delays = append(delays, time.Since(change.Dataset.CreatedAt))
				mu.Unlock()
				if n++; n == count {
					return stop
				}
				return nil
			})
			if !errors.Is(err, stop) {
				t.Errorf("a viewer saw %d datasets: %v", n, err)
			}
		})
	}
	ready.Wait()
	before := cpuTime(t)
	began := time.Now()
	for i := range count {
		upload(t, m.client(api.RoleUser), "t.csv", fmt.Sprintf("text,label\na,%d\n", i))
		time.Sleep(200 * time.Millisecond)
	}
	wg.Wait()
	cores := (cpuTime(t) - before).Seconds() / time.Since(began).Seconds()
	slices.Sort(delays)
	p := func(q float64) time.Duration {
		return delays[int(q*float64(len(delays)-1))].Round(time.Millisecond)
	}
	t.Logf("%d viewers of all changes, 5 a second: p50 %v, p99 %v, longest %v; %.2f cores for server and clients", viewers, p(.5), p(.99), p(1), cores)
	if len(delays) != viewers*count {
		t.Errorf("%d deliveries, want %d", len(delays), viewers*count)
	}
}
