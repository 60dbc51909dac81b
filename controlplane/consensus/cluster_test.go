package consensus_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/consensus"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/test/memnet"
)

// If childDir is set, the test binary runs as a server that the test then kills.
const childDir = "TUNEMESH_TEST_CONSENSUS_CHILD"

func TestMain(m *testing.M) {
	if dir := os.Getenv(childDir); dir != "" {
		writeUntilKilled(dir)
		return
	}
	goleak.VerifyTestMain(m)
}

// server opens a server and closes it at the end of the test. A test with several voters must run on
// simulated time: on real time, a leader steps down whenever the machine stalls for half of HeartbeatTimeout.
func server(t *testing.T, id, dir string, change ...func(c *consensus.Config)) *consensus.Node {
	t.Helper()
	l := memnet.Listen()
	c := consensus.Config{ID: id, Dir: dir, Layer: l, Advertise: l.Addr().String(), HTTPAddress: "http://" + id,
		HeartbeatTimeout: 100 * time.Millisecond,
		Fatal:            func(err error) { t.Errorf("server %s: %v", id, err) }}
	for _, f := range change {
		f(&c)
	}
	n, err := consensus.Open(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Errorf("close %s: %v", id, err)
		}
	})
	return n
}

func bootstraps(c *consensus.Config) { c.Bootstrap = true }

// waitToLead waits until LeadershipChanges reports that a server leads.
func waitToLead(t *testing.T, n *consensus.Node) {
	t.Helper()
	select {
	case now := <-n.LeadershipChanges():
		if !now {
			t.Fatal("the first leadership change is a stop")
		}
	case <-time.After(20 * time.Second):
		t.Fatalf("%s did not become the leader: %+v", n.ID(), n.Stats())
	}
}

func dataset(i int) state.CreateDataset {
	return state.CreateDataset{Dataset: api.Dataset{ID: fmt.Sprintf("ds_%06d", i), SHA256: "x"}}
}

func apply(t *testing.T, n *consensus.Node, c state.Command) state.Result {
	t.Helper()
	r, err := n.Apply(context.Background(), c)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestARestartedServerHasAllAcknowledgedWrites(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var index uint64
	var hash string
	for round := range 3 {
		n := server(t, "s1", dir, bootstraps)
		waitToLead(t, n)
		if round > 0 && n.Store().Hash() != hash && n.Store().Index() < index {
			t.Fatalf("round %d: index %d after the restart, want at least %d", round, n.Store().Index(), index)
		}
		if len(n.Store().Datasets()) != 10*round {
			t.Fatalf("round %d: %d datasets, want %d", round, len(n.Store().Datasets()), 10*round)
		}
		for i := range 10 {
			index = apply(t, n, dataset(10*round+i)).Index
		}
		hash = n.Store().Hash()
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// writeUntilKilled writes datasets and prints the number of each acknowledged one.
func writeUntilKilled(dir string) {
	n, err := consensus.Open(consensus.Config{ID: "s1", Dir: dir,
		Bind: "127.0.0.1:0", Bootstrap: true, HeartbeatTimeout: 100 * time.Millisecond})
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	<-n.LeadershipChanges()
	next := len(n.Store().Datasets())
	var mu sync.Mutex
	for range 8 {
		go func() {
			for {
				mu.Lock()
				i := next
				next++
				mu.Unlock()
				if _, err := n.Apply(context.Background(), dataset(i)); err != nil {
					fmt.Println(err)
					os.Exit(1)
				}
				fmt.Println("acked", i)
			}
		}()
	}
	select {}
}

func TestNoAcknowledgedWriteIsLostWhenTheProcessIsKilled(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	acked := map[int]bool{}
	total := 0
	for range 3 {
		child := exec.Command(os.Args[0])
		child.Env = append(os.Environ(), childDir+"="+dir)
		out, err := child.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := child.Start(); err != nil {
			t.Fatal(err)
		}
		lines := bufio.NewScanner(out)
		for n := 0; n < 200 && lines.Scan(); n++ {
			i, err := strconv.Atoi(strings.TrimPrefix(lines.Text(), "acked "))
			if err != nil {
				t.Fatalf("the child printed %q", lines.Text())
			}
			acked[i] = true
			total++
		}
		if err := child.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		_ = child.Wait()
	}
	// Rounds may overlap by ids that were written but not printed.
	if total < 600 || len(acked) < 500 {
		t.Fatalf("only %d writes were acknowledged, %d of them distinct", total, len(acked))
	}
	n := server(t, "s1", dir, bootstraps)
	waitToLead(t, n)
	for i := range acked {
		if _, err := n.Store().Dataset(dataset(i).Dataset.ID); err != nil {
			t.Errorf("an acknowledged write was lost: %v", err)
		}
	}
}

func TestAServerRestartsFromASnapshotAndTheLogAfterIt(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	frequentSnapshots := func(c *consensus.Config) {
		c.SnapshotThreshold, c.TrailingLogs, c.SnapshotInterval = 20, 5, 20*time.Millisecond
	}
	n := server(t, "s1", dir, bootstraps, frequentSnapshots)
	waitToLead(t, n)
	for i := range 100 {
		apply(t, n, dataset(i))
	}
	deadline := time.Now().Add(10 * time.Second)
	for {
		entries, _ := os.ReadDir(dir + "/snapshots")
		if len(entries) > 0 {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal("no snapshot was made")
		}
		time.Sleep(10 * time.Millisecond)
	}
	apply(t, n, dataset(100))
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	n = server(t, "s1", dir, bootstraps, frequentSnapshots)
	waitToLead(t, n)
	if got := len(n.Store().Datasets()); got != 101 {
		t.Fatalf("%d datasets, want 101", got)
	}
	if err := n.ConsistentRead(context.Background()); err != nil {
		t.Fatal(err)
	}
}

func TestTwoServersCannotShareADirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	server(t, "s1", dir, bootstraps)
	_, err := consensus.Open(consensus.Config{ID: "s1", Dir: dir, Bind: "127.0.0.1:0"})
	if err == nil || !strings.Contains(err.Error(), "another server runs on this directory") {
		t.Fatal(err)
	}
}

func TestApplyReturnsTheErrorOfTheState(t *testing.T) {
	t.Parallel()
	n := server(t, "s1", t.TempDir(), bootstraps)
	waitToLead(t, n)
	if _, err := n.Apply(context.Background(), state.RevokeToken{ID: "t9"}); !errors.Is(err, state.ErrNotFound) {
		t.Error(err)
	}
	big := state.CreateDataset{Dataset: api.Dataset{ID: "d", Name: strings.Repeat("x", state.MaxEntry)}}
	if _, err := n.Apply(context.Background(), big); !errors.Is(err, state.ErrInvalid) {
		t.Error(err)
	}
}

func TestAFullDiskRefusesWritesButNotReads(t *testing.T) {
	t.Parallel()
	n := server(t, "s1", t.TempDir(), bootstraps, func(c *consensus.Config) {
		c.MinFreePercent, c.MinFreeBytes = 101, 1<<62
	})
	waitToLead(t, n)
	if _, err := n.Apply(context.Background(), dataset(1)); !errors.Is(err, consensus.ErrDiskFull) {
		t.Error(err)
	}
	if err := n.ConsistentRead(context.Background()); err != nil {
		t.Error(err)
	}
}

// threeServers starts a cluster of three servers.
func threeServers(t *testing.T) (leader *consensus.Node, others []*consensus.Node) {
	t.Helper()
	leader = server(t, "s1", t.TempDir(), bootstraps)
	waitToLead(t, leader)
	for _, id := range []string{"s2", "s3"} {
		n := server(t, id, t.TempDir())
		err := leader.AddVoter(context.Background(), state.Server{ID: id, RaftAddress: n.RaftAddress(), HTTPAddress: "http://" + id})
		if err != nil {
			t.Fatal(err)
		}
		others = append(others, n)
	}
	// AddVoter waits only for a quorum, and a server does not vote for one that it has not heard of.
	for _, n := range others {
		if err := n.WaitIndex(t.Context(), leader.Committed()); err != nil {
			t.Fatal(err)
		}
	}
	return leader, others
}

func TestThreeServersSurviveTheLossOfTheirLeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		leader, others := threeServers(t)
		var last uint64
		for i := range 50 {
			last = apply(t, leader, dataset(i)).Index
		}
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		for _, n := range others {
			// WaitIndex makes own writes visible on any server.
			if err := n.WaitIndex(ctx, last); err != nil {
				t.Fatal(err)
			}
			if n.Store().Hash() != leader.Store().Hash() {
				t.Fatalf("%s has a different state at the same index", n.ID())
			}
			if url, ok := n.LeaderHTTP(); !ok || url != "http://s1" {
				t.Fatalf("%s says the leader is %q", n.ID(), url)
			}
			// A follower refuses consistent reads and writes.
			var notLeader *consensus.NotLeaderError
			if err := n.ConsistentRead(ctx); !errors.As(err, &notLeader) || notLeader.LeaderHTTP != "http://s1" {
				t.Fatalf("read on a follower: %v", err)
			}
			if _, err := n.Apply(ctx, dataset(1)); !errors.Is(err, consensus.ErrNotLeader) {
				t.Fatalf("write on a follower: %v", err)
			}
		}
		if s := leader.Stats(); s.Voters != 3 || !s.Ready || s.LeaderID != "s1" {
			t.Fatalf("%+v", s)
		}

		if err := leader.Close(); err != nil {
			t.Fatal(err)
		}
		var next, follower *consensus.Node
		select {
		case <-others[0].LeadershipChanges():
			next, follower = others[0], others[1]
		case <-others[1].LeadershipChanges():
			next, follower = others[1], others[0]
		case <-ctx.Done():
			t.Fatal("no new leader")
		}
		if err := next.ConsistentRead(ctx); err != nil {
			t.Fatal(err)
		}
		if got := len(next.Store().Datasets()); got != 50 {
			t.Fatalf("%d datasets, want the 50 acknowledged ones", got)
		}
		last = apply(t, next, dataset(50)).Index
		if err := follower.WaitIndex(ctx, last); err != nil {
			t.Fatal(err)
		}
		if url, _ := follower.LeaderHTTP(); url != "http://"+next.ID() {
			t.Fatalf("the follower says the leader is %q, want %s", url, next.ID())
		}

		// The last of three servers acknowledges nothing and stops leading.
		if err := follower.Close(); err != nil {
			t.Fatal(err)
		}
		_, err := next.Apply(ctx, dataset(51))
		if !errors.Is(err, consensus.ErrUnknownOutcome) && !errors.Is(err, consensus.ErrNotLeader) {
			t.Fatalf("write without a quorum: %v", err)
		}
		select {
		case now := <-next.LeadershipChanges():
			if now {
				t.Fatal("got a second start without a stop")
			}
		case <-ctx.Done():
			t.Fatal("the leader did not step down without a quorum")
		}
		if err := next.ConsistentRead(ctx); !errors.Is(err, consensus.ErrNotLeader) {
			t.Fatalf("read without a quorum: %v", err)
		}
	})
}

func TestAServerCanBeRemoved(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		leader, others := threeServers(t)
		if err := leader.RemoveServer(context.Background(), "s3"); err != nil {
			t.Fatal(err)
		}
		if s := leader.Stats(); s.Voters != 2 {
			t.Fatalf("%+v", s)
		}
		if list := leader.Store().Servers(); len(list) != 2 {
			t.Fatalf("servers %+v", list)
		}
		if err := others[0].RemoveServer(context.Background(), "s1"); !errors.Is(err, consensus.ErrNotLeader) {
			t.Fatal(err)
		}
	})
}

func TestWhileLeadingRunsOnlyOnTheLeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		leader, others := threeServers(t)
		started, ended := make(chan string, 10), make(chan string, 10)
		ctx, cancel := context.WithCancel(context.Background())
		var done sync.WaitGroup
		for _, n := range others {
			done.Go(func() {
				n.WhileLeading(ctx, func(term context.Context) {
					started <- n.ID()
					<-term.Done()
					ended <- n.ID()
				})
			})
		}
		if err := leader.Close(); err != nil {
			t.Fatal(err)
		}
		var first string
		select {
		case first = <-started:
		case <-time.After(20 * time.Second):
			t.Fatal("no new leader")
		}
		for _, n := range others {
			if n.ID() != first { // now the leader has no quorum
				if err := n.Close(); err != nil {
					t.Fatal(err)
				}
			}
		}
		select {
		case who := <-ended:
			if who != first {
				t.Fatalf("%s stopped, but %s was the leader", who, first)
			}
		case <-time.After(20 * time.Second):
			t.Fatal("the leader did not stop without a quorum")
		}
		cancel()
		done.Wait()
		if len(started) != len(ended) {
			t.Fatalf("%d calls started, %d ended", len(started), len(ended))
		}
	})
}

func TestAnUnspecifiedAddressIsNotAdvertised(t *testing.T) {
	_, err := consensus.Open(consensus.Config{ID: "s1", Dir: t.TempDir(), Bind: "0.0.0.0:0"})
	if err == nil || !strings.Contains(err.Error(), "advertise") {
		t.Fatal(err)
	}
}

// A read that starts after a write was acknowledged sees the write, whichever client wrote it.
func TestReadsSeeEarlierAcknowledgedWrites(t *testing.T) {
	n := server(t, "s1", t.TempDir(), bootstraps)
	waitToLead(t, n)
	var clients sync.WaitGroup
	for c := range 8 {
		clients.Go(func() {
			for i := range 25 {
				d := dataset(c*1000 + i)
				if _, err := n.Apply(context.Background(), d); err != nil {
					t.Error(err)
					return
				}
				if err := n.ConsistentRead(context.Background()); err != nil {
					t.Error(err)
					return
				}
				if _, err := n.Store().Dataset(d.Dataset.ID); err != nil {
					t.Error(err)
				}
			}
		})
	}
	clients.Wait()
}

// BenchmarkApply measures acknowledged commands with one voter, including fsync.
func BenchmarkApply(b *testing.B) {
	for _, clients := range []int{1, 64} {
		b.Run(fmt.Sprintf("clients=%d", clients), func(b *testing.B) {
			n, err := consensus.Open(consensus.Config{ID: "s1", Dir: b.TempDir(),
				Bind: "127.0.0.1:0", Bootstrap: true, HeartbeatTimeout: 100 * time.Millisecond})
			if err != nil {
				b.Fatal(err)
			}
			defer func() { _ = n.Close() }()
			<-n.LeadershipChanges()
			work := make(chan int)
			var group sync.WaitGroup
			for range clients {
				group.Go(func() {
					for i := range work {
						if _, err := n.Apply(context.Background(), dataset(i)); err != nil {
							b.Error(err)
						}
					}
				})
			}
			b.ResetTimer()
			for i := range b.N {
				work <- i
			}
			close(work)
			group.Wait()
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "commands/s")
		})
	}
}
