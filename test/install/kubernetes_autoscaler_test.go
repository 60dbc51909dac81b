//go:build linux

package install

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/kubernetes/kubetest"
)

const (
	scaling      = "autoscaler: more read replicas under load, fewer after it, always three votes"
	mostReplicas = 4
)

// metricsServer tells the autoscaler how much CPU the pods use. Nobody packages it, so it is built.
const metricsServer = "sigs.k8s.io/metrics-server@v0.8.1"

// buildMetricsServer returns the program and the folder of its chart.
func buildMetricsServer(t *testing.T) (program, chart string, err error) {
	t.Helper()
	download := exec.Command("go", "mod", "download", "-json", metricsServer)
	download.Dir = t.TempDir() // outside of this module
	out, err := download.Output()
	var module struct{ Dir, Error string }
	if e := json.Unmarshal(out, &module); err != nil || e != nil {
		return "", "", fmt.Errorf("download: %w %s", cmp.Or(err, e), module.Error)
	}
	program = filepath.Join(t.TempDir(), "metrics-server")
	build := exec.Command("go", "build", "-ldflags", "-s -w", "-o", program, "./cmd/metrics-server")
	build.Dir, build.Env = module.Dir, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return "", "", fmt.Errorf("build: %w\n%s", err, out)
	}
	return program, filepath.Join(module.Dir, "charts/metrics-server"), nil
}

// scaleByLoad reads from the cluster until the autoscaler has added read replicas, and then waits until it
// has removed them. The servers that vote stay the same.
func scaleByLoad(t *testing.T, c *kubetest.Real, mesh *client.Client, service, job string) {
	t.Helper()
	program, chart, err := buildMetricsServer(t)
	if err != nil {
		t.Logf("%s: %v", metricsServer, err)
		report(t, "Kubernetes", scaling, notRun, metricsServer+" cannot be built here: see the output of "+t.Name())
		return
	}
	report(t, "Kubernetes", scaling, ran, metricsServer+" measures the pods")
	c.Image("localhost/metrics-server:test", program)
	if _, err := c.Run("helm", "install", "metrics-server", chart, "--namespace", "kube-system", "--wait",
		"--set", "image.repository=localhost/metrics-server,image.tag=test,image.pullPolicy=Never,args={--kubelet-insecure-tls}"); err != nil {
		t.Fatal(err)
	}
	token, err := mesh.CreateToken(t.Context(), api.TokenRequest{Role: api.RoleAdmin, Unlimited: true})
	if err != nil {
		t.Fatal(err)
	}
	// following returns the read replicas.
	following := func() (replicas []api.Peer) {
		peers, err := mesh.Peers(t.Context())
		var voters []string
		for _, p := range peers {
			if p.Suffrage == api.Voter {
				voters = append(voters, p.Name)
			} else if p.Reachable {
				replicas = append(replicas, p)
			}
		}
		slices.Sort(voters)
		if err == nil && !slices.Equal(voters, []string{"tunemesh-servers-0", "tunemesh-servers-1", "tunemesh-servers-2"}) {
			t.Fatalf("these servers vote: %q", voters)
		}
		return replicas
	}
	// usage logs the CPU of the read replicas, once it is known.
	usage := func() bool {
		out, err := c.Run("kubectl", "top", "pods", "--no-headers", "-l", "app.kubernetes.io/component=api")
		if err == nil {
			t.Logf("%d read replicas\n%s", len(following()), out)
		}
		return err == nil
	}

	reader := client.Config{Servers: []string{service}, Token: token.Token, Retries: -1}
	c.Await("the CPU of the pods is known", usage)
	began := time.Now()
	stop := load(t, reader, job, 5*time.Millisecond)
	c.Await("the autoscaler adds read replicas", func() bool { return len(following()) == mostReplicas })
	t.Logf("all %d read replicas ran %s after the load began", mostReplicas, time.Since(began).Round(time.Second))
	usage()
	for _, r := range following() {
		own := client.New(client.Config{Servers: []string{r.URL}, Token: token.Token})
		if got, err := own.Job(t.Context(), job); err != nil || got.State != api.JobSucceeded {
			t.Errorf("%s says that the job is %s, %v", r.Name, got.State, err)
		}
		own.Close()
	}
	stop()

	// By default it waits five minutes before it removes any.
	soon := map[string]any{"spec": map[string]any{"behavior": map[string]any{"scaleDown": map[string]any{"stabilizationWindowSeconds": 0}}}}
	if _, err := c.Do(http.MethodPatch,
		"/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers/tunemesh-api", soon, nil); err != nil {
		t.Fatal(err)
	}
	began = time.Now()
	stop = load(t, reader, job, time.Second)
	c.Await("the autoscaler removes read replicas", func() bool { return len(following()) == 2 })
	t.Logf("two were left %s after the load had ended", time.Since(began).Round(time.Second))
	stop()
}

// load reads a job again and again until stop is called. No read may fail. Each has its own connection, so
// that the Service spreads them over the read replicas.
func load(t *testing.T, config client.Config, job string, pause time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	config.HTTP = &http.Client{Transport: &http.Transport{DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}} // the test's own servers
	mesh := client.New(config)
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(pause) {
				if _, err := mesh.Job(ctx, job); err != nil && ctx.Err() == nil {
					t.Errorf("a read through the Service: %v", err)
					return
				}
			}
		})
	}
	stop = func() { cancel(); readers.Wait() }
	t.Cleanup(stop)
	return stop
}
