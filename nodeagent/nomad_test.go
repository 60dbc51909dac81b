//go:build linux

package nodeagent_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/launchtest"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/nomad"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/remote"
)

// nomadRig is a Nomad server and a client on this machine, with TLS, access control, a region and a
// namespace of their own. All tests of this program share them.
type nomadRig struct {
	dir    string
	env    map[string]string // how to reach it, as an administrator
	client string            // address of the client
	// machines are the configuration and the process of the server and the client.
	machines map[string]*nomadMachine
}

type nomadMachine struct {
	config string
	cmd    *exec.Cmd
}

var (
	rig      *nomadRig
	rigError error
	rigOnce  sync.Once
)

// ownNomad returns the rig, which it starts if necessary.
func ownNomad(t *testing.T) *nomadRig {
	t.Helper()
	launchtest.Clusters(t)
	if _, err := exec.LookPath("nomad"); err != nil || os.Geteuid() != 0 {
		t.Skip("needs root and the program nomad, which conda-forge has")
	}
	rigOnce.Do(func() { rig, rigError = openNomad() })
	if rigError != nil {
		t.Fatal(rigError)
	}
	for name, value := range rig.env {
		t.Setenv(name, value)
	}
	return rig
}

// nomadCluster returns the cluster at NOMAD_ADDR, or that of ownNomad. It registers the job of
// nomad/tunemesh-stage.nomad.hcl with this test's program.
func nomadCluster(t *testing.T) remote.Backend {
	t.Helper()
	if os.Getenv("NOMAD_ADDR") == "" {
		ownNomad(t)
	}
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("nomad", "job", "run", "-detach", "-var", "driver=raw_exec", "-var",
		"memory=512", "-var", "binary="+exe, "../nomad/tunemesh-stage.nomad.hcl").CombinedOutput(); err != nil {
		t.Fatalf("register the job for stages: %v\n%s", err, out)
	}
	settings := nomad.Config{}
	if rig != nil && os.Getenv("NOMAD_ADDR") == rig.env["NOMAD_ADDR"] {
		settings.TokenFile = filepath.Join(t.TempDir(), "token")
		rig.renewToken(t, settings.TokenFile)
		t.Setenv("NOMAD_TOKEN", "") // the administrator's must not help
	}
	c, err := nomad.Open(settings)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// stagesPolicy are the rights in docs/nomad.md.
const stagesPolicy = `namespace "training" {
  capabilities = ["list-jobs", "read-job", "submit-job", "dispatch-job"]
}
node {
  policy = "read"
}
`

// renewToken writes a new token with only the rights that a launcher needs.
func (r *nomadRig) renewToken(t *testing.T, path string) {
	t.Helper()
	out, err := r.nomad(t.Context(), "acl", "token", "create", "-type", "client", "-policy", "stages", "-t", "{{.SecretID}}").Output()
	if err == nil {
		err = os.WriteFile(path, out, 0o600)
	}
	if err != nil {
		t.Fatalf("token for the launcher: %v", err)
	}
}

// nomad returns a command of the administrator.
func (r *nomadRig) nomad(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "nomad", args...)
	cmd.Env = os.Environ()
	for name, value := range r.env {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	return cmd
}

// must runs a command of the administrator and returns what it prints.
func (r *nomadRig) must(t *testing.T, args ...string) string {
	t.Helper()
	out, err := r.nomad(t.Context(), args...).CombinedOutput()
	if err != nil {
		t.Fatalf("nomad %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// The heartbeats are short, so that a lost client is noticed soon.
const nomadConfig = `
bind_addr = "127.0.0.1"
data_dir  = %q
log_level = "warn"
region    = "lab"
acl {
  enabled = true
}
tls {
  http                   = true
  rpc                    = true
  verify_server_hostname = true
  ca_file                = "nomad-agent-ca.pem"
  cert_file              = "lab-server-nomad.pem"
  key_file               = "lab-server-nomad-key.pem"
}
advertise {
  http = "127.0.0.1"
  rpc  = "127.0.0.1"
  serf = "127.0.0.1"
}
ports {
  http = %d
  rpc  = %d
  serf = %d
}
`

const nomadServerConfig = nomadConfig + `
server {
  enabled           = true
  bootstrap_expect  = 1
  heartbeat_grace   = "2s"
  min_heartbeat_ttl = "1s"
}
`

const nomadClientConfig = nomadConfig + `
client {
  enabled = true
  servers = ["127.0.0.1:%d"]
  options = {
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean"
  }
}
plugin "raw_exec" {
  config {
    enabled = true
  }
}
`

func openNomad() (*nomadRig, error) {
	dir, err := os.MkdirTemp("", "nomad-test-")
	if err != nil {
		return nil, err
	}
	p, err := freePorts(6)
	if err != nil {
		return nil, err
	}
	r := &nomadRig{dir: dir, client: fmt.Sprintf("https://127.0.0.1:%d", p[3]), env: map[string]string{
		"NOMAD_ADDR":   fmt.Sprintf("https://127.0.0.1:%d", p[0]),
		"NOMAD_CACERT": filepath.Join(dir, "nomad-agent-ca.pem"), "NOMAD_REGION": "lab", "NOMAD_NAMESPACE": "training",
	}, machines: map[string]*nomadMachine{
		"server": {config: fmt.Sprintf(nomadServerConfig, filepath.Join(dir, "server"), p[0], p[1], p[2])},
		"client": {config: fmt.Sprintf(nomadClientConfig, filepath.Join(dir, "client"), p[3], p[4], p[5], p[1])},
	}}
	for _, args := range []string{"tls ca create", "tls cert create -server -region lab -additional-ipaddress 127.0.0.1"} {
		cmd := r.nomad(context.Background(), strings.Fields(args)...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("nomad %s: %w\n%s", args, err, out)
		}
	}
	for _, name := range []string{"server", "client"} {
		if err := r.start(name); err != nil {
			return r, err
		}
	}
	if err := r.secure(); err != nil {
		return r, err
	}
	return r, r.awaitReady()
}

// secure creates the administrator's token, the policy for launchers and the namespace.
func (r *nomadRig) secure() error {
	var token []byte
	var err error
	for range 60 { // until there is a leader
		if token, err = r.nomad(context.Background(), "acl", "bootstrap", "-t", "{{.SecretID}}").Output(); err == nil {
			break
		}
		time.Sleep(500 * time.Millisecond)
	}
	if err != nil {
		return fmt.Errorf("nomad acl bootstrap: %w", err)
	}
	r.env["NOMAD_TOKEN"] = strings.TrimSpace(string(token))
	policy := r.nomad(context.Background(), "acl", "policy", "apply", "stages", "-")
	policy.Stdin = strings.NewReader(stagesPolicy)
	for _, cmd := range []*exec.Cmd{policy, r.nomad(context.Background(), "namespace", "apply", "training")} {
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%v: %w\n%s", cmd.Args, err, out)
		}
	}
	return nil
}

// freePorts returns different ports that nobody uses.
func freePorts(n int) ([]int, error) {
	ports := make([]int, n)
	for i := range ports {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer l.Close()
		ports[i] = l.Addr().(*net.TCPAddr).Port
	}
	return ports, nil
}

func (r *nomadRig) start(name string) error {
	m := r.machines[name]
	path := filepath.Join(r.dir, name+".hcl")
	if err := os.WriteFile(path, []byte(m.config), 0o600); err != nil {
		return err
	}
	log, err := os.OpenFile(filepath.Join(r.dir, name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	m.cmd = exec.Command("nomad", "agent", "-config", path)
	m.cmd.Dir, m.cmd.Stdout, m.cmd.Stderr = r.dir, log, log
	return m.cmd.Start()
}

// kill kills a machine's agent. Its tasks keep running.
func (r *nomadRig) kill(name string) {
	cmd := r.machines[name].cmd
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
}

// awaitReady waits until the client takes tasks. After a restart, the server calls it ready before it
// has heard from it, so the client is asked too.
func (r *nomadRig) awaitReady() error {
	for range 120 {
		out, err := r.nomad(context.Background(), "node", "status", "-t", `{{range .}}{{.Status}}{{end}}`).Output()
		if err == nil && string(out) == "ready\n" {
			var self struct {
				Stats struct {
					Client struct {
						Heartbeat string `json:"last_heartbeat"`
					}
				}
			}
			out, err = r.nomad(context.Background(), "operator", "api", "-address", r.client, "/v1/agent/self").Output()
			if err == nil {
				err = json.Unmarshal(out, &self)
			}
			if age, bad := time.ParseDuration(self.Stats.Client.Heartbeat); err == nil && bad == nil && age < time.Minute {
				return nil
			}
		}
		time.Sleep(500 * time.Millisecond)
	}
	log, _ := os.ReadFile(filepath.Join(r.dir, "client.log"))
	return fmt.Errorf("nomad has not started:\n%s", log)
}

// closeNomad ends the rig and what runs on it.
func closeNomad() {
	if rig == nil {
		return
	}
	// A drained client ends its tasks. An interrupted one lets them run.
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	id, _ := rig.nomad(ctx, "node", "status", "-t", `{{range .}}{{.ID}}{{end}}`).Output()
	_ = rig.nomad(ctx, "node", "drain", "-enable", "-force", "-yes", strings.TrimSpace(string(id))).Run()
	for _, name := range []string{"client", "server"} {
		rig.kill(name)
	}
	mounts, _ := os.ReadFile("/proc/self/mounts")
	for line := range strings.Lines(string(mounts)) {
		if f := strings.Fields(line); len(f) > 1 && strings.HasPrefix(f[1], rig.dir) {
			_ = syscall.Unmount(f[1], syscall.MNT_DETACH)
		}
	}
	_ = os.RemoveAll(rig.dir)
}

var onNomad = ground{name: "nomad", backend: nomadCluster}

// waitsFor waits until the agent says why an attempt waits.
func (s *site) waitsFor(fence uint64, text string) {
	s.t.Helper()
	var last string
	defer func() {
		if s.t.Failed() {
			s.t.Logf("last reason: %q", last)
		}
	}()
	s.p.until("the stage waits: "+text, func() bool {
		for _, beat := range s.p.beats {
			for _, w := range beat.Waits {
				if w.Fence == fence {
					last = w.Reason
				}
			}
		}
		return strings.Contains(last, text)
	})
}

func TestNomadSaysWhyAStageWaits(t *testing.T) {
	ownNomad(t)
	s := newSite(t, onNomad)
	s.c.Detect = func(context.Context, string) api.Capability {
		return api.Capability{OS: "test", GPUs: []api.GPU{{Kind: "cuda", Name: "nvidia/gpu/H200"}}}
	}
	large := shell(121, succeed)
	large.Devices.MemoryBytes = 1 << 45
	s.p.assign(large)
	s.run()
	s.waitsFor(121, "not enough free memory on 1 machine")
	gpu := shell(122, succeed)
	gpu.Stage.Name, gpu.Devices.GPUs = "other", []int{0}
	s.p.assign(gpu)
	s.waitsFor(122, "no such GPU on 1 machine")
	for _, fence := range []uint64{121, 122} {
		if len(s.p.reports[fence]) > 0 {
			t.Errorf("a waiting stage was reported: %+v", s.p.reports[fence])
		}
		s.p.cancel(fence)
		if rep := s.p.ended(fence); rep.State != api.AttemptCancelled {
			t.Errorf("report = %+v %+v", rep, rep.Error)
		}
	}
}

func TestAStageSavesACheckpointWhenNomadEndsIt(t *testing.T) {
	r := ownNomad(t)
	s := newSite(t, onNomad)
	s.p.assign(builtin(123, `{"lines":1000,"pause_ms":20}`))
	s.run()
	s.prints(123, 5)
	var jobs []struct{ ID string }
	running := url.Values{"filter": {`Status == "running" and ParentID != ""`}}
	if err := json.Unmarshal([]byte(r.must(t, "operator", "api", "/v1/jobs?"+running.Encode())), &jobs); err != nil || len(jobs) != 1 {
		t.Fatalf("running stages: %+v, %v", jobs, err)
	}
	r.must(t, "job", "stop", "-purge", "-detach", "-yes", jobs[0].ID)
	rep := s.p.ended(123)
	if rep.State != api.AttemptFailed || rep.Error.Class != "interrupted" || len(s.p.checkpoints[123]) != 1 {
		t.Errorf("report = %+v %+v, checkpoints = %+v", rep, rep.Error, s.p.checkpoints[123])
	}
}

func TestAStageSurvivesARestartOfNomad(t *testing.T) {
	r := ownNomad(t)
	s := newSite(t, onNomad)
	s.p.assign(builtin(124, `{"lines":400,"pause_ms":20}`))
	s.run()
	s.prints(124, 5)
	for _, name := range []string{"server", "client"} {
		r.kill(name)
	}
	s.prints(124, 100)
	for _, name := range []string{"server", "client"} {
		if err := r.start(name); err != nil {
			t.Fatal(err)
		}
	}
	if rep := s.p.ended(124); rep.State != api.AttemptSucceeded {
		t.Errorf("report = %+v %+v", rep, rep.Error)
	}
	if got := len(s.lines(124)); got != 400 {
		t.Errorf("%d lines, want 400", got)
	}
	if err := r.awaitReady(); err != nil {
		t.Fatal(err)
	}
}

// A client that has lost its server still runs the stage. One that has failed does not.
func TestAStageIsOnlyLostIfItsWorkerIsSilentToo(t *testing.T) {
	r := ownNomad(t)
	s := newSite(t, onNomad)
	s.p.assign(shell(125, `echo $$; sleep 300`))
	s.run()
	s.prints(125, 1)
	r.kill("client")
	defer func() {
		if err := r.start("client"); err != nil {
			t.Fatal(err)
		}
		if err := r.awaitReady(); err != nil {
			t.Fatal(err)
		}
	}()
	for range 60 {
		if strings.TrimSpace(r.must(t, "node", "status", "-t", "{{range .}}{{.Status}}{{end}}")) != "ready" {
			break
		}
		time.Sleep(500 * time.Millisecond)
	}
	time.Sleep(5 * time.Second) // longer than LostAfter
	if len(s.p.reports[125]) != 1 {
		t.Fatalf("the stage runs, but was reported: %+v", s.p.reports[125])
	}
	shim := parent(t, s.pid(125))
	for _, pid := range []int{parent(t, shim), shim, s.pid(125)} {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
	if rep := s.p.ended(125); rep.State != api.AttemptFailed || rep.Error.Code != "WORKER_LOST" {
		t.Errorf("report = %+v %+v", rep, rep.Error)
	}
}

// Tokens expire in the middle of a run.
func TestTheNomadTokenIsReadAgain(t *testing.T) {
	r := ownNomad(t)
	c := nomadCluster(t)
	if _, err := c.Capability(t.Context()); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "token")
	r.renewToken(t, path)
	other, err := nomad.Open(nomad.Config{TokenFile: path})
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	old, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var tokens []struct{ AccessorID string }
	if err := json.Unmarshal([]byte(r.must(t, "operator", "api", "/v1/acl/tokens")), &tokens); err != nil {
		t.Fatal(err)
	}
	for _, token := range tokens {
		var full struct{ SecretID, Type string }
		if err := json.Unmarshal([]byte(r.must(t, "operator", "api", "/v1/acl/token/"+token.AccessorID)), &full); err != nil {
			t.Fatal(err)
		}
		if full.SecretID == strings.TrimSpace(string(old)) {
			r.must(t, "acl", "token", "delete", token.AccessorID)
		}
	}
	if _, err := other.Capability(t.Context()); err == nil {
		t.Fatal("a deleted token still works")
	}
	r.renewToken(t, path)
	if _, err := other.Capability(t.Context()); err != nil {
		t.Errorf("with the new token: %v", err)
	}
}
