package remote

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/nodeagent/launcher"
)

// noCluster never starts a worker: the tests are the workers.
type noCluster struct{}

func (noCluster) Name() string                                              { return "none" }
func (noCluster) Submit(context.Context, Task) error                        { return nil }
func (noCluster) Await(_ context.Context, _ string, s State) (State, error) { return s, nil }
func (noCluster) Stop(context.Context, string) error                        { return nil }
func (noCluster) Capability(context.Context) (api.Capability, error)        { return api.Capability{}, nil }
func (noCluster) Isolation() api.Isolation                                  { return api.Isolation{} }

// attempt is a task whose worker is the test.
type attempt struct {
	t      *testing.T
	l      *Launcher
	task   *task
	dir    string // the attempt's parts
	client *http.Client
}

// begin starts two attempts on one agent, and claims the first as the worker "me".
func begin(t *testing.T, c Config) (mine, other *attempt) {
	t.Helper()
	c.Dir, c.Listen = t.TempDir(), "127.0.0.1:0"
	l, err := Open(c, noCluster{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
	start := func(fence uint64) *attempt {
		a := &attempt{t: t, l: l, dir: t.TempDir()}
		spec := launcher.Spec{Dir: filepath.Join(a.dir, "launch"),
			Output: filepath.Join(a.dir, "output"), Elsewhere: launcher.Elsewhere{Fence: fence}}
		for name, use := range map[string]launcher.Use{"in": launcher.UseRead, "out": launcher.UseWrite, "checkpoints": launcher.UseCheckpoints} {
			spec.Elsewhere.Parts = append(spec.Elsewhere.Parts, launcher.Part{Name: name, Path: filepath.Join(a.dir, name), Use: use})
		}
		for _, dir := range []string{"launch", "in", "out", "checkpoints"} {
			if err := os.MkdirAll(filepath.Join(a.dir, dir), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		handle, err := l.Start(t.Context(), spec)
		if err == nil {
			a.task, err = l.open(handle)
		}
		if err != nil {
			t.Fatal(err)
		}
		transport := &http.Transport{TLSClientConfig: Ticket{Pin: l.pin}.TLS()}
		t.Cleanup(transport.CloseIdleConnections)
		a.client = &http.Client{Transport: transport}
		return a
	}
	mine, other = start(1), start(2)
	if status, text := mine.send("POST", "claim", `{"worker":"me","host":"far \u001b[2J"}`); status != http.StatusOK {
		t.Fatalf("claim: %d %s", status, text)
	}
	return mine, other
}

// send sends a request as the worker of the attempt.
func (a *attempt) send(method, action, body string) (status int, answer string) {
	a.t.Helper()
	return a.sendAs(a.task.Name, a.task.Key, "me", method, action, strings.NewReader(body))
}

func (a *attempt) sendAs(task, key, worker, method, action string, body io.Reader) (status int, answer string) {
	a.t.Helper()
	r, err := http.NewRequestWithContext(a.t.Context(), method, "https://"+a.l.Address()+"/"+task+"/"+action, body)
	if err != nil {
		a.t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+key)
	r.Header.Set(HeaderWorker, worker)
	resp, err := a.client.Do(r)
	if err != nil {
		a.t.Fatal(err)
	}
	defer resp.Body.Close()
	data, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(data)
}

func TestAWorkerReachesOnlyTheFilesOfItsAttempt(t *testing.T) {
	a, other := begin(t, Config{})
	secret := filepath.Join(t.TempDir(), "secret")
	write := func(path string) {
		if err := os.WriteFile(path, []byte("secret"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(secret)
	write(filepath.Join(other.dir, "in", "data"))
	write(filepath.Join(a.dir, "in", "data"))
	write(filepath.Join(a.dir, "checkpoints", "kept"))
	for name, to := range map[string]string{"file": secret, "folder": filepath.Dir(secret)} { // left by a stage that ran here
		if err := os.Symlink(to, filepath.Join(a.dir, "checkpoints", name)); err != nil {
			t.Fatal(err)
		}
	}
	if status, text := a.send("GET", "file?part=in&name=data", ""); status != http.StatusOK || text != "secret" {
		t.Fatalf("its own file: %d %s", status, text)
	}
	for _, query := range []string{
		"part=in&name=../launch/task.json", "part=in&name=/etc/passwd", "part=in&name=x/../../launch/task.json", "part=in&name=..%2f..%2fx",
		"part=in&name=" + other.dir + "/in/data", "part=out&name=x", "part=../in&name=data", "part=in&name=x/..", "part=in", "part=in&name=%00",
		"part=checkpoints&name=file", "part=checkpoints&name=folder/secret",
	} {
		if status, text := a.send("GET", "file?"+query, ""); status != http.StatusForbidden && status != http.StatusNotFound {
			t.Errorf("GET %s: %d %s", query, status, text)
		}
	}
	const empty = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
	for _, query := range []string{"part=in&name=data", "part=out&name=../in/data",
		"part=out&name=/tmp/x", "part=out&name=.", "part=out&name=x/..", "part=checkpoints&name=../out/x"} {
		if status, text := a.send("PUT", "file?offset=0&size=0&sha256="+empty+"&"+query, ""); status != http.StatusForbidden {
			t.Errorf("PUT %s: %d %s", query, status, text)
		}
	}
	for _, name := range []string{"x/..", "..", "folder/secret"} {
		if status, text := a.send("PUT",
			"file?offset=0&size=0&sha256="+empty+"&part=checkpoints&name=folder/secret", ""); status != http.StatusOK {
			t.Fatalf("a file of a checkpoint: %d %s", status, text)
		}
		if status, text := a.send("POST", "commit?part=checkpoints&name="+name, ""); status != http.StatusForbidden {
			t.Errorf("commit %s: %d %s", name, status, text)
		}
	}
	for _, path := range []string{secret, filepath.Join(a.dir, "checkpoints", "kept"), filepath.Join(a.dir, "in", "data")} {
		if data, err := os.ReadFile(path); err != nil || string(data) != "secret" {
			t.Errorf("%s has changed: %q, %v", path, data, err)
		}
	}
}

func TestAKeyWorksForOneWorkerOfOneAttemptUntilItsEnd(t *testing.T) {
	a, other := begin(t, Config{})
	key := a.task.Key
	for what, c := range map[string]struct {
		task, key, worker string
		want              int
	}{
		"no key":                       {a.task.Name, "", "me", http.StatusForbidden},
		"the key of another attempt":   {other.task.Name, key, "me", http.StatusForbidden},
		"another worker":               {a.task.Name, key, "you", http.StatusConflict},
		"no worker":                    {a.task.Name, key, "", http.StatusConflict},
		"an unknown task":              {"tunemesh-1-0", key, "me", http.StatusGone},
		"a name that no file can have": {strings.Repeat("x", 300), key, "me", http.StatusGone},
		"a name with a zero byte":      {"x%00", key, "me", http.StatusGone},
	} {
		if status, text := a.sendAs(c.task, c.key, c.worker, "POST", "output?offset=0", strings.NewReader("x")); status != c.want ||
			strings.Contains(text, a.l.cfg.Dir) {
			t.Errorf("%s: %d %s, want %d", what, status, text, c.want)
		}
	}
	if status, text := a.send("POST", "exit", "{}"); status != http.StatusOK {
		t.Fatalf("exit: %d %s", status, text)
	}
	for _, request := range []string{"POST output?offset=0", "GET file?part=in&name=data", "POST exit", "POST claim"} {
		method, action, _ := strings.Cut(request, " ")
		if status, text := a.send(method, action, `{"worker":"me"}`); status != http.StatusGone {
			t.Errorf("%s after the end: %d %s", request, status, text)
		}
	}
}

// zeros never ends.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

func TestEndlessMessagesAreRefused(t *testing.T) {
	a, _ := begin(t, Config{})
	if got := a.task.doing; got != "starts on far [2J" {
		t.Errorf("people would see %q", got)
	}
	long := strings.Repeat("x", maxMessage)
	for action, body := range map[string]string{"claim": `{"worker":"` + long, "beat": `{"doing":"` + long, "exit": `{"signal":"` + long} {
		if status, text := a.send("POST", action, body+`"}`); status != http.StatusBadRequest {
			t.Errorf("%s: %d %s", action, status, text)
		}
	}
	if status, _ := a.sendAs(a.task.Name, a.task.Key, "me", "POST",
		"output?offset=0", io.LimitReader(zeros{}, PieceSize+1)); status != http.StatusOK {
		t.Errorf("output: %d", status)
	}
	if info, err := os.Stat(a.task.Spec.Output); err != nil || info.Size() != PieceSize {
		t.Errorf("one request wrote %v, %v", info, err)
	}
}

func TestWorkersLeaveSomeDiskSpaceToTheAgent(t *testing.T) {
	a, _ := begin(t, Config{MinFreeBytes: 1 << 62})
	if status, text := a.send("POST", "output?offset=0", "x"); status != http.StatusInsufficientStorage {
		t.Errorf("output on a full disk: %d %s", status, text)
	}
}

// A thousand connections that say nothing, and some that never send their body, keep no worker out, and
// the agent closes them.
func TestSilentStrangersAreClosed(t *testing.T) {
	t.Parallel()
	a, _ := begin(t, Config{})
	var strangers []net.Conn
	defer func() {
		for _, c := range strangers {
			_ = c.Close()
		}
	}()
	for range 1000 {
		c, err := net.Dial("tcp", a.l.Address())
		if err != nil {
			t.Fatal(err)
		}
		strangers = append(strangers, c)
	}
	slow, err := tls.Dial("tcp", a.l.Address(), Ticket{Pin: a.l.pin}.TLS())
	if err != nil {
		t.Fatal(err)
	}
	strangers = append(strangers, slow)
	fmt.Fprintf(slow, "POST /%s/output?offset=0 HTTP/1.1\r\nHost: x\r\nContent-Length: 1000\r\n\r\n", a.task.Name)
	if status, text := a.send("POST", "output?offset=0", "x"); status != http.StatusOK {
		t.Errorf("a worker meanwhile: %d %s", status, text)
	}
	deadline := time.Now().Add(strangerTime + 5*time.Second)
	for i, c := range strangers {
		_ = c.SetReadDeadline(deadline)
		if _, err := io.Copy(io.Discard, c); err != nil && strings.Contains(err.Error(), "timeout") {
			t.Fatalf("the connection %d is still open", i)
		}
	}
}
