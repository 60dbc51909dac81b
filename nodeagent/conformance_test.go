//go:build linux

package nodeagent_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/nodeagent"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/remote"
)

// ground is a way to run stages that must behave like all others.
type ground struct {
	name string
	// backend returns the cluster; nil for local processes. It skips the test if there is none.
	backend func(t *testing.T) remote.Backend
	// prepare starts what all tests of the ground share, if it is not nil.
	prepare func(t *testing.T)
}

var grounds = []ground{
	{name: "local"},
	{name: "processes", backend: func(t *testing.T) remote.Backend { return newWorkerCluster(t) }},
	{name: "nomad", backend: nomadCluster},
	{name: "kubernetes", backend: kubernetesCluster, prepare: startKubernetes},
}

// site is one agent's folder and launcher. The agent can be restarted.
type site struct {
	t       *testing.T
	p       *plane
	c       nodeagent.Config
	backend remote.Backend
}

func newSite(t *testing.T, g ground) *site {
	s := &site{t: t, p: newPlane(t), c: config(t.TempDir())}
	if g.backend != nil {
		s.backend = g.backend(t)
	}
	return s
}

// run starts an agent. The returned function stops it; the stages keep running.
func (s *site) run() (end func()) {
	s.t.Helper()
	if s.backend == nil {
		return run(s.t, s.p, s.c)
	}
	listen := "127.0.0.1:0"
	if data, err := os.ReadFile(filepath.Join(s.c.Dir, "address")); err == nil {
		listen = string(data) // workers know the agent by its address
	}
	l, err := remote.Open(remote.Config{Dir: filepath.Join(s.c.Dir, "remote"),
		Listen: listen, LostAfter: 3 * time.Second, Logger: s.c.Logger}, s.backend)
	if err != nil {
		s.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(s.c.Dir, "address"), []byte(l.Address()), 0o600); err != nil {
		s.t.Fatal(err)
	}
	s.c.Launcher = l
	stop := run(s.t, s.p, s.c)
	ended := false
	end = func() {
		if ended {
			return
		}
		ended = true
		stop()
		if err := l.Close(); err != nil {
			s.t.Error(err)
		}
	}
	s.t.Cleanup(end)
	return end
}

// conformance are the demands on every launcher.
var conformance = map[string]func(*testing.T, *site){
	"a stage gets its files and delivers lines and results":      conformResults,
	"a checkpoint is restored by an agent elsewhere":             conformCheckpoint,
	"a cancelled stage saves a checkpoint and stops":             conformCancel,
	"a stage that does not stop is killed":                       conformKill,
	"stages keep running while the agent restarts":               conformRestart,
	"a stage whose machine process is gone is interrupted":       conformLostWorker,
	"a stage without enough memory says so":                      conformMemory,
	"a stage on a full disk says so":                             conformFullDisk,
	"a served model gets requests, also after a restart":         conformServing,
	"a command that does not exist is an error of the job's own": conformNoCommand,
}

// TestLaunchersConform runs the same stages with every launcher.
func TestLaunchersConform(t *testing.T) {
	if testing.Short() {
		t.Skip("slow: make suite NAME=full runs it")
	}
	for _, g := range grounds {
		t.Run(g.name, func(t *testing.T) {
			if g.prepare != nil {
				g.prepare(t)
			}
			for _, name := range slices.Sorted(maps.Keys(conformance)) {
				t.Run(name, func(t *testing.T) { conformance[name](t, newSite(t, g)) })
			}
		})
	}
}

// lines returns the attempt's messages without those about checkpoints.
func (s *site) lines(fence uint64) []string {
	s.t.Helper()
	return slices.DeleteFunc(s.p.messages(fence), func(m string) bool { return m == "saved" })
}

// prints waits until an attempt has printed n lines.
func (s *site) prints(fence uint64, n int) {
	s.t.Helper()
	s.p.until(fmt.Sprintf("attempt %d prints %d lines", fence, n), func() bool { return len(s.p.events[fence]) >= n })
}

func conformResults(t *testing.T, s *site) {
	text := strings.Repeat("data ", 1000)
	as := shell(101, `set -e
mkdir -p "$OUT/sub"; cp "$IN/source/source.txt" "$OUT/sub/copy"; echo to stderr >&2
grep -q '"stage": "own"' "$TUNEMESH_INPUT"; cat > "$OUT/stdin"
printf '{"status":"success","output":{"ok":true},"artifacts":{"copy":"sub/copy"}}' > "$TUNEMESH_RESULT"`)
	as.Stage.Command = []string{"sh", "-c", `IN=$(dirname "$TUNEMESH_INPUT")/in; OUT=$(dirname "$TUNEMESH_INPUT")/out; ` + as.Stage.Command[2]}
	source := s.p.put("source.txt", []byte(text))
	as.Inputs = []api.StageArtifact{{Stage: "source", Artifact: source}}
	s.p.assign(as)
	s.run()
	rep := s.p.ended(101)
	if rep.State != api.AttemptSucceeded || string(rep.Output) != `{"ok":true}` ||
		len(rep.Artifacts) != 1 || s.p.object(rep.Artifacts[0].Key) != text {
		t.Errorf("report = %+v %+v", rep, rep.Error)
	}
	if got := s.lines(101); !slices.Equal(got, []string{"to stderr"}) {
		t.Errorf("lines = %q", got)
	}
	s.p.assign(builtin(102, `{"lines":3000}`))
	if rep := s.p.ended(102); rep.State != api.AttemptSucceeded || len(rep.Artifacts) != 3 {
		t.Errorf("report = %+v %+v", rep, rep.Error)
	}
	if got := s.lines(102); !slices.Equal(got, counted(1, 3000)) {
		t.Errorf("%d lines arrived, want 3000 in order", len(got))
	}
	cleared(t, s.c.Dir, 102)
}

func conformCheckpoint(t *testing.T, s *site) {
	s.p.assign(builtin(103, `{"lines":1000,"pause_ms":20,"every":5,"weights":100000}`))
	end := s.run()
	s.p.until("a checkpoint is known", func() bool { return len(s.p.checkpoints[103]) >= 1 })
	s.p.cancel(103)
	s.p.ended(103)
	end()
	kept := s.p.checkpoints[103]
	newest := kept[len(kept)-1]
	next := builtin(104, `{"lines":1}`)
	files := slices.Clone(newest.Files)
	for i := range files {
		files[i].URL = s.p.store.URL + "/" + files[i].Key
	}
	next.Checkpoint = &api.Checkpoint{Name: newest.Name, Fence: 103, Files: files}
	s.c.Dir = t.TempDir()
	s.p.assign(next)
	s.run()
	want := `"began_at":` + strings.TrimPrefix(newest.Name, "step_") + ","
	if rep := s.p.ended(104); rep.State != api.AttemptSucceeded || !strings.Contains(string(rep.Output), want) {
		t.Errorf("report = %+v %s, want %s", rep, rep.Output, want)
	}
}

func conformCancel(t *testing.T, s *site) {
	s.p.assign(builtin(105, `{"lines":1000,"pause_ms":20}`))
	s.run()
	s.prints(105, 5)
	s.p.cancel(105)
	if rep := s.p.ended(105); rep.State != api.AttemptCancelled {
		t.Errorf("report = %+v %+v", rep, rep.Error)
	}
	if len(s.p.checkpoints[105]) != 1 {
		t.Errorf("checkpoints = %+v, lines = %q", s.p.checkpoints[105], s.p.messages(105))
	}
	cleared(t, s.c.Dir, 105)
}

func conformKill(t *testing.T, s *site) {
	s.c.StopGrace = 300 * time.Millisecond
	s.p.assign(shell(106, `trap "" TERM; echo $$; while :; do sleep 0.05; done`))
	s.run()
	s.prints(106, 1)
	s.p.cancel(106)
	if rep := s.p.ended(106); rep.State != api.AttemptCancelled {
		t.Errorf("report = %+v %+v", rep, rep.Error)
	}
	gone(t, s.pid(106))
}

// pid returns the process id that a stage has printed in its first line.
func (s *site) pid(fence uint64) int {
	s.t.Helper()
	pid, err := strconv.Atoi(s.p.messages(fence)[0])
	if err != nil {
		s.t.Fatal(err)
	}
	return pid
}

func conformRestart(t *testing.T, s *site) {
	s.p.assign(builtin(107, `{"lines":200,"pause_ms":15,"every":50}`))
	for i := range 3 {
		end := s.run()
		s.prints(107, 10+30*i)
		end()
		time.Sleep(100 * time.Millisecond)
	}
	s.run()
	if rep := s.p.ended(107); rep.State != api.AttemptSucceeded || !strings.Contains(string(rep.Output), `"began_at":0,`) {
		t.Errorf("report = %+v %+v %s", rep, rep.Error, rep.Output)
	}
	if got := s.lines(107); !slices.Equal(got, counted(1, 200)) {
		t.Errorf("lines = %q", got)
	}
}

// Everything that belongs to the stage is killed at once, as when its machine fails.
func conformLostWorker(t *testing.T, s *site) {
	s.p.assign(shell(108, `echo $$; sleep 300`))
	s.run()
	s.prints(108, 1)
	stage := s.pid(108)
	shim := parent(t, stage)
	family := []int{shim, stage}
	if s.backend != nil {
		family = append([]int{parent(t, shim)}, family...) // the worker
	}
	for _, pid := range family {
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
	}
	if rep := s.p.ended(108); rep.State != api.AttemptFailed || rep.Error.Class != "interrupted" || !rep.Error.Retryable {
		t.Errorf("report = %+v %+v", rep, rep.Error)
	}
}

func parent(t *testing.T, pid int) int {
	t.Helper()
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(data), ") ")
	n, err := strconv.Atoi(strings.Fields(rest)[1])
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func conformMemory(t *testing.T, s *site) {
	s.p.assign(shell(109, `ulimit -v 500000; dd if=/dev/zero of=/dev/null bs=2G count=1`))
	s.run()
	if rep := s.p.ended(109); rep.State != api.AttemptFailed || rep.Error.Code != "OUT_OF_MEMORY" || rep.Error.Class != "resources" {
		t.Errorf("report = %+v %+v", rep, rep.Error)
	}
}

func conformFullDisk(t *testing.T, s *site) {
	s.p.assign(shell(110, `head -c 100 /dev/zero > /dev/full`))
	s.run()
	if rep := s.p.ended(110); rep.State != api.AttemptFailed || rep.Error.Code != contract.CodeDiskFull {
		t.Errorf("report = %+v %+v", rep, rep.Error)
	}
}

func conformNoCommand(t *testing.T, s *site) {
	as := shell(111, "")
	as.Stage.Command = []string{"no-such-program"}
	s.p.assign(as)
	s.run()
	if rep := s.p.ended(111); rep.State != api.AttemptFailed || rep.Error.Code != "COMMAND_NOT_FOUND" || rep.Error.Retryable {
		t.Errorf("report = %+v %+v", rep, rep.Error)
	}
}

// serveEcho is a stage that serves a model, which answers with the request.
func serveEcho(ctx context.Context, in contract.Input) error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer secret" {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		w.Header().Set("Content-Type", "text/plain")
		_, _ = io.Copy(w, r.Body)
	})}
	defer context.AfterFunc(ctx, func() { _ = s.Close() })()
	data, err := json.Marshal(contract.Serving{URL: "http://" + l.Addr().String(), Secret: "secret"})
	if err == nil {
		err = os.WriteFile(filepath.Join(in.ScratchDir, contract.ServingFile), data, 0o600)
	}
	return errors.Join(err, s.Serve(l))
}

func conformServing(t *testing.T, s *site) {
	as := builtin(112, `{}`)
	as.Stage.Name, as.Stage.Kind = "serving", api.KindInference
	s.p.assign(as)
	for _, id := range []string{"one", "two"} {
		end := s.run()
		select {
		case s.p.asked <- api.ServingRequest{ID: id, Body: []byte("hello " + id)}:
		case <-time.After(30 * time.Second):
			t.Fatal("the agent does not ask for requests")
		}
		s.p.until("the model answers", func() bool { return s.p.answers[id] != "" })
		if got := s.p.answers[id]; got != "200 text/plain hello "+id {
			t.Errorf("answer %q", got)
		}
		if id == "one" {
			end()
		}
	}
	s.p.cancel(112)
	s.p.ended(112)
}
