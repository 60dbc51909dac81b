//go:build linux

package nodeagent_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/remote"
)

// workerCluster is the smallest cluster: it runs each worker as a process of this machine.
type workerCluster struct {
	dir string // for the workers' files

	mu   sync.Mutex
	cmds map[string]*process
}

type process struct {
	cmd   *exec.Cmd
	ended chan struct{}
}

func newWorkerCluster(t *testing.T) *workerCluster {
	p := &workerCluster{dir: t.TempDir(), cmds: map[string]*process{}}
	t.Cleanup(func() {
		for _, c := range p.cmds { // the agent has ended
			_ = c.cmd.Process.Kill()
			<-c.ended
		}
	})
	return p
}

func (*workerCluster) Name() string { return "processes" }

func (p *workerCluster) Submit(_ context.Context, t remote.Task) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cmds[t.Name] != nil {
		return nil
	}
	exe, err := os.Executable()
	if err != nil {
		return err
	}
	ticket := filepath.Join(p.dir, t.Name+".ticket")
	if err := os.WriteFile(ticket, []byte(t.Ticket), 0o600); err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(p.dir, t.Name+".log"))
	if err != nil {
		return err
	}
	defer log.Close()
	c := &process{exec.Command(exe, "worker", "--ticket-file", ticket, "--data-dir", p.dir), make(chan struct{})}
	c.cmd.Stderr = log
	c.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := c.cmd.Start(); err != nil {
		return err
	}
	p.cmds[t.Name] = c
	go func() { _ = c.cmd.Wait(); close(c.ended) }()
	return nil
}

func (p *workerCluster) find(name string) *process {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.cmds[name]
}

func (p *workerCluster) Await(ctx context.Context, name string, last remote.State) (remote.State, error) {
	c := p.find(name)
	if c == nil {
		return remote.State{Phase: remote.Ended}, nil
	}
	if last.Phase != remote.Running {
		return remote.State{Phase: remote.Running}, nil
	}
	select {
	case <-c.ended:
		return remote.State{Phase: remote.Ended}, nil
	case <-ctx.Done():
		return last, ctx.Err()
	}
}

func (p *workerCluster) Stop(_ context.Context, name string) error {
	c := p.find(name)
	if c == nil {
		return nil
	}
	err := c.cmd.Process.Kill()
	<-c.ended
	if errors.Is(err, os.ErrProcessDone) {
		return nil
	}
	return err
}

func (*workerCluster) Capability(context.Context) (api.Capability, error) {
	return api.Capability{OS: "test"}, nil
}

func (*workerCluster) Isolation() api.Isolation { return api.Isolation{Level: api.IsolationNone} }

// A cluster that starts a task twice must not make the stage run twice.
func TestASecondWorkerIsRefused(t *testing.T) {
	s := newSite(t, grounds[1])
	path, resume := gate(t)
	s.p.assign(shell(131, `echo $$; while [ ! -e `+path+` ]; do sleep 0.05; done; `+succeed))
	s.run()
	s.prints(131, 1)
	tickets, err := filepath.Glob(filepath.Join(s.backend.(*workerCluster).dir, "*.ticket"))
	if err != nil || len(tickets) != 1 {
		t.Fatalf("tickets %v, %v", tickets, err)
	}
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	second := exec.Command(exe, "worker", "--ticket-file", tickets[0], "--data-dir", t.TempDir())
	if out, err := second.CombinedOutput(); err == nil || !strings.Contains(string(out), "another worker runs this attempt") {
		t.Errorf("the second worker ended with %v: %s", err, out)
	}
	resume()
	if rep := s.p.ended(131); rep.State != api.AttemptSucceeded {
		t.Errorf("report = %+v %+v", rep, rep.Error)
	}
	if got := len(s.lines(131)); got != 1 {
		t.Errorf("%d lines", got)
	}
}
