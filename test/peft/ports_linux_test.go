package peft_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	sockets "github.com/shirou/gopsutil/v4/net"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/engine"
	"github.com/tunemesh/tunemesh/trainer/engine/peft"
	"github.com/tunemesh/tunemesh/trainer/inference"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/stage/dataset"
	"github.com/tunemesh/tunemesh/trainer/stage/evaluation"
	"github.com/tunemesh/tunemesh/trainer/stage/export"
	"github.com/tunemesh/tunemesh/trainer/stage/preprocessing"
	"github.com/tunemesh/tunemesh/trainer/stage/stagetest"
	"github.com/tunemesh/tunemesh/trainer/stage/training"
	"github.com/tunemesh/tunemesh/trainer/stage/tunedtest"
	"github.com/tunemesh/tunemesh/trainer/stage/validation"
)

// family returns this process and all its descendants.
func family() []int32 {
	children := map[string][]int32{}
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			stat, _ := os.ReadFile("/proc/" + e.Name() + "/stat") // it may have ended
			if f := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:])); len(f) > 1 {
				children[f[1]] = append(children[f[1]], int32(pid))
			}
		}
	}
	all := []int32{int32(os.Getpid())}
	for i := 0; i < len(all); i++ {
		all = append(all, children[fmt.Sprint(all[i])]...)
	}
	return all
}

// listeners returns the addresses at which others can reach this process or its descendants, over TCP,
// UDP or a Unix socket.
func listeners() (found []string) {
	for _, pid := range family() {
		all, _ := sockets.ConnectionsPidWithoutUids("all", pid) // it may have ended
		for _, s := range all {
			switch {
			case s.Pid != pid:
			case s.Family == syscall.AF_UNIX && s.Laddr.IP != "":
				found = append(found, s.Laddr.IP)
			case s.Family != syscall.AF_UNIX && (s.Status == "LISTEN" || s.Type == syscall.SOCK_DGRAM && s.Raddr.Port == 0):
				found = append(found, net.JoinHostPort(s.Laddr.IP, fmt.Sprint(s.Laddr.Port)))
			}
		}
	}
	return found
}

func onLoopback(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return net.ParseIP(host).IsLoopback()
}

// watcher collects listeners, at each event of a stage and in between.
type watcher struct {
	mu       sync.Mutex
	ever     map[string]bool
	training map[string]bool // at the events of training steps
	steps    int
}

func (w *watcher) Write(event []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	step := bytes.Contains(event, []byte(`"loss":`))
	if step {
		w.steps++
	}
	for _, addr := range listeners() {
		w.ever[addr] = true
		if step {
			w.training[addr] = true
		}
	}
	return len(event), nil
}

// watch runs a stage and collects its listeners.
func watch(t *testing.T, stage contract.Stage, in contract.Input) (contract.Result, *watcher) {
	t.Helper()
	w := &watcher{ever: map[string]bool{}, training: map[string]bool{}}
	ctx, stop := context.WithCancel(t.Context())
	var polling sync.WaitGroup
	defer polling.Wait()
	defer stop()
	polling.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
			_, _ = w.Write(nil)
		}
	})
	result, err := stage(ctx, in, contract.NewEmitter(w, "TestAgent", time.Now))
	if err != nil {
		t.Fatalf("%s: %v", in.Stage, err)
	}
	return result, w
}

// Every process of a machine can find a stage's ports and connect to them. So only the stage inference may
// have any, and each must ask for a key.
func TestNoBuiltInStageObeysAStranger(t *testing.T) {
	stages := map[string]contract.Stage{
		api.KindDataset: dataset.Run, api.KindValidation: validation.Run, api.KindPreprocessing: preprocessing.Run,
		api.KindTraining: training.Run, api.KindEvaluation: evaluation.Run, api.KindExport: export.Run,
	}
	data, model := tunedtest.Tickets(60), t.TempDir()
	in := stagetest.Input(t, api.KindDataset, "tickets.csv", data,
		`{"training":{"engine":"native","max_steps":2},"evaluation":{"max_samples":2},"export":{"skip_merged":true}}`)
	tunedtest.WriteModel(t, model, data, weights.F32)
	files, err := os.ReadDir(model)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		tunedtest.AddTree(t, &in, contract.ModelInputs, f.Name(), filepath.Join(model, f.Name()))
	}
	for _, kind := range api.KindNames() {
		in.Stage, in.Kind = kind, kind
		if kind == api.KindInference {
			askWithoutKey(t, in, "", 1)
			askWithoutKey(t, in, inference.KeySum("the-key-of-this-test"), 2)
			continue
		}
		if stages[kind] == nil {
			t.Fatalf("add the stage %s to this test", kind)
		}
		result, w := watch(t, stages[kind], in)
		if len(w.ever) > 0 {
			t.Errorf("the stage %s listens at %v", kind, w.ever)
		}
		in = tunedtest.Follow(t, in, result, "")
	}
}

// askWithoutKey runs the stage inference, which must have this many ports, and sends a request to each.
func askWithoutKey(t *testing.T, in contract.Input, keySum string, ports int) {
	t.Helper()
	in.Config, in.ScratchDir = fmt.Appendf(nil, `{"inference":{"key_sha256":%q}}`, keySum), t.TempDir()
	ctx, stop := context.WithCancel(t.Context())
	var serving sync.WaitGroup
	defer serving.Wait()
	defer stop()
	serving.Go(func() {
		defer stop()
		if _, _, err := stagetest.Run(ctx, t, inference.Stage, in); !errors.Is(err, context.Canceled) {
			t.Errorf("the stage inference ended with %v", err)
		}
	})
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		if _, err := os.Stat(filepath.Join(in.ScratchDir, contract.ServingFile)); err == nil {
			break
		}
	}
	found := listeners()
	if len(found) != ports {
		t.Errorf("the stage inference listens at %v, want %d ports", found, ports)
	}
	for _, addr := range found {
		if !onLoopback(addr) {
			t.Errorf("other machines can reach the stage inference at %s", addr)
		}
		if r, err := http.Post("http://"+addr+"/chat/completions", "application/json", strings.NewReader("{}")); err == nil {
			r.Body.Close()
			if r.StatusCode != http.StatusUnauthorized {
				t.Errorf("a request to %s without a key: %s", addr, r.Status)
			}
			continue
		}
		c, err := inference.Dial(addr, "")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Model(ctx); !errors.Is(err, inference.ErrWrongKey) {
			t.Errorf("a gRPC call to %s without a key: %v, want ErrWrongKey", addr, err)
		}
		c.Close()
	}
}

// With real PyTorch, gloo listens on loopback while the workers connect, and nothing does afterwards.
func TestNoBuiltInStageObeysAStrangerWithPyTorch(t *testing.T) {
	installed(t)
	for name, more := range map[string]string{"replicated": `"workers":2,`, "sharded": `"workers":2,"sharding":"fsdp",`} {
		t.Run(name, func(t *testing.T) {
			_, w := watch(t, training.Run, job(t, llama(), config("peft", more+`"max_steps":3,`)))
			for addr := range w.ever {
				if !onLoopback(addr) {
					t.Errorf("the training listens at %s, which is not on loopback", addr)
				}
			}
			if w.steps == 0 || len(w.training) > 0 {
				t.Errorf("during its %d steps, the training listens at %v", w.steps, w.training)
			}
		})
	}
}

// openWithoutTorch starts the engine's Python package with a stand-in for PyTorch.
func openWithoutTorch(t *testing.T, workers int) (engine.Engine, error) {
	t.Helper()
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Skip("needs python3")
	}
	standIn, err := filepath.Abs("testdata/notorch")
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("PYTHONPATH", standIn)
	// A machine that also trains together with others may have these.
	for _, name := range []string{"GLOO_SOCKET_IFNAME", "NCCL_SOCKET_IFNAME", "NCCL_RAS_ENABLE", "NCCL_COMM_ID", "TORCH_GLOO_LAZY_INIT"} {
		t.Setenv(name, "1")
	}
	s := engine.Spec{ModelDir: t.TempDir(), ScratchDir: t.TempDir()}
	s.Training.Method, s.Training.Workers = "full", workers
	tunedtest.WriteModel(t, s.ModelDir, tunedtest.Tickets(60), weights.F32)
	t.Cleanup(func() { gone(t, s.ScratchDir) })
	return peft.OpenWith(t.Context(), s, contract.EngineManifest{Python: python})
}

func TestTheEngineLeavesNoPortOpen(t *testing.T) {
	for _, workers := range []int{1, 3} {
		e, err := openWithoutTorch(t, workers)
		if err != nil {
			t.Fatal(err)
		}
		if found, running := listeners(), len(family())-1; len(found) > 0 || running != workers {
			t.Errorf("%d processes listen at %v, want %d processes and no ports", running, found, workers)
		}
		if err := e.Close(); err != nil {
			t.Error(err)
		}
	}
}

// The stage watches the workers itself, so it must notice the end of each and leave none behind.
func TestTheEngineEndsWithAnyOfItsWorkers(t *testing.T) {
	for victim := range 2 {
		e, err := openWithoutTorch(t, 2)
		if err != nil {
			t.Fatal(err)
		}
		if err := syscall.Kill(int(family()[1+victim]), syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		for len(family()) > 2 {
			time.Sleep(10 * time.Millisecond)
		}
		var died *contract.Error
		if err := e.Close(); !errors.As(err, &died) || died.Code != "ENGINE_DIED" || len(family()) > 1 {
			t.Errorf("got %v and the processes %v, want ENGINE_DIED and only this one", err, family())
		}
	}
}

// A stranger who connects to gloo before the second worker does would get the gradients, and could change them.
func TestAStrangerInAWorkersPlaceStopsTheStart(t *testing.T) {
	note := filepath.Join(t.TempDir(), "note")
	t.Setenv("STRANGER_NOTE", note)
	e, err := openWithoutTorch(t, 2)
	if err == nil {
		_ = e.Close()
	}
	if did, _ := os.ReadFile(note); err == nil || strings.Contains(string(did), "serves") ||
		!strings.Contains(err.Error(), "does not answer") {
		t.Errorf("the first worker %s, and the start ended with %v", did, err)
	}
}

// These parts of Python and PyTorch run code from the data that they get, or start a server without a key.
func TestTheEngineNeverUnpicklesOrServes(t *testing.T) {
	unsafe := regexp.MustCompile(`pickle|torch\.load\b|_object(_list)?\(|TCPStore|init_method|multiprocessing|` +
		`distributed\.(run|launch|elastic|rpc|checkpoint)\b|\.listen\(|create_server`)
	files, _ := filepath.Glob("../../trainer/engine/peft/python/tunemesh_peft/*.py")
	starters, _ := filepath.Glob("../../trainer/engine/peft/*.go")
	if len(files) == 0 || len(starters) == 0 {
		t.Fatal("the engine's files have moved")
	}
	for _, file := range slices.Concat(files, starters) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if found := unsafe.Find(text); found != nil {
			t.Errorf("%s uses %s", file, found)
		}
	}
}
