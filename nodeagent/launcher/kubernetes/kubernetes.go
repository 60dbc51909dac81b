package kubernetes

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/remote"
)

// DefaultTemplate is the name of the PodTemplate for stages.
const DefaultTemplate = "tunemesh-stage"

// Config configures a Cluster.
type Config struct {
	// Kubeconfig is a file as kubectl uses it. Without it, the service account of this pod is used.
	Kubeconfig string
	// Namespace is where stages run, by default that of the pod or the file.
	Namespace string
	// Template is the PodTemplate for stages; DefaultTemplate by default.
	Template string
}

// Cluster is a Kubernetes cluster. It implements remote.Backend.
type Cluster struct {
	*connection
	template string

	mu sync.Mutex
	// ending says why Kubernetes is ending a task. Its pod may be gone at the next look.
	ending map[string]*contract.Error
}

// Open returns a cluster. It does not connect yet.
func Open(c Config) (*Cluster, error) {
	to, err := connect(c.Kubeconfig)
	if err != nil {
		return nil, err
	}
	to.namespace = cmp.Or(c.Namespace, to.namespace)
	return &Cluster{connection: to, template: cmp.Or(c.Template, DefaultTemplate), ending: map[string]*contract.Error{}}, nil
}

// Name implements remote.Backend.
func (c *Cluster) Name() string { return "kubernetes" }

// path returns the path of a kind of objects in the namespace, or of one of them.
func (c *Cluster) path(kind, name string) string {
	group := "/api/v1"
	if kind == "jobs" {
		group = "/apis/batch/v1"
	}
	path := group + "/namespaces/" + url.PathEscape(c.namespace) + "/" + kind
	if name != "" {
		path += "/" + url.PathEscape(name)
	}
	return path
}

// Submit implements remote.Backend. The ticket is in a Secret that belongs to the Job, so that it does
// not appear in the description of the pod. The pod waits until the Secret exists.
func (c *Cluster) Submit(ctx context.Context, t remote.Task) error {
	template, err := c.stageTemplate(ctx)
	if err != nil {
		return err
	}
	var made struct{ Metadata metadata }
	err = c.do(ctx, http.MethodPost, c.path("jobs", ""), jobOf(t, template), &made)
	if status(err) == http.StatusConflict { // submitted before, but the response was lost
		err = c.do(ctx, http.MethodGet, c.path("jobs", t.Name), nil, &made)
	}
	if err != nil {
		return refused(err)
	}
	secret := map[string]any{
		"metadata": metadata{Name: t.Name, Owners: []owner{{"batch/v1", "Job", t.Name, made.Metadata.UID}}},
		"data":     map[string][]byte{ticketKey: []byte(t.Ticket)},
	}
	if err := c.do(ctx, http.MethodPost, c.path("secrets", ""), secret, nil); err != nil && status(err) != http.StatusConflict {
		return refused(err)
	}
	return nil
}

// refused turns errors that the next try would get too into a failure of the attempt.
func refused(err error) error {
	switch status(err) {
	case http.StatusBadRequest, http.StatusUnprocessableEntity, http.StatusRequestEntityTooLarge:
		return &contract.Error{Class: contract.ClassResources, Code: "LAUNCH_FAILED",
			Message: err.Error(), Hint: "check the PodTemplate for stages"}
	}
	return err
}

// note keeps why Kubernetes is ending a task.
func (c *Cluster) note(task string, p pod) {
	if fault := faultOf(p); fault != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.ending[task] = fault
	}
}

// gone returns the state of a task that has no pod any more.
func (c *Cluster) gone(task string) remote.State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return remote.State{Phase: remote.Ended, Fault: c.ending[task]}
}

// Stop implements remote.Backend.
func (c *Cluster) Stop(ctx context.Context, task string) error {
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.ending, task)
	}()
	// The launcher has already given the stage time to stop.
	pods := c.path("pods", "") + "?gracePeriodSeconds=1&labelSelector=" + url.QueryEscape(jobLabel+"="+task)
	err := c.do(ctx, http.MethodDelete, c.path("jobs", task)+"?propagationPolicy=Background", nil, nil)
	if status(err) == http.StatusNotFound {
		err = nil
	}
	return errors.Join(err, c.do(ctx, http.MethodDelete, pods, nil, nil))
}

const (
	// runningWait is how long a request for a change may wait.
	runningWait = 50 * time.Second
	// noPodWait is shorter, because an event that says why there is no pod does not end the wait.
	noPodWait = 3 * time.Second
	// imagePatience is how long Kubernetes may try to download an image.
	imagePatience = 2 * time.Minute
)

// Await implements remote.Backend.
func (c *Cluster) Await(ctx context.Context, task string, last remote.State) (remote.State, error) {
	state, version, pods, err := c.state(ctx, task)
	if err != nil || state.Phase != last.Phase || state.Reason != last.Reason {
		return state, err
	}
	wait := runningWait
	if !pods {
		wait = noPodWait
	}
	query := url.Values{"watch": {"true"}, "labelSelector": {jobLabel + "=" + task},
		"resourceVersion": {version}, "timeoutSeconds": {strconv.Itoa(int(wait.Seconds()))}}
	ctx, cancel := context.WithTimeout(ctx, wait+requestTime)
	defer cancel()
	changes, err := c.open(ctx, http.MethodGet, c.path("pods", "")+"?"+query.Encode(), nil)
	if err != nil {
		return last, err
	}
	defer changes.Close()
	var change struct{ Object pod }
	if json.NewDecoder(changes).Decode(&change) == nil { // otherwise the wait has ended
		c.note(task, change.Object)
	}
	if ctx.Err() != nil {
		return last, fmt.Errorf("kubernetes: follow the task: %w", ctx.Err())
	}
	state, _, _, err = c.state(ctx, task)
	return state, err
}

// state returns a task's state, the version of the list of its pods, and whether it has any.
func (c *Cluster) state(ctx context.Context, task string) (s remote.State, version string, has bool, err error) {
	var pods struct {
		Metadata struct{ ResourceVersion string }
		Items    []pod
	}
	if err := c.do(ctx, http.MethodGet, c.path("pods", "")+"?labelSelector="+url.QueryEscape(jobLabel+"="+task), nil, &pods); err != nil {
		return s, "", false, err
	}
	if len(pods.Items) == 0 {
		s, err = c.withoutPod(ctx, task)
		return s, pods.Metadata.ResourceVersion, false, err
	}
	c.note(task, pods.Items[0])
	s = stateOf(pods.Items[0])
	if s.Phase == remote.Pending && s.Fault != nil {
		if time.Since(pods.Items[0].Metadata.Created) < imagePatience {
			s.Fault = nil
		} else if err = c.Stop(ctx, task); err == nil { // or the worker could still start
			s.Phase = remote.Ended
		}
	}
	return s, pods.Metadata.ResourceVersion, true, err
}

// withoutPod returns the state of a Job that has no pod yet, or no longer.
func (c *Cluster) withoutPod(ctx context.Context, task string) (remote.State, error) {
	var job struct {
		Status struct{ Conditions []condition }
	}
	err := c.do(ctx, http.MethodGet, c.path("jobs", task), nil, &job)
	if status(err) == http.StatusNotFound {
		return c.gone(task), nil
	}
	if err != nil {
		return remote.State{}, err
	}
	for _, x := range job.Status.Conditions {
		if x.Status == "True" && (x.Type == "Failed" || x.Type == "FailureTarget" || x.Type == "Complete") {
			return c.gone(task), nil
		}
	}
	// A quota or a policy can forbid the pod. Only an event says so.
	out := remote.State{Phase: remote.Pending, Reason: "waits for Kubernetes to create its pod"}
	var events struct {
		Items []struct{ Type, Message string }
	}
	query := url.Values{"fieldSelector": {"involvedObject.kind=Job,involvedObject.name=" + task}}
	if err := c.do(ctx, http.MethodGet, c.path("events", "")+"?"+query.Encode(), nil, &events); err == nil {
		for _, e := range events.Items {
			if e.Type == "Warning" {
				out.Reason = "Kubernetes does not create its pod: " + e.Message
			}
		}
	}
	return out, nil
}
