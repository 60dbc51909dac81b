//go:build linux

package install

import (
	"context"
	"debug/elf"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/kubernetes/kubetest"
)

// static returns the program to install without dynamic libraries, for an image from scratch.
func static(t *testing.T) string {
	t.Helper()
	path := binary(t)
	f, err := elf.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if libraries, err := f.ImportedLibraries(); err == nil && len(libraries) == 0 {
		return path
	}
	return build(t, "tunemesh", "../../cmd/tunemesh")
}

func build(t *testing.T, name, source string) string {
	t.Helper()
	out := filepath.Join(t.TempDir(), name)
	cmd := exec.Command("go", "build", "-ldflags", "-s -w", "-o", out, source)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if text, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", name, err, text)
	}
	return out
}

// TestKubernetesRunsJobs installs the chart on a real node. A job runs in pods that the launcher makes,
// while a server, a read replica and the launcher are killed. Then the read replicas follow the load.
func TestKubernetesRunsJobs(t *testing.T) {
	program := static(t)
	source := filepath.Join(t.TempDir(), "pause.go")
	if err := os.WriteFile(source, []byte("package main\n\nimport \"time\"\n\nfunc main() { time.Sleep(1 << 62) }\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const what = "chart on a real node: a job in pods, through the death of a server, a read replica and the launcher"
	tellIfSkipped(t, what)
	tellIfSkipped(t, scaling)
	c := kubetest.StartReal(t, build(t, "pause", source))
	report(t, "Kubernetes", what, ran, "kubelet and containerd on this machine")
	must := func(name string, args ...string) string {
		t.Helper()
		out, err := c.Run(name, args...)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	c.Image("localhost/tunemesh:test", program)
	store := objectStore(t, program)

	dir := t.TempDir()
	secret := filepath.Join(dir, "cluster.secret")
	tokens := map[string]string{}
	if out, err := exec.Command(program, "token", "new-cluster").Output(); err != nil || os.WriteFile(secret, out, 0o600) != nil {
		t.Fatal(err)
	}
	for _, role := range []string{"admin", "node"} {
		out, err := exec.Command(program, "token", "initial", "--role", role, secret).Output()
		if err != nil {
			t.Fatal(err)
		}
		tokens[role] = strings.TrimSpace(string(out))
	}
	must("kubectl", "create", "secret", "generic", "tunemesh", "--from-file=cluster-secret="+secret,
		"--from-literal=node-token="+tokens["node"], "--from-literal=s3-access-key="+storeKey, "--from-literal=s3-secret-key="+storeKey)
	for i := range 4 { // a bare cluster has nothing that creates volumes
		folder := filepath.Join(dir, fmt.Sprint("volume", i))
		if err := os.Mkdir(folder, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.Chown(folder, 65532, 65532); err != nil {
			t.Fatal(err)
		}
		volume := map[string]any{"metadata": map[string]any{"name": fmt.Sprint("v", i)}, "spec": map[string]any{
			"capacity": map[string]any{"storage": "10Gi"}, "accessModes": []string{"ReadWriteOnce"}, "hostPath": map[string]any{"path": folder}}}
		if _, err := c.Do(http.MethodPost, "/api/v1/persistentvolumes", volume, nil); err != nil {
			t.Fatal(err)
		}
	}
	set := []string{"image.repository=localhost/tunemesh", "image.tag=test", "image.pullPolicy=Never",
		"s3.endpoint=" + store, "launcher.enabled=true", "launcher.storage=1Gi", "agents.cpu.replicas=0",
		fmt.Sprint("api.maxReplicas=", mostReplicas)}
	for part, cpu := range map[string]string{"servers": "20m", "api": "100m", "launcher": "20m", "launcher.stage": "20m"} {
		set = append(set, fmt.Sprintf("%[1]s.resources.requests.cpu=%[2]s,%[1]s.resources.requests.memory=50Mi", part, cpu))
	}
	began := time.Now()
	must("helm", "install", "tunemesh", chart, "--set", strings.Join(set, ","))
	c.Await("all pods are ready", func() bool {
		out, err := c.Run("kubectl", "get", "pods", "--no-headers")
		return err == nil && strings.Count(out, "1/1") == 6
	})
	t.Logf("3 servers, 2 read replicas and the launcher were ready after %s", time.Since(began).Round(time.Second))

	var service struct{ Spec struct{ ClusterIP string } }
	if _, err := c.Do(http.MethodGet, "/api/v1/namespaces/default/services/tunemesh", nil, &service); err != nil {
		t.Fatal(err)
	}
	url := "https://" + net.JoinHostPort(service.Spec.ClusterIP, "7700")
	mesh := client.New(client.Config{Servers: []string{url}, Token: tokens["admin"], UserAgent: "install"})
	data, err := os.ReadFile("../../examples/support-tickets.csv")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	ds, err := mesh.UploadDataset(ctx, "tickets.csv", strings.NewReader(string(data)), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	job, err := mesh.SubmitJob(ctx,
		api.JobSpec{DatasetID: ds.ID, Config: json.RawMessage(`{"task":"classification","training":{"max_steps":60,"checkpoint_steps":5,"logging_steps":1},"evaluation":{"max_samples":40}}`)})
	if err != nil {
		t.Fatal(err)
	}
	c.Await("a stage runs in a pod", func() bool {
		out, err := c.Run("kubectl", "get", "pods", "-l", "app.kubernetes.io/component=stage", "--no-headers")
		return err == nil && strings.Contains(out, "Running")
	})
	must("kubectl", "delete", "pod", "tunemesh-servers-0", "--grace-period=0", "--force")
	must("kubectl", "delete", "--wait=false",
		strings.Fields(must("kubectl", "get", "pods", "-l", "app.kubernetes.io/component=api", "-o", "name"))[0])
	must("kubectl", "delete", "--wait=false", "pod/tunemesh-launcher-0") // its successor takes the stages over
	for {
		d, err := mesh.Job(ctx, job.ID)
		if ctx.Err() != nil {
			t.Fatalf("the job has not ended: %v\n%s", err, must("kubectl", "get", "pods,jobs"))
		}
		if err == nil && d.State.Terminal() {
			if d.State != api.JobSucceeded {
				t.Errorf("the job is %s: %s", d.State, d.Reason)
			}
			for _, s := range d.Stages {
				if s.Attempt != 1 {
					t.Errorf("stage %s needed %d attempts", s.Name, s.Attempt)
				}
			}
			break
		}
		time.Sleep(time.Second)
	}
	scaleByLoad(t, c, mesh, url, job.ID)
	must("helm", "uninstall", "tunemesh")
	c.Await("the jobs and pods are gone", func() bool {
		out, err := c.Run("kubectl", "get", "pods,jobs", "-o", "name")
		return err == nil && out == ""
	})
}

const storeKey = "install-test-key"

// objectStore starts an object store that pods can reach, and returns its address.
func objectStore(t *testing.T, program string) string {
	t.Helper()
	l, err := net.Listen("tcp", kubetest.Gateway+":0")
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	_ = l.Close()
	orders, err := json.Marshal(map[string]string{"data": t.TempDir(), "address": address, "access_key": storeKey, "secret_key": storeKey})
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, "s3-child")
	in, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = in.Close(); _ = cmd.Wait() })
	if _, err := in.Write(append(orders, '\n')); err != nil {
		t.Fatal(err)
	}
	return address
}
