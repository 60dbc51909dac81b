//go:build linux

package nodeagent_test

import (
	"net/http"
	"os"
	"testing"

	"github.com/tunemesh/tunemesh/nodeagent/launcher/kubernetes"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/kubernetes/kubetest"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/launchtest"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/remote"
)

var kubeCluster *kubetest.Cluster

// startKubernetes starts a real API server with its controllers and its scheduler.
func startKubernetes(t *testing.T) {
	t.Helper()
	launchtest.Clusters(t)
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	kubeCluster = kubetest.Start(t)
	kubeCluster.Node(exe)
	template := map[string]any{"metadata": map[string]string{"name": kubernetes.DefaultTemplate},
		"template": map[string]any{"spec": map[string]any{
			"containers": []any{map[string]any{"name": "worker", "image": "tunemesh", "args": []string{"worker", "--data-dir", t.TempDir()}}}}}}
	if _, err := kubeCluster.Do(http.MethodPost, "/api/v1/namespaces/default/podtemplates", template, nil); err != nil {
		t.Fatal(err)
	}
}

func kubernetesCluster(t *testing.T) remote.Backend {
	t.Helper()
	c, err := kubernetes.Open(kubernetes.Config{Kubeconfig: kubeCluster.Kubeconfig})
	if err != nil {
		t.Fatal(err)
	}
	return c
}
