//go:build linux

package install

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/nodeagent/launcher/kubernetes"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/kubernetes/kubetest"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/remote"
)

const chart = "../../deploy/helm/tunemesh"

// tellIfSkipped adds a line to the table if this machine lacks what a test needs.
func tellIfSkipped(t *testing.T, what string) {
	t.Cleanup(func() {
		if t.Skipped() {
			report(t, "Kubernetes", what, notRun, "a program is missing: see the output of "+t.Name())
		}
	})
}

// A real API server takes the chart, its autoscaler scales the read replicas and nothing else, an
// upgrade keeps what the autoscaler has set, and an uninstallation leaves nothing.
func TestKubernetesChart(t *testing.T) {
	binary(t)
	const what = "chart on a real API server: install, scale, upgrade, uninstall"
	tellIfSkipped(t, what)
	c := kubetest.Start(t)
	report(t, "Kubernetes", what, ran, "kube-apiserver, without nodes: no pod runs")
	must := func(program string, args ...string) string {
		t.Helper()
		out, err := c.Run(program, args...)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	replicas := func(kind, name string) int {
		t.Helper()
		var got struct {
			Spec struct{ Replicas int }
		}
		if _, err := c.Do(http.MethodGet, "/apis/apps/v1/namespaces/default/"+kind+"/"+name, nil, &got); err != nil {
			t.Fatal(err)
		}
		return got.Spec.Replicas
	}
	everything := []string{"--set", "s3.endpoint=minio:9000", "--set",
		"ingress.enabled=true,ingress.host=tunemesh.example.org,ingress.tlsSecret=tls",
		"--set", "agents.gpu.replicas=2,launcher.enabled=true", "--set", "agents.all.kind=DaemonSet,agents.all.resources.requests.cpu=1,agents.all.resources.limits.cpu=2"}

	manifest := filepath.Join(t.TempDir(), "chart.yaml")
	if err := os.WriteFile(manifest,
		[]byte(must("helm", append([]string{"template", "tunemesh", chart}, everything...)...)), 0o600); err != nil {
		t.Fatal(err)
	}
	must("kubectl", "apply", "--dry-run=server", "--validate=strict", "-f", manifest)

	must("helm", append([]string{"install", "tunemesh", chart}, everything...)...)
	c.Await("the autoscaler starts the least number of replicas", func() bool { return replicas("deployments", "tunemesh-api") == 2 })
	c.Await("the servers' pods exist at once", func() bool {
		return strings.Count(must("kubectl", "get", "pods", "-o", "name"), "tunemesh-servers-") == 3
	})
	must("helm", append([]string{"upgrade", "tunemesh", chart, "--set", "api.minReplicas=4"}, everything...)...)
	c.Await("the autoscaler adds replicas", func() bool { return replicas("deployments", "tunemesh-api") == 4 })
	must("helm", append([]string{"upgrade", "tunemesh", chart, "--set", "api.targetCPU=50"}, everything...)...)
	if api, servers := replicas("deployments", "tunemesh-api"), replicas("statefulsets", "tunemesh-servers"); api != 4 || servers != 3 {
		t.Errorf("after an upgrade there are %d replicas and %d servers", api, servers)
	}

	launch(t, c)
	must("helm", "uninstall", "tunemesh", "--wait=legacy")
	c.Await("nothing is left", func() bool {
		var left struct{ Items []json.RawMessage }
		out := must("kubectl", "get", "all,ingress,networkpolicy,poddisruptionbudget,hpa,podtemplate,role,rolebinding,clusterrole,clusterrolebinding,serviceaccount",
			"-l", "app.kubernetes.io/instance=tunemesh", "-o", "json")
		return json.Unmarshal([]byte(out), &left) == nil && len(left.Items) == 0
	})
}

// launch starts and stops a stage with no more than the rights that the chart gives to the launcher.
func launch(t *testing.T, c *kubetest.Cluster) {
	t.Helper()
	var account struct{ Status struct{ Token string } }
	if _, err := c.Do(http.MethodPost, "/api/v1/namespaces/default/serviceaccounts/tunemesh-launcher/token",
		map[string]any{"spec": map[string]any{}}, &account); err != nil {
		t.Fatal(err)
	}
	config, err := os.ReadFile(c.Kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "kubeconfig")
	if err := os.WriteFile(path, []byte(strings.ReplaceAll(string(config), c.Token, account.Status.Token)), 0o600); err != nil {
		t.Fatal(err)
	}
	k, err := kubernetes.Open(kubernetes.Config{Kubeconfig: path, Template: "tunemesh-stage"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := k.Capability(t.Context()); err != nil {
		t.Error(err)
	}
	if err := k.Submit(t.Context(), remote.Task{Name: "stage-1", Ticket: "ticket", Job: "job_1",
		Stage: "training", Attempt: 1, Fence: 1, CPUCores: 2, MemoryBytes: 1 << 30}); err != nil {
		t.Fatal(err)
	}
	if s, err := k.Await(t.Context(), "stage-1", remote.State{}); err != nil || s.Phase != remote.Pending || s.Reason == "" {
		t.Errorf("the stage is %+v, %v", s, err)
	}
	if err := k.Stop(t.Context(), "stage-1"); err != nil {
		t.Error(err)
	}
	if _, err := k.Await(t.Context(), "stage-1", remote.State{}); err != nil {
		t.Error(err)
	}
}
