package reader

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
)

// TestMain also runs a reader, and a server that has one.
func TestMain(m *testing.M) {
	switch os.Args[len(os.Args)-1] {
	case "reader":
		os.Exit(Main(misbehave))
	case "server":
		_, _ = read(context.Background(), pool(Limits{}), "a/ann", "spin")
		os.Exit(1)
	}
	os.Exit(m.Run())
}

var kept [][]byte

func recurse(n int64) int64 {
	if n == 0 {
		return 0
	}
	return recurse(n-1) + 1
}

// misbehave does what the file's name says, as a parser might.
func misbehave(_ context.Context, r PreviewRequest) (*contract.Preview, error) {
	if err := os.WriteFile(filepath.Join(os.TempDir(), "pid"), fmt.Append(nil, os.Getpid()), 0o600); err != nil {
		return nil, err
	}
	switch r.Name {
	case "allocate":
		kept = append(kept, make([]byte, 3*gib))
	case "grow":
		for range 2048 {
			kept = append(kept, make([]byte, mib))
		}
	case "recurse":
		return &contract.Preview{Rows: recurse(1 << 40)}, nil
	case "spin":
		for start := time.Now(); time.Since(start) < time.Minute; {
			runtime.Gosched()
		}
	case "sleep":
		time.Sleep(time.Minute)
	case "write":
		return nil, os.WriteFile(filepath.Join(os.TempDir(), "big"), make([]byte, 2*mib), 0o600)
	case "talk":
		return &contract.Preview{File: strings.Repeat("x", maxResult)}, nil
	case "panic":
		panic("a bug")
	}
	return &contract.Preview{Warnings: os.Environ()}, nil
}

func pool(l Limits) *Pool {
	self, _ := os.Executable()
	return New(Config{Command: []string{self, "reader"}, Limits: l})
}

func read(ctx context.Context, p *Pool, who, name string) (*contract.Preview, error) {
	open := func(context.Context) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader("x")), nil }
	preview, _, err := p.Preview(ctx, asker(who), File{Name: name, Size: 1, Open: open}, Model{}, Options{})
	return preview, err
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); !holds(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("timed out waiting until " + what)
		}
	}
}

// folder gives the readers of a test their own temporary folder, and checks that they leave nothing in it.
func folder(t *testing.T) string {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	t.Cleanup(func() {
		if left, _ := os.ReadDir(dir); len(left) > 0 {
			t.Errorf("files are left: %v", left)
		}
	})
	return dir
}

// readers waits until n readers work, and returns their process ids.
func readers(t *testing.T, dir string, n int) (pids []string) {
	t.Helper()
	eventually(t, "the readers work", func() bool {
		pids = nil
		files, _ := filepath.Glob(filepath.Join(dir, "*", "pid"))
		for _, f := range files {
			if pid, _ := os.ReadFile(f); len(pid) > 0 {
				pids = append(pids, string(pid))
			}
		}
		return len(pids) == n
	})
	return pids
}

func ended(pid string) bool {
	stat, err := os.ReadFile("/proc/" + pid + "/stat")
	return err != nil || strings.Contains(string(stat), ") Z ")
}

func TestAReaderIsStoppedAtEachLimit(t *testing.T) {
	folder(t)
	for _, c := range []struct {
		name   string
		limits Limits
		want   string
	}{
		{"allocate", Limits{Memory: 64 * mib}, "64 MiB of memory"},
		{"grow", Limits{Memory: 64 * mib}, "64 MiB of memory"},
		{"recurse", Limits{Memory: 64 * mib}, "64 MiB of memory"},
		{"spin", Limits{CPU: time.Second}, "1s of processor time"},
		{"sleep", Limits{Wall: 200 * time.Millisecond}, "200ms of time"},
		{"write", Limits{Disk: mib}, "1.0 MiB of disk space"},
		{"talk", Limits{}, "32 MiB of output"},
		{"panic", Limits{}, "crashed"},
	} {
		p, err := read(t.Context(), pool(c.limits), "a/ann", c.name)
		var stopped *LimitError
		if p != nil || !errors.As(err, &stopped) || !strings.Contains(err.Error(), "read "+c.name) || !strings.HasSuffix(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}

func TestAReaderGetsNoSecrets(t *testing.T) {
	folder(t)
	t.Setenv("TUNEMESH_S3_SECRET_KEY", "hush")
	p, err := read(t.Context(), pool(Limits{}), "a/ann", "sound")
	if err != nil {
		t.Fatal(err)
	}
	if len(p.Warnings) == 0 || strings.Contains(strings.Join(p.Warnings, " "), "hush") {
		t.Errorf("the reader has the key, or no environment: %d variables", len(p.Warnings))
	}
}

func TestAReaderEndsWithItsServer(t *testing.T) {
	dir := folder(t)
	self, _ := os.Executable()
	server := exec.CommandContext(t.Context(), self, "server")
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	pid := readers(t, dir, 1)[0]
	_ = server.Process.Kill()
	_ = server.Wait()
	eventually(t, "the reader has ended", func() bool { return ended(pid) })
}

func TestReadersOfOneWorkspaceDelayNoOtherAndEndWithTheirRequests(t *testing.T) {
	dir, p := folder(t), pool(Limits{})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	const hostile = 10
	results := make(chan error, hostile)
	for i := range hostile {
		go func() {
			_, err := read(ctx, p, fmt.Sprint("bad/", i), "sleep")
			results <- err
		}()
	}
	pids := readers(t, dir, 2)
	if _, err := read(t.Context(), p, "good/ann", "sound"); err != nil {
		t.Error(err)
	}
	if _, err := p.Detect(t.Context(), asker("bad/0"), "a.csv", []byte("text,label\na,b\n")); err != nil {
		t.Error(err)
	}
	cancel()
	for range hostile {
		if err := <-results; !errors.Is(err, context.Canceled) {
			t.Errorf("a hostile request: %v", err)
		}
	}
	if !ended(pids[0]) || !ended(pids[1]) {
		t.Error("a reader outlives its request")
	}
}
