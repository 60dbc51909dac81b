//go:build linux

package install

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const nomadJobs = "../../nomad/"

// condaProgram returns the path of a program. If it is not on PATH, it is installed from conda-forge
// into the user's cache.
func condaProgram(t *testing.T, name, pkg string) string {
	t.Helper()
	if path, err := exec.LookPath(name); err == nil {
		return path
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Skipf("%s is not on PATH: %v", name, err)
	}
	dir := filepath.Join(cache, "tunemesh-tests", pkg)
	path := filepath.Join(dir, "bin", name)
	if _, err := os.Stat(path); err == nil {
		return path
	}
	if out, err := exec.Command("micromamba", "create", "-y", "-q", "-p", dir, "-c", "conda-forge", pkg).CombinedOutput(); err != nil {
		t.Skipf("%s is not on PATH, and micromamba cannot install the package %s from conda-forge: %v\n%s", name, pkg, err, out)
	}
	return path
}

// nomadAddress is the only address in the network namespace of the test. The job files use fixed
// ports, which would otherwise be taken on many machines.
const nomadAddress = "10.88.0.1"

// nomadHost is a Nomad agent, server and client in one, in a network namespace.
type nomadHost struct {
	t         *testing.T
	nomad     string
	namespace string
	dir       string
}

const nomadAgentConfig = `
bind_addr = "` + nomadAddress + `"
client {
  network_interface = "vnomad0"
  options = {
    # These look for the cloud, and some fail where there is none.
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean"
  }
}
plugin "raw_exec" {
  config {
    enabled = true
  }
}
`

func startNomadHost(t *testing.T) *nomadHost {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root, for a network namespace and Nomad's client")
	}
	h := &nomadHost{t: t, nomad: condaProgram(t, "nomad", "nomad"), namespace: fmt.Sprintf("nomad-%d", os.Getpid()), dir: t.TempDir()}
	if err := os.Chmod(h.dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("ip", "netns", "add", h.namespace).CombinedOutput(); err != nil {
		t.Skipf("cannot create a network namespace: %v\n%s", err, out)
	}
	t.Cleanup(func() { _ = exec.Command("ip", "netns", "delete", h.namespace).Run() })
	for _, args := range []string{"link set lo up", "link add vnomad0 type veth peer name vnomad1",
		"addr add " + nomadAddress + "/24 dev vnomad0", "link set vnomad0 up", "link set vnomad1 up"} {
		h.must("ip", strings.Fields(args)...)
	}
	path := filepath.Join(h.dir, "agent.hcl")
	if err := os.WriteFile(path, []byte(nomadAgentConfig), 0o600); err != nil {
		t.Fatal(err)
	}
	log, err := os.Create(filepath.Join(h.dir, "nomad.log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	agent := h.command(context.Background(), h.nomad, "agent", "-dev", "-config", path, "-log-level", "warn")
	agent.Stdout, agent.Stderr = log, log
	if err := agent.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = agent.Process.Signal(os.Interrupt) // with -dev, it ends its tasks too
		_ = agent.Wait()
		if t.Failed() {
			text, _ := os.ReadFile(log.Name())
			t.Logf("the end of Nomad's log:\n%s", text[max(0, len(text)-3000):])
		}
	})
	h.until("Nomad is ready", time.Minute, func() bool {
		out, err := h.run(h.nomad, "node", "status", "-t", "{{range .}}{{.Status}}{{end}}")
		return err == nil && strings.TrimSpace(out) == "ready"
	})
	return h
}

func (h *nomadHost) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "ip", append([]string{"netns", "exec", h.namespace, program}, args...)...)
	cmd.Env = append(os.Environ(), "NOMAD_ADDR=http://"+nomadAddress+":4646", "HOME="+h.dir)
	return cmd
}

func (h *nomadHost) run(program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(h.t.Context(), 10*time.Minute)
	defer cancel()
	var out, fault bytes.Buffer
	cmd := h.command(ctx, program, args...)
	cmd.Stdout, cmd.Stderr = &out, &fault
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("%s %s: %w\n%s%s", filepath.Base(program), strings.Join(args, " "), err, out.String(), fault.String())
	}
	return out.String(), nil
}

func (h *nomadHost) must(program string, args ...string) string {
	h.t.Helper()
	out, err := h.run(program, args...)
	if err != nil {
		h.t.Fatal(err)
	}
	return out
}

// start runs a job file and waits until its task is healthy.
func (h *nomadHost) start(file string, settings ...string) {
	h.t.Helper()
	args := []string{"job", "run", "-detach"}
	for _, s := range settings {
		args = append(args, "-var", s)
	}
	h.must(h.nomad, append(args, nomadJobs+file)...)
}

// healthy waits until the checks of a service succeed.
func (h *nomadHost) healthy(job string) {
	h.t.Helper()
	h.until(job+" is healthy", 2*time.Minute, func() bool {
		out, err := h.run(h.nomad, "operator", "api", "/v1/job/"+job+"/deployment")
		var d struct{ Status string }
		return err == nil && json.Unmarshal([]byte(out), &d) == nil && d.Status == "successful"
	})
}

func (h *nomadHost) until(what string, limit time.Duration, holds func() bool) {
	h.t.Helper()
	for begin := time.Now(); time.Since(begin) < limit; time.Sleep(time.Second) {
		if holds() {
			return
		}
	}
	h.t.Fatalf("timed out waiting until %s", what)
}

func (h *nomadHost) version() string {
	line, _, _ := strings.Cut(h.must(h.nomad, "version"), "\n")
	return line
}

// A cluster from the job files alone: object store, event log, server, and an agent whose stages run on
// Nomad. A job completes on it.
func TestNomad(t *testing.T) {
	tunemesh := binary(t)
	h := startNomadHost(t)
	report(t, "Nomad", "all job files are valid, for containers and for programs on the clients", ran, h.version()+", job validate")
	servers := []string{`hosts=["` + nomadAddress + `"]`, "s3_endpoint=" + nomadAddress + ":9000",
		"redis_host=" + nomadAddress + ":6379", "binary=" + tunemesh, "data=" + filepath.Join(h.dir, "server")}
	for file, settings := range map[string][]string{
		"redis.nomad.hcl": nil, "minio.nomad.hcl": nil, "ollama.nomad.hcl": nil, "tunemesh-stage.nomad.hcl": {"driver=docker", "image=tunemesh"},
		"tunemesh-agent.nomad.hcl":   {"server=https://" + nomadAddress + ":7700"},
		"tunemesh-gateway.nomad.hcl": {"server=https://" + nomadAddress + ":7700"},
		"tunemesh-servers.nomad.hcl": {`hosts=["10.0.0.5","10.0.0.6","10.0.0.7"]`, "s3_endpoint=10.0.0.5:9000"},
	} {
		args := []string{"job", "validate"}
		for _, s := range settings {
			args = append(args, "-var", s)
		}
		h.must(h.nomad, append(args, nomadJobs+file)...)
	}

	report(t, "Nomad", "a cluster from the job files; a job completes, each stage an allocation",
		ran, h.version()+", MinIO, Redis; driver raw_exec")
	folder := func(name string) string {
		dir := filepath.Join(h.dir, name)
		if err := os.MkdirAll(dir, 0o777); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	h.must(h.nomad, "var", "put", "nomad/jobs/minio", "access_key=tunemesh", "secret_key=only-for-this-test")
	h.start("minio.nomad.hcl", "driver=raw_exec", "command="+condaProgram(t, "minio", "minio-server"), "data="+folder("minio"))
	h.must(h.nomad, "var", "put", "nomad/jobs/redis", "password=only-for-this-test")
	h.start("redis.nomad.hcl", "driver=raw_exec", "command="+condaProgram(t, "redis-server", "redis-server"), "data="+folder("redis"))
	h.healthy("minio")
	h.healthy("redis")

	secret := strings.TrimSpace(h.must(tunemesh, "token", "new-cluster"))
	h.must(h.nomad, "var", "put", "nomad/jobs/tunemesh-servers", "cluster_secret="+secret,
		"s3_access_key=tunemesh", "s3_secret_key=only-for-this-test", "redis_password=only-for-this-test")
	h.start("tunemesh-servers.nomad.hcl", servers...)
	h.healthy("tunemesh-servers")

	server := "https://" + nomadAddress + ":7700"
	token := func(name string) string {
		data, err := os.ReadFile(filepath.Join(h.dir, "server", name))
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(string(data))
	}
	h.must(h.nomad, "var", "put", "nomad/jobs/tunemesh-gateway", "token="+token("node.token"))
	h.start("tunemesh-stage.nomad.hcl", "driver=raw_exec", "binary="+tunemesh)
	h.start("tunemesh-gateway.nomad.hcl", "server="+server, "binary="+tunemesh,
		"data="+filepath.Join(h.dir, "gateway"), "nomad_addr=http://"+nomadAddress+":4646")
	h.must("sh", "-c", fmt.Sprintf("%s login %s < %s", tunemesh, server, filepath.Join(h.dir, "server", "admin.token")))
	h.until("the cluster is a node", 2*time.Minute, func() bool {
		out, err := h.run(tunemesh, "node", "list")
		return err == nil && strings.Contains(out, "native")
	})
	h.must(tunemesh, "job", "submit", "--dataset", fewTickets(t, 200), "--set", "training.epochs=1", "--watch")

	var stages []struct{ ParentID, Status string }
	if err := json.Unmarshal([]byte(h.must(h.nomad, "operator", "api", "/v1/jobs?prefix=tunemesh-stage")), &stages); err != nil {
		t.Fatal(err)
	}
	done := 0
	for _, s := range stages {
		if s.ParentID != "" && s.Status == "dead" {
			done++
		}
	}
	if done != 6 {
		t.Errorf("Nomad ran %d stages, want 6: %+v", done, stages)
	}
}

// fewTickets returns a file with the first rows of the example.
func fewTickets(t *testing.T, rows int) string {
	t.Helper()
	data, err := os.ReadFile("../../examples/support-tickets.csv")
	if err != nil {
		t.Fatal(err)
	}
	lines := bytes.SplitAfterN(data, []byte("\n"), rows+2)
	path := filepath.Join(t.TempDir(), "tickets.csv")
	if err := os.WriteFile(path, bytes.Join(lines[:rows+1], nil), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// The demands on every launcher, and what only a cluster can do: queue a stage, end it, lose its
// machine, restart.
func TestNomadLauncher(t *testing.T) {
	binary(t)
	nomad := condaProgram(t, "nomad", "nomad")
	report(t, "Nomad", "the launcher passes the conformance suite; queue, eviction, lost client, restart", ran, "a server and a client of their own")
	cmd := exec.Command("go", "test", "-count=1", "-timeout", "15m", "-run", "TestLaunchersConform/nomad|Nomad|SilentToo", "./nodeagent")
	cmd.Dir = "../.."
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(nomad)+string(os.PathListSeparator)+os.Getenv("PATH"))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
