//go:build linux

package kubernetes_test

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/kubernetes"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/kubernetes/kubetest"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/launchtest"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/remote"
)

type object = map[string]any

func stageTemplate(t *testing.T, c *kubetest.Cluster, name, image string) {
	t.Helper()
	spec := object{"containers": []object{{"name": "worker", "image": image, "args": []string{"300"}}}}
	if _, err := c.Do(http.MethodPost, "/api/v1/namespaces/default/podtemplates",
		object{"metadata": object{"name": name}, "template": object{"spec": spec}}, nil); err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, c *kubetest.Cluster, template string) *kubernetes.Cluster {
	t.Helper()
	k, err := kubernetes.Open(kubernetes.Config{Kubeconfig: c.Kubeconfig, Template: template})
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// until follows a task until its state is as wanted.
func until(t *testing.T, k *kubernetes.Cluster, task, what string, good func(remote.State) bool) remote.State {
	t.Helper()
	var s remote.State
	for deadline := time.Now().Add(20 * time.Second); time.Now().Before(deadline); {
		var err error
		if s, err = k.Await(t.Context(), task, s); err != nil {
			t.Fatal(err)
		}
		if good(s) {
			return s
		}
	}
	t.Fatalf("%s: %s, but is %+v %+v", task, what, s, s.Fault)
	return s
}

func task(name string, cores int, gpus ...api.GPU) remote.Task {
	return remote.Task{Name: name, Ticket: "secret", Job: "job_1", Stage: "training",
		Attempt: 1, Fence: 7, CPUCores: cores, MemoryBytes: 1 << 30, GPUs: gpus}
}

// What happens to pods in a cluster becomes what users of the mesh read.
func TestStatesOfPods(t *testing.T) {
	launchtest.Clusters(t)
	sleep, err := exec.LookPath("sleep")
	if err != nil {
		t.Skip("needs sleep")
	}
	c := kubetest.Start(t)
	c.Node(sleep)
	stageTemplate(t, c, kubernetes.DefaultTemplate, "tunemesh")
	stageTemplate(t, c, "broken", "missing:latest")
	k := open(t, c, "")
	isRunning := func(s remote.State) bool { return s.Phase == remote.Running }
	ended := func(code string) func(remote.State) bool {
		return func(s remote.State) bool { return s.Phase == remote.Ended && s.Fault != nil && s.Fault.Code == code }
	}
	submit := func(t *testing.T, k *kubernetes.Cluster, s remote.Task) {
		t.Helper()
		for range 2 { // the second time changes nothing
			if err := k.Submit(t.Context(), s); err != nil {
				t.Fatal(err)
			}
		}
	}

	t.Run("capacity", func(t *testing.T) {
		got, err := k.Capability(t.Context())
		if err != nil || got.CPU.Cores != 8 || got.MemoryBytes != 16<<30 || len(got.GPUs) != 1 || got.GPUs[0].Kind != "cuda" {
			t.Errorf("the capacity is %+v, %v", got, err)
		}
	})
	t.Run("no machine", func(t *testing.T) {
		gpu := api.GPU{Kind: "cuda", Name: "nvidia.com/gpu"}
		submit(t, k, task("large", 1, gpu, gpu))
		until(t, k, "large", "must say what is missing", func(s remote.State) bool {
			return s.Phase == remote.Pending && strings.Contains(s.Reason, "Insufficient nvidia.com/gpu")
		})
		if err := k.Stop(t.Context(), "large"); err != nil {
			t.Error(err)
		}
		until(t, k, "large", "must be gone", func(s remote.State) bool { return s.Phase == remote.Ended })
	})
	t.Run("no image", func(t *testing.T) {
		broken := open(t, c, "broken")
		submit(t, broken, task("broken", 1))
		until(t, broken, "broken", "must name the image", func(s remote.State) bool {
			return s.Phase == remote.Pending && strings.Contains(s.Reason, "missing:latest")
		})
	})
	t.Run("no template", func(t *testing.T) {
		if err, ok := open(t, c, "other").Submit(t.Context(), task("none", 1)).(*contract.Error); !ok || !strings.Contains(err.Message, "other") {
			t.Errorf("got %v", err)
		}
	})
	t.Run("a quota forbids the pod", func(t *testing.T) {
		quota := "/api/v1/namespaces/default/resourcequotas"
		if _, err := c.Do(http.MethodPost, quota,
			object{"metadata": object{"name": "small"}, "spec": object{"hard": object{"requests.cpu": "1"}}}, nil); err != nil {
			t.Fatal(err)
		}
		defer func() { _, _ = c.Do(http.MethodDelete, quota+"/small", nil, nil) }()
		c.Await("the quota counts", func() bool {
			var q struct {
				Status struct{ Used map[string]string }
			}
			_, err := c.Do(http.MethodGet, quota+"/small", nil, &q)
			return err == nil && q.Status.Used != nil
		})
		submit(t, k, task("forbidden", 4))
		until(t, k, "forbidden", "must name the quota", func(s remote.State) bool {
			return s.Phase == remote.Pending && strings.Contains(s.Reason, "exceeded quota")
		})
		if err := k.Stop(t.Context(), "forbidden"); err != nil {
			t.Error(err)
		}
	})
	t.Run("evicted", func(t *testing.T) {
		submit(t, k, task("evicted", 1))
		until(t, k, "evicted", "must run", isRunning)
		name := podOf(t, c, "evicted")
		eviction := object{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": name, "namespace": "default"}}
		if _, err := c.Do(http.MethodPost, "/api/v1/namespaces/default/pods/"+name+"/eviction", eviction, nil); err != nil {
			t.Fatal(err)
		}
		until(t, k, "evicted", "must be evicted", ended("EVICTED"))
	})
	t.Run("preempted", func(t *testing.T) {
		submit(t, k, task("preempted", 6))
		until(t, k, "preempted", "must run", isRunning)
		if _, err := c.Do(http.MethodPost, "/apis/scheduling.k8s.io/v1/priorityclasses",
			object{"metadata": object{"name": "urgent"}, "value": 1000}, nil); err != nil {
			t.Fatal(err)
		}
		urgent := object{"metadata": object{"name": "urgent"}, "spec": object{"priorityClassName": "urgent",
			"containers": []object{{"name": "x", "image": "x", "args": []string{"300"}, "resources": object{"requests": object{"cpu": "7"}}}}}}
		c.Await("a pod may use the new priority", func() bool {
			_, err := c.Do(http.MethodPost, "/api/v1/namespaces/default/pods", urgent, nil)
			return err == nil
		})
		until(t, k, "preempted", "must be preempted", ended("PREEMPTED"))
	})
}

// podOf returns the name of a task's pod.
func podOf(t *testing.T, c *kubetest.Cluster, task string) string {
	t.Helper()
	var pods struct {
		Items []struct{ Metadata struct{ Name string } }
	}
	if _, err := c.Do(http.MethodGet, fmt.Sprintf("/api/v1/namespaces/default/pods?labelSelector=job-name=%s", task),
		nil, &pods); err != nil || len(pods.Items) != 1 {
		t.Fatalf("%d pods, %v", len(pods.Items), err)
	}
	return pods.Items[0].Metadata.Name
}
