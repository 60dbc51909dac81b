package models_test

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/test/pretrained"
)

// mesh is a `tunemesh dev` that a test uses through the command line, as a person does.
type mesh struct {
	binary string
	env    []string
}

// startMesh starts a mesh that runs until the end of the test.
func startMesh(t *testing.T) mesh {
	t.Helper()
	root, err := pretrained.Repository()
	if err != nil {
		t.Fatal(err)
	}
	dir, address := t.TempDir(), freeAddress(t)
	m := mesh{filepath.Join(root, "bin", "tunemesh"),
		append(os.Environ(), "XDG_CONFIG_HOME="+filepath.Join(dir, "config"), "TUNEMESH_SERVER=", "TUNEMESH_TOKEN=")}
	if _, err := os.Stat(m.binary); err != nil {
		t.Fatalf("no program to test: run make build first (%v)", err)
	}
	cmd := exec.Command(m.binary, "dev", "--data-dir", filepath.Join(dir, "data"), "--http-addr", address, "--raft-addr", freeAddress(t))
	var said output
	cmd.Env, cmd.Stdout, cmd.Stderr = m.env, &said, &said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	t.Cleanup(func() {
		_ = cmd.Process.Signal(os.Interrupt)
		select {
		case <-ended:
		case <-time.After(time.Minute):
			t.Error("the mesh did not end within a minute of Ctrl-C")
			_ = cmd.Process.Kill()
		}
		if t.Failed() {
			t.Logf("the mesh said:\n%s", said.String())
		}
	})
	for deadline := time.Now().Add(2 * time.Minute); !strings.Contains(said.String(),
		"Ctrl-C stops the mesh"); time.Sleep(100 * time.Millisecond) {
		select {
		case err := <-ended:
			ended <- err
			t.Fatalf("the mesh ended: %v\n%s", err, said.String())
		default:
		}
		if time.Now().After(deadline) {
			t.Fatalf("the mesh is not up after two minutes:\n%s", said.String())
		}
	}
	return m
}

// run runs a command that must succeed, and returns what it printed.
func (m mesh) run(t *testing.T, args ...string) (out, messages string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), m.binary, args...)
	var stdout, stderr bytes.Buffer
	cmd.Env, cmd.Stdout, cmd.Stderr = m.env, &stdout, &stderr
	if err := cmd.Run(); err != nil {
		t.Fatal(fmt.Errorf("tunemesh %s: %w\n%s%s", strings.Join(args, " "), err, stdout.String(), stderr.String()))
	}
	return stdout.String(), stderr.String()
}

func freeAddress(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

// output collects what a process prints while it runs.
type output struct {
	mu  sync.Mutex
	all bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.all.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.all.String()
}
