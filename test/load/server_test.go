package load

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime/pprof"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"
	"time"

	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/controlplane"
	"github.com/tunemesh/tunemesh/controlplane/artifacts/s3test"
)

// The test binary also runs as a server and as an agent.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 {
		switch os.Args[1] {
		case "load-server":
			if err := runServer(os.Args[2:]); err != nil {
				fmt.Fprintln(os.Stderr, err)
				os.Exit(1)
			}
			os.Exit(0)
		case "load-agent":
			if err := runAgent(os.Args[2], os.Args[3]); err != nil {
				fmt.Fprintln(os.Stderr, err)
				os.Exit(1)
			}
			os.Exit(0)
		}
	}
	os.Exit(m.Run())
}

// runServer runs one server until SIGTERM. The arguments are its folder, its address, and for a
// cluster the addresses of the others.
func runServer(args []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if err := raiseFiles(); err != nil {
		return err
	}
	// With LOAD_PROFILE=FOLDER each server writes its CPU profile there.
	if dir := os.Getenv("LOAD_PROFILE"); dir != "" {
		f, err := os.Create(filepath.Join(dir, fmt.Sprintf("cpu-%d.pprof", os.Getpid())))
		if err != nil {
			return err
		}
		defer f.Close()
		if err := pprof.StartCPUProfile(f); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}
	c := controlplane.Config{
		Dir: args[0], HTTPAddr: args[1], RaftAddr: args[2], GossipAddr: "127.0.0.1:0", Name: filepath.Base(args[0]), PlainHTTP: true,
		S3Child: s3test.Command(), Bootstrap: len(args) == 3, PublicMetrics: true,
		Models: map[string]controlplane.BundledModel{"tiny": {Files: fstest.MapFS{
			"config.json":       {Data: []byte(`{"architectures":["LlamaForCausalLM"]}`)},
			"model.safetensors": {Data: []byte("not read by the control plane")},
		}}}, DefaultModel: "tiny",
		Log: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError})),
	}
	if len(args) > 3 {
		c.Expect, c.Join, c.ClusterSecret = len(args)-2, args[3:], os.Getenv("LOAD_SECRET")
		if _, err := fmt.Sscan(os.Getenv("LOAD_S3"), &c.S3.Endpoint, &c.S3.AccessKey, &c.S3.SecretKey); err != nil {
			return fmt.Errorf("LOAD_S3: %w", err)
		}
	}
	s, err := controlplane.Open(ctx, c)
	if err != nil {
		return err
	}
	<-ctx.Done()
	return s.Close()
}

// raiseFiles raises the limit of open files to the system's maximum: each agent needs one or two
// connections.
func raiseFiles() error {
	limit := syscall.Rlimit{Cur: 100_000, Max: 100_000}
	if syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit) == nil {
		return nil
	}
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return err
	}
	limit.Cur = limit.Max
	return syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
}

// server is a server process.
type server struct {
	dir, url string
	args     []string
	cmd      *exec.Cmd
}

func freeAddr(b testing.TB) string {
	b.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

// startServer starts one server that is a complete control plane.
func startServer(b testing.TB) *server {
	b.Helper()
	s := launch(b, filepath.Join(b.TempDir(), "s1"), freeAddr(b), freeAddr(b))
	s.await(b)
	return s
}

func launch(b testing.TB, dir string, args ...string) *server {
	b.Helper()
	self, err := os.Executable()
	if err != nil {
		b.Fatal(err)
	}
	s := &server{dir: dir, url: "http://" + args[0], args: args, cmd: exec.Command(self, append([]string{"load-server", dir}, args...)...)}
	s.cmd.Stderr = os.Stderr
	if err := s.cmd.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(s.stop)
	return s
}

func (s *server) stop() {
	_ = s.cmd.Process.Signal(syscall.SIGTERM)
	done := make(chan struct{})
	go func() { _ = s.cmd.Wait(); close(done) }()
	select {
	case <-done:
	case <-time.After(30 * time.Second):
		_ = s.cmd.Process.Kill()
		<-done
	}
}

func (s *server) await(b testing.TB) {
	b.Helper()
	deadline := time.Now().Add(60 * time.Second)
	for {
		resp, err := http.Get(s.url + "/readyz")
		if err == nil {
			_, _ = io.Copy(io.Discard, resp.Body)
			resp.Body.Close()
			if resp.StatusCode == http.StatusOK {
				return
			}
		}
		if time.Now().After(deadline) {
			b.Fatalf("%s is not ready: %v", s.url, err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func (s *server) get(b testing.TB, path string) string {
	b.Helper()
	resp, err := http.Get(s.url + path)
	if err != nil {
		b.Fatal(err)
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		b.Fatal(resp.Status, err)
	}
	return string(data)
}

// expiries returns the number of leases that expired since this server became the leader.
func (s *server) expiries(b testing.TB) int {
	b.Helper()
	for line := range strings.Lines(s.get(b, "/metrics")) {
		if rest, ok := strings.CutPrefix(line, "lease_expiries_total "); ok {
			n, err := strconv.ParseFloat(strings.TrimSpace(rest), 64)
			if err != nil {
				b.Fatal(err)
			}
			return int(n)
		}
	}
	b.Fatal("the server has no metric for expired leases")
	return 0
}

func (s *server) token(b testing.TB, name string) string {
	b.Helper()
	data, err := os.ReadFile(filepath.Join(s.dir, name))
	if err != nil {
		b.Fatal(err)
	}
	return strings.TrimSpace(string(data))
}

// client returns a client with its own token and shared connections.
func (s *server) client(token string, transport http.RoundTripper) *client.Client {
	return client.New(client.Config{Servers: []string{s.url}, Token: token, HTTP: &http.Client{Transport: transport}, UserAgent: "load"})
}

// transport keeps as many connections as there are callers.
func transport() *http.Transport {
	return &http.Transport{MaxIdleConns: 0, MaxIdleConnsPerHost: 50_000,
		IdleConnTimeout: time.Minute, DialContext: (&net.Dialer{Timeout: 30 * time.Second}).DialContext}
}

// usage is the CPU time and memory of a process.
type usage struct {
	cpu time.Duration
	rss int64 // bytes
}

// used reads /proc. A clock tick is 1/100 s on Linux.
func (s *server) used(b testing.TB) (u usage) {
	b.Helper()
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", s.cmd.Process.Pid))
	if err != nil {
		b.Skip("needs /proc")
	}
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	for _, i := range []int{11, 12} { // utime and stime
		ticks, err := strconv.ParseInt(fields[i], 10, 64)
		if err != nil {
			b.Fatal(err)
		}
		u.cpu += time.Duration(ticks) * 10 * time.Millisecond
	}
	pages, err := strconv.ParseInt(fields[21], 10, 64)
	if err != nil {
		b.Fatal(err)
	}
	u.rss = pages * int64(os.Getpagesize())
	return u
}
