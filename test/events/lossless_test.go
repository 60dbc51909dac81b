//go:build linux

package events_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/events"
)

// followed starts a reader of a job. The returned function waits for the end of the stream and
// checks that every line arrived.
func followed(t *testing.T, c *cluster, job string, lines ...int) (y *tally, finish func()) {
	t.Helper()
	y = newTally(t)
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Second)
	var reading sync.WaitGroup
	var failed error
	reader := c.client(api.RoleUser)
	reading.Go(func() { failed = reader.Events(ctx, job, 0, true, y.take) })
	t.Cleanup(func() { cancel(); reading.Wait() })
	return y, func() {
		t.Helper()
		reading.Wait()
		if failed != nil {
			t.Fatalf("the reader failed: %v, it has %v", failed, y.next)
		}
		for i, n := range lines {
			if got := y.count(fmt.Sprintf("s%d/1", i)); got != uint64(n) {
				t.Errorf("stage %d: %d lines, want %d", i, got, n)
			}
		}
		if want := c.store.LastTransition(job); y.count(string(api.EventState)) != want {
			t.Errorf("%d state changes, want %d", y.count(string(api.EventState)), want)
		}
	}
}

// spools counts the attempts whose lines the agent still keeps.
func spools(dir string) int {
	names, _ := filepath.Glob(filepath.Join(dir, "spools", "*"))
	return len(names)
}

// Each server has its event log on its own disk. After a change of leader, the agents send the new
// leader what it lacks, of running and of ended attempts. A reader must see every line once, and
// at the end there must be one archive that all servers read in the same way.
func TestEventsSurviveAChangeOfLeaderWithoutASharedLog(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, "")
	dir, _ := c.agent()
	job := c.submit(250, 400, 400, 300)
	y, finish := followed(t, c, job, 400, 400, 300)
	for i, at := range []struct {
		source string
		lines  uint64
		leader int
	}{{"s0/1", 150, 1}, {"s1/1", 50, 2}, {"s1/1", 250, 0}, {"s2/1", 100, 1}} {
		until(t, fmt.Sprintf("the reader is at change %d", i), func() bool { return y.count(at.source) >= at.lines })
		c.elect(at.leader)
	}
	finish()
	until(t, "the stream is archived", func() bool { return len(c.store.EventArchives(job)) > 0 })
	until(t, "the agent keeps nothing more", func() bool { return spools(dir) == 0 })
	var first string
	for i := range c.servers {
		c.elect(i)
		got := c.wire(i, job, "follow=false", "application/x-ndjson")
		if first == "" {
			first = got
		}
		if got != first || strings.Count(got, "\"seq\"") != 1100+int(c.store.LastTransition(job)) {
			t.Errorf("server %d returns a different stream: %d events", i, strings.Count(got, "\"seq\""))
		}
	}
	// Archived events are read from the archive, not from a server's own log.
	if parts := c.store.EventArchives(job); len(parts) != 1 || parts[0].First != 1 {
		t.Errorf("parts %+v", parts)
	}
}

// Redis is killed, frozen, and comes back empty; the server and the agent are restarted. No line
// may be lost or repeated, and the order must stay.
func TestNoLineIsLostWhenEachPartFailsOnce(t *testing.T) {
	t.Parallel()
	r := startRedis(t, "--appendfsync", "everysec")
	c := newCluster(t, 2, r.url())
	dir, end := c.agent()
	job := c.submit(300, 500, 1500)
	y, finish := followed(t, c, job, 500, 1500)
	reached := func(source string, lines uint64) {
		t.Helper()
		until(t, fmt.Sprintf("the reader has %d lines of %s", lines, source), func() bool { return y.count(source) >= lines })
	}
	reached("s0/1", 100)
	r.kill() // longer than a client keeps retrying
	time.Sleep(2 * time.Second)
	r.start()
	reached("s1/1", 50)
	if err := r.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	time.Sleep(4 * time.Second) // longer than the timeout of a command
	if err := r.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	reached("s1/1", 200)
	if got := r.command("FLUSHALL"); !strings.HasPrefix(got, "+OK") {
		t.Fatalf("FLUSHALL: %q", got)
	}
	reached("s1/1", 700)
	c.term() // the leader stops; its server returns on the same address
	c.servers[0].close()
	end()
	time.Sleep(300 * time.Millisecond)
	c.open(0)
	c.elect(0)
	_, _ = c.agent()
	reached("s1/1", 1000)
	c.elect(1)
	r.kill()
	if err := os.RemoveAll(filepath.Join(r.dir, "appendonlydir")); err != nil {
		t.Fatal(err)
	}
	r.start()
	finish()
	until(t, "the stream is archived", func() bool { return len(c.store.EventArchives(job)) > 0 })
	until(t, "the agent keeps nothing more", func() bool { return spools(dir) == 0 })
}

// Archiving a job must not change what readers receive, in both formats, from any id and with any
// filter.
func TestArchivingDoesNotChangeWhatReadersReceive(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, "")
	c.agent()
	job := c.submit(0, 3000, 10)
	_, finish := followed(t, c, job, 3000, 10)
	finish()
	const sse, lines = "text/event-stream", "application/x-ndjson"
	look := func() (out []string) {
		for _, accept := range []string{sse, lines} {
			for _, query := range []string{"follow=false", "", "after=2999", "after=7&type=state",
				"type=metric&stage=s1", "follow=false&after=3000", "after=99999&stage=none&follow=false"} {
				if strings.HasPrefix(query, "after=99999") && accept == lines {
					continue // refused: there is no such event
				}
				out = append(out, c.wire(0, job, query, accept))
			}
		}
		return append(out, c.wire(0, job, "follow=false", sse, "Last-Event-ID", "1234"))
	}
	before := look()
	until(t, "the stream is archived", func() bool { return len(c.store.EventArchives(job)) > 0 })
	if got := look(); strings.Join(got, "") != strings.Join(before, "") {
		t.Error("the stream changed when it was archived")
	}
	if n, err := c.servers[0].log.(*events.Disk).Sweep(context.Background(), 0); n != 1 || err != nil {
		t.Fatalf("swept %d, %v", n, err)
	}
	// Cached chunks from before must not be compared.
	c.term()
	c.servers[0].close()
	c.open(0)
	c.elect(0)
	for i, got := range look() {
		if got != before[i] {
			t.Errorf("request %d: the stream changed when the log was trimmed:\n%.300s\nwas\n%.300s", i, got, before[i])
		}
	}
}
