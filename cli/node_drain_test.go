package cli_test

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
)

// drainingMesh returns a mesh whose node has another state on each request, once it drains. told gets
// whether each change was to drain.
func drainingMesh(looks ...func(*api.Node) error) (m *fakeMesh, told *[]bool) {
	m, told = demoMesh(), new([]bool)
	m.own = routes{
		"PATCH /api/v1/nodes/{id}": one(m.nodes, nodeID, func(r *http.Request, n *api.Node) error {
			n.Drain = *body[api.NodeChange](r).Drain
			*told = append(*told, n.Drain)
			return nil
		}),
		"GET /api/v1/nodes/{id}": one(m.nodes, nodeID, func(_ *http.Request, n *api.Node) (err error) {
			if n.Drain = len(*told) > 0; n.Drain && len(looks) > 0 {
				err, looks = looks[0](n), looks[1:]
			}
			return err
		}),
	}
	return m, told
}

func runs(n int) func(*api.Node) error { return func(k *api.Node) error { k.Running = n; return nil } }

func TestDrainWaitsUntilTheNodeRunsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const tries = 7 // of the client, for each look
		silent := slices.Repeat([]func(*api.Node) error{func(*api.Node) error { return refused }}, 2*tries)
		m, _ := drainingMesh(slices.Concat([]func(*api.Node) error{runs(2), runs(2)}, silent, []func(*api.Node) error{runs(1), runs(0)})...)
		start := time.Now()
		r := cmdline{t: t, mesh: m}.run("node", "drain", "ws-anna", "--wait")
		if r.code != 0 || r.out != "node_5f0c2b9a7e31 (ws-anna) is drained: nothing runs on it.\n" {
			t.Errorf("%d %s %s", r.code, r.out, r.err)
		}
		const who = "node_5f0c2b9a7e31 (ws-anna) is draining: "
		want := []string{who + "1 attempt still running", who + "2 attempts still running",
			"the mesh does not respond; retrying", who + "1 attempt still running"}
		if got := strings.Split(strings.TrimSpace(r.err), "\n"); !slices.Equal(got, want) {
			t.Errorf("progress:\n%s", r.err)
		}
		if took := time.Since(start); took < 4*time.Second {
			t.Errorf("six looks took %s", took)
		}
	})
}

func TestDrainSaysThatTheNodeKeepsDraining(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := drainingMesh()
		r := cmdline{t: t, mesh: m}.run("node", "drain", "ws-anna", "--wait", "--timeout", "90s")
		if r.code != app.ExitJobFailed || !strings.Contains(r.err, "timed out") || !strings.Contains(r.err, "keeps draining") {
			t.Errorf("%d %s", r.code, r.err)
		}
		if n := strings.Count(r.err, "is draining:"); n < 3 || n > 4 {
			t.Errorf("in 90 s a wait that sees nothing change says so %d times:\n%s", n, r.err)
		}

		ctx, interrupt := context.WithCancel(t.Context())
		time.AfterFunc(5*time.Second, interrupt) // as Ctrl-C does
		m, told := drainingMesh()
		r = cmdline{t: t, mesh: m, ctx: ctx}.run("node", "drain", "ws-anna", "--wait")
		if r.code != app.ExitInterrupted || !strings.Contains(r.err, "keeps draining") || !strings.Contains(r.err, "--undo") {
			t.Errorf("%d %s", r.code, r.err)
		}
		if !slices.Equal(*told, []bool{true}) {
			t.Errorf("after Ctrl-C the node was told %v: it must keep draining", *told)
		}
	})
}

func TestDrainEndsIfAnotherUserCancelsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := drainingMesh(func(n *api.Node) error { n.Drain = false; return nil })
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
