package install

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// mesh is a server and a node. A small script starts the agent again whenever it ends, as systemd does.
type mesh struct {
	t                    *testing.T
	dir, program, server string
}

func startMesh(t *testing.T) *mesh {
	m := &mesh{t: t, dir: t.TempDir()}
	t.Cleanup(func() {
		if log, err := os.ReadFile(filepath.Join(m.dir, "log")); err == nil && t.Failed() {
			t.Logf("log:\n%s", log)
		}
	})
	m.program = filepath.Join(m.dir, "bin", "tunemesh")
	if err := os.MkdirAll(filepath.Dir(m.program), 0o755); err != nil {
		t.Fatal(err)
	}
	command(t, "", "cp", binary(t), m.program)
	command(t, "", "mkdir", m.dir+"/signals")
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := free.Addr().String()
	free.Close()
	m.server = "http://" + address
	m.start(binary(t), "controlplane", "--bootstrap", "--plain-http", "--data-dir", m.dir+"/server",
		"--http-addr", address, "--raft-addr", "127.0.0.1:0", "--gossip-addr", "127.0.0.1:0")
	m.await("the server", func() bool { _, err := m.try("node", "list"); return err == nil })
	m.start("sh", "-c", `trap 'kill $!; exit' TERM
while :; do "$0" nodeagent --skip-preflight --metrics-addr= --stage-read "$2/signals" --server "$1" --token-file "$2/server/node.token" --data-dir "$2/agent" &
echo $! > "$2/agent.pid"; wait $!; sleep 0.2; done`, m.program, m.server, m.dir)
	m.await("the node", func() bool { return m.node().Status == "alive" })
	return m
}

// start runs a program until the test ends.
func (m *mesh) start(name string, args ...string) {
	m.t.Helper()
	cmd := exec.Command(name, args...)
	log, err := os.OpenFile(filepath.Join(m.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		m.t.Fatal(err)
	}
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
		log.Close()
	})
}

func (m *mesh) await(what string, done func() bool) {
	m.t.Helper()
	for end := time.Now().Add(2 * time.Minute); !done(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(end) {
			m.t.Fatalf("%s: not after two minutes", what)
		}
	}
}

// try runs a client command as the administrator.
func (m *mesh) try(args ...string) (string, error) {
	cmd := exec.Command(binary(m.t), args...)
	token, _ := os.ReadFile(m.dir + "/server/admin.token")
	cmd.Env = append(os.Environ(), "TUNEMESH_SERVER="+m.server, "TUNEMESH_TOKEN="+strings.TrimSpace(string(token)))
	out, err := cmd.Output()
	return string(out), err
}

type nodeState struct {
	ID, Status, Version string
	Drain               bool
	Running             int
}

func (m *mesh) node() nodeState {
	out, _ := m.try("node", "list", "--json")
	var all []nodeState
	if json.Unmarshal([]byte(out), &all) != nil || len(all) == 0 {
		return nodeState{}
	}
	return all[0]
}

// upgrade runs `tunemesh upgrade` on the node.
func (m *mesh) upgrade(p *published, options ...string) (string, error) {
	restart := fmt.Sprintf("kill $(cat %s/agent.pid) || true", m.dir)
	cmd := exec.Command(m.program,
		append([]string{"upgrade", "--release-key", p.key, "--data-dir", m.dir + "/agent", "--restart", restart}, options...)...)
	cmd.Env = append(os.Environ(), "TUNEMESH_RELEASES="+p.url)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func upgradesANode(t *testing.T, p *published) {
	report(t, releases, "upgrade: drain, replace, restart, undrain; undo if it fails",
		ran, "a node with a running job; the agent is restarted by a script")
	m := startMesh(t)
	before := m.node()

	out, err := m.upgrade(p, "--check")
	if err != nil || !strings.Contains(out, "Nothing was changed") || m.node() != before {
		t.Fatalf("--check: %v, %s", err, out)
	}
	for _, name := range []string{"SHA256SUMS", "tunemesh_linux_amd64.tar.gz"} {
		p.damage.Store(&name)
		if out, err := m.upgrade(p); err == nil || m.node().Version != before.Version {
			t.Errorf("a changed %s is accepted: %s", name, out)
		}
	}
	p.damage.Store(nil)

	finish := m.submitWaiting()
	m.await("the job", func() bool { return m.node().Running == 1 })
	m.killsAnUpgrade(p)
	if out, err := m.upgrade(p, "--timeout", "1s"); err == nil || m.node().Drain {
		t.Errorf("with a job that takes longer than the timeout: %v, %s", err, out)
	}
	go func() {
		m.await("draining", func() bool { return m.node().Drain })
		time.Sleep(2 * time.Second) // the upgrade must not go on while the job runs
		finish()
	}()
	out, err = m.upgrade(p)
	t.Log(out)
	if err != nil || !strings.Contains(out, "has finished 1 attempt") {
		t.Fatal(err)
	}
	after := m.node()
	if after.Version == before.Version || after.ID != before.ID || after.Drain {
		t.Errorf("the node was %+v and is %+v", before, after)
	}
	if jobs, err := m.try("job", "list"); err != nil || !strings.Contains(jobs, "succeeded") {
		t.Errorf("the job did not succeed: %v, %s", err, jobs)
	}

	p.publishBroken(t)
	out, err = m.upgrade(p)
	t.Log(out)
	if err == nil || !strings.Contains(out, "the old version runs again") {
		t.Errorf("a release whose agent does not start: %v", err)
	}
	m.await("the old version", func() bool { n := m.node(); return n.Version == after.Version && n.Status == "alive" && !n.Drain })
	if files, _ := filepath.Glob(m.dir + "/bin/*"); len(files) != 1 {
		t.Errorf("upgrades leave %v", files)
	}
}

// killsAnUpgrade kills an upgrade while it waits for a job. The next one puts the node back to work.
func (m *mesh) killsAnUpgrade(p *published) {
	m.t.Helper()
	cmd := exec.Command(m.program, "upgrade", "--release-key", p.key, "--data-dir", m.dir+"/agent", "--restart", "true")
	cmd.Env = append(os.Environ(), "TUNEMESH_RELEASES="+p.url)
	if err := cmd.Start(); err != nil {
		m.t.Fatal(err)
	}
	m.await("an upgrade drains the node", func() bool { return m.node().Drain })
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
}

// submitWaiting submits a job with one stage of our own, which runs until finish is called.
func (m *mesh) submitWaiting() (finish func()) {
	m.t.Helper()
	pipeline, signal := filepath.Join(m.dir, "wait.json"), filepath.Join(m.dir, "signals", "go")
	stage := fmt.Sprintf(`until [ -e %s ]; do sleep 0.2; done; echo '{"status":"success","output":{},"artifacts":{},"metrics":{}}' > "$TUNEMESH_RESULT"`, signal)
	text, err := json.Marshal(map[string]any{"stages": []any{map[string]any{"name": "wait", "command": []string{"/bin/sh", "-c", stage}}}})
	if err == nil {
		err = os.WriteFile(pipeline, text, 0o600)
	}
	if err != nil {
		m.t.Fatal(err)
	}
	if out, err := m.try("job", "submit", "--dataset", "../../examples/support-tickets.csv", "--pipeline", pipeline); err != nil {
		m.t.Fatalf("submit: %v, %s", err, out)
	}
	return func() { _ = os.WriteFile(signal, nil, 0o644) }
}

// publishBroken serves a newer release until the test ends. Its program knows its version but runs no
// agent.
func (p *published) publishBroken(t *testing.T) {
	t.Helper()
	good, broken, program := p.dir, t.TempDir(), t.TempDir()
	if err := os.WriteFile(program+"/tunemesh", []byte("#!/bin/sh\n[ \"$1\" = version ]\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	command(t, broken, "tar", "-czf", "tunemesh_linux_amd64.tar.gz", "-C", program, "tunemesh")
	command(t, broken, "sh", "-c", "sha256sum *.tar.gz > SHA256SUMS")
	command(t, broken, "minisign", "-S", "-s", p.secret, "-m", "SHA256SUMS", "-t", "tunemesh v99.0.0")
	command(t, good, "cp", "install.sh", broken)
	p.dir = broken
	t.Cleanup(func() { p.dir = good })
}
