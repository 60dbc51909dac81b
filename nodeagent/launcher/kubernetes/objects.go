package kubernetes

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/remote"
)

const (
	// jobLabel is the label by which Kubernetes marks the pods of a Job.
	jobLabel = "batch.kubernetes.io/job-name"
	// ticketKey is the key of the ticket in a task's Secret.
	ticketKey = "ticket"
	// enginesKey is the annotation of the PodTemplate that lists further engines in its image.
	enginesKey = "tunemesh/engines"
	// kept is how many seconds an ended Job is kept, for people who look for the cause.
	kept = 3600
)

type metadata struct {
	Name        string            `json:"name,omitempty"`
	UID         string            `json:"uid,omitempty"`
	Labels      map[string]string `json:"labels,omitempty"`
	Annotations map[string]string `json:"annotations,omitempty"`
	Owners      []owner           `json:"ownerReferences,omitempty"`
	Created     time.Time         `json:"creationTimestamp,omitzero"`
	Deleted     *time.Time        `json:"deletionTimestamp,omitempty"`
}

type owner struct {
	Version string `json:"apiVersion"`
	Kind    string `json:"kind"`
	Name    string `json:"name"`
	UID     string `json:"uid"`
}

// template is a PodTemplate. What this package does not know stays as it is.
type template struct {
	Metadata metadata
	Template struct {
		Metadata metadata       `json:"metadata"`
		Spec     map[string]any `json:"spec"`
	}
}

// container returns the first container, which runs the worker.
func (t *template) container() map[string]any {
	list, _ := t.Template.Spec["containers"].([]any)
	if len(list) == 0 {
		return nil
	}
	out, _ := list[0].(map[string]any)
	return out
}

func (c *Cluster) stageTemplate(ctx context.Context) (*template, error) {
	var t template
	err := c.do(ctx, http.MethodGet, c.path("podtemplates", c.template), nil, &t)
	if status(err) == http.StatusNotFound {
		return nil, &contract.Error{Class: contract.ClassResources, Code: "LAUNCH_FAILED",
			Message: fmt.Sprintf("the namespace %s has no PodTemplate %s, which says how to run stages", c.namespace, c.template),
			Hint:    "install the Helm chart there with launcher.enabled=true"}
	}
	if err == nil && t.container() == nil {
		err = &contract.Error{Class: contract.ClassResources, Code: "LAUNCH_FAILED",
			Message: fmt.Sprintf("the PodTemplate %s has no container", c.template), Hint: "its first container must run `tunemesh worker`"}
	}
	return &t, err
}

// jobOf returns the Job that runs a task. Kubernetes must never start a second pod for it: the mesh
// starts another attempt itself, with a new fence and the last checkpoint.
func jobOf(t remote.Task, from *template) map[string]any {
	container := from.container()
	env, _ := container["env"].([]any)
	container["env"] = append(env, map[string]any{"name": remote.EnvTicket,
		"valueFrom": map[string]any{"secretKeyRef": map[string]string{"name": t.Name, "key": ticketKey}}})
	resize(container, from.Template.Spec, t)
	from.Template.Spec["restartPolicy"] = "Never"
	about := map[string]string{"tunemesh/job": t.Job, "tunemesh/stage": t.Stage, "tunemesh/attempt": strconv.Itoa(t.Attempt)}
	labels := map[string]string{"app.kubernetes.io/managed-by": "tunemesh", "tunemesh/fence": strconv.FormatUint(t.Fence, 10)}
	pod := &from.Template.Metadata
	pod.Labels, pod.Annotations = merged(pod.Labels, labels), merged(pod.Annotations, about)
	return map[string]any{
		// Who removes the template, as helm uninstall does, removes the Jobs too.
		"metadata": metadata{Name: t.Name, Labels: labels, Annotations: about,
			Owners: []owner{{"v1", "PodTemplate", from.Metadata.Name, from.Metadata.UID}}},
		"spec": map[string]any{
			"backoffLimit": 0, "completions": 1, "parallelism": 1, "podReplacementPolicy": "Failed", "ttlSecondsAfterFinished": kept,
			"template": from.Template,
		},
	}
}

func merged(a, b map[string]string) map[string]string {
	out := map[string]string{}
	maps.Copy(out, a)
	maps.Copy(out, b)
	return out
}

// resize sets the resources of the worker. What the task does not say stays as in the template.
func resize(container, spec map[string]any, t remote.Task) {
	resources := child(container, "resources")
	set := func(kind, name, value string) { child(resources, kind)[name] = value }
	if t.CPUCores > 0 { // no limit: free cores may be used
		set("requests", "cpu", strconv.Itoa(t.CPUCores))
		if limits, ok := resources["limits"].(map[string]any); ok {
			delete(limits, "cpu")
		}
	}
	if t.MemoryBytes > 0 {
		set("requests", "memory", strconv.FormatInt(t.MemoryBytes, 10))
		set("limits", "memory", strconv.FormatInt(t.MemoryBytes, 10))
	}
	count := map[string]int{}
	for _, g := range t.GPUs {
		count[resourceOf(g)]++
		if g.Name != resourceOf(g) { // the scheduler of the mesh has chosen this model
			child(spec, "nodeSelector")[productLabel] = g.Name
		}
	}
	for name, n := range count {
		set("limits", name, strconv.Itoa(n))
		set("requests", name, strconv.Itoa(n))
	}
}

// resourceOf returns the name under which Kubernetes counts a GPU.
func resourceOf(g api.GPU) string {
	if g.Kind == "rocm" {
		return "amd.com/gpu"
	}
	return "nvidia.com/gpu"
}

// child returns an object within another one, and creates it if it is missing.
func child(parent map[string]any, key string) map[string]any {
	m, _ := parent[key].(map[string]any)
	if m == nil {
		m = map[string]any{}
		parent[key] = m
	}
	return m
}
