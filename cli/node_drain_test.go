package cli_test

import (
	"context"
	"net"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
)

// drainingMesh returns another state of its node on each call.
type drainingMesh struct {
	*fakeMesh
	looks []func(*api.Node) error
	undo  []bool // what DrainNode was told
}

func (m *drainingMesh) Node(ctx context.Context, id string) (api.Node, error) {
	n, err := m.fakeMesh.Node(ctx, id)
	if err != nil || len(m.undo) == 0 { // only the search for the name
		return n, err
	}
	n.Drain = true
	if len(m.looks) > 0 {
		err = m.looks[0](&n)
		m.looks = m.looks[1:]
	}
	return n, err
}

func (m *drainingMesh) DrainNode(ctx context.Context, id string, drain bool) (api.Node, error) {
	m.undo = append(m.undo, !drain)
	return m.fakeMesh.DrainNode(ctx, id, drain)
}

func runs(n int) func(*api.Node) error { return func(k *api.Node) error { k.Running = n; return nil } }

func TestDrainWaitsUntilTheNodeRunsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		silent := func(*api.Node) error {
			return &url.Error{Op: "Get", URL: "http://mesh.test", Err: &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}}
		}
		m := &drainingMesh{fakeMesh: demoMesh(), looks: []func(*api.Node) error{runs(2), runs(2), silent, silent, runs(1), runs(0)}}
		start := time.Now()
		r := cmdline{t: t, mesh: m}.run("node", "drain", "ws-anna", "--wait")
		if r.code != 0 || r.out != "node_5f0c2b9a7e31 (ws-anna) is drained: nothing runs on it.\n" {
			t.Errorf("%d %s %s", r.code, r.out, r.err)
		}
		const who = "node_5f0c2b9a7e31 (ws-anna) is draining: "
		want := []string{who + "1 attempt still running", who + "2 attempts still running", "the mesh does not answer; retrying", who + "1 attempt still running"}
		if got := strings.Split(strings.TrimSpace(r.err), "\n"); !slices.Equal(got, want) {
			t.Errorf("progress:\n%s", r.err)
		}
		if took := time.Since(start); took != 6*time.Second {
			t.Errorf("six looks took %s", took)
		}
	})
}

func TestDrainSaysThatTheNodeKeepsDraining(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &drainingMesh{fakeMesh: demoMesh()}
		r := cmdline{t: t, mesh: m}.run("node", "drain", "ws-anna", "--wait", "--timeout", "90s")
		if r.code != app.ExitJobFailed || !strings.Contains(r.err, "timed out") || !strings.Contains(r.err, "keeps draining") {
			t.Errorf("%d %s", r.code, r.err)
		}
		if n := strings.Count(r.err, "is draining:"); n < 3 || n > 4 {
			t.Errorf("in 90 s a wait that sees nothing change says so %d times:\n%s", n, r.err)
		}

		ctx, interrupt := context.WithCancel(t.Context())
		time.AfterFunc(5*time.Second, interrupt) // as Ctrl-C does
		m = &drainingMesh{fakeMesh: demoMesh()}
		r = cmdline{t: t, mesh: m, ctx: ctx}.run("node", "drain", "ws-anna", "--wait")
		if r.code != app.ExitInterrupted || !strings.Contains(r.err, "keeps draining") || !strings.Contains(r.err, "--undo") {
			t.Errorf("%d %s", r.code, r.err)
		}
		if len(m.undo) != 1 || m.undo[0] {
			t.Errorf("after Ctrl-C the node was told %v: it must keep draining", m.undo)
		}
	})
}

func TestDrainEndsIfAnotherUserCancelsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &drainingMesh{fakeMesh: demoMesh(), looks: []func(*api.Node) error{func(n *api.Node) error { n.Drain = false; return nil }}}
		r := cmdline{t: t, mesh: m}.run("node", "drain", "ws-anna", "--wait")
		if r.code != app.ExitRefused || !strings.Contains(r.err, "another user") {
			t.Errorf("%d %s", r.code, r.err)
		}
	})
	for _, args := range [][]string{{"--undo", "--wait"}, {"--timeout", "1m"}, {"--wait", "--timeout", "-1s"}} {
		r := cmdline{t: t, mesh: demoMesh()}.run(append([]string{"node", "drain", "ws-anna"}, args...)...)
		if r.code != app.ExitUsage {
			t.Errorf("%v: %d %s", args, r.code, r.err)
		}
	}
}
