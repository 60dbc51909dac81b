//go:build linux

package kubetest

import (
	"encoding/base64"
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// nodeName is the machine that Node adds.
const nodeName = "test-node"

type object = map[string]any

// pod is what the node needs to know of a pod.
type pod struct {
	Metadata struct {
		Name, Namespace, UID string
		DeletionTimestamp    *time.Time
	}
	Spec struct {
		NodeName   string
		Containers []struct {
			Name, Image   string
			Command, Args []string
			Env           []struct {
				Name, Value string
				ValueFrom   *struct{ SecretKeyRef struct{ Name, Key string } }
			}
		}
	}
}

// Node adds the scheduler and a machine with 8 cores, 16 GB of memory and a GPU. It stands in for a
// kubelet: it runs the commands of pods as processes of this machine, with the given program instead of
// the image's, and reports their states. Volumes and limits have no effect.
func (c *Cluster) Node(program string) {
	c.t.Helper()
	c.Scheduler()
	resources := object{"cpu": "8", "memory": "16Gi", "pods": "100", "nvidia.com/gpu": "1", "ephemeral-storage": "100Gi"}
	status := func() object {
		now := time.Now().UTC().Format(time.RFC3339)
		return object{"capacity": resources, "allocatable": resources, "nodeInfo": object{"operatingSystem": "linux", "architecture": "amd64"},
			"conditions": []object{{"type": "Ready", "status": "True", "reason": "Test", "lastHeartbeatTime": now, "lastTransitionTime": now}}}
	}
	if _, err := c.Do(http.MethodPost, "/api/v1/nodes", object{"metadata": object{"name": nodeName}, "status": status()}, nil); err != nil {
		c.t.Fatal(err)
	}
	stop, ended := make(chan struct{}), make(chan struct{})
	c.t.Cleanup(func() { close(stop); <-ended })
	go func() {
		defer close(ended)
		n := node{c: c, program: program, running: map[string]*process{}}
		defer n.close()
		for beat := (time.Time{}); ; {
			if time.Since(beat) > 5*time.Second {
				beat = time.Now()
				_, _ = c.Do(http.MethodPatch, "/api/v1/nodes/"+nodeName+"/status", object{"status": status()}, nil)
			}
			n.sync()
			select {
			case <-stop:
				return
			case <-time.After(100 * time.Millisecond):
			}
		}
	}()
}

type node struct {
	c       *Cluster
	program string
	running map[string]*process // by the pod's uid
}

type process struct {
	cmd      *exec.Cmd
	ended    chan struct{}
	reported bool
}

func (n *node) close() {
	for _, p := range n.running {
		_ = p.cmd.Process.Kill()
		<-p.ended
	}
}

// sync compares the pods of the node with its processes.
func (n *node) sync() {
	var list struct{ Items []pod }
	if _, err := n.c.Do(http.MethodGet, "/api/v1/pods?fieldSelector=spec.nodeName="+nodeName, nil, &list); err != nil {
		return
	}
	there := map[string]bool{}
	for _, p := range list.Items {
		there[p.Metadata.UID] = true
		run := n.running[p.Metadata.UID]
		path := "/api/v1/namespaces/" + p.Metadata.Namespace + "/pods/" + p.Metadata.Name
		switch {
		case run == nil && p.Metadata.DeletionTimestamp == nil:
			n.start(p, path)
			continue
		case run != nil && p.Metadata.DeletionTimestamp != nil:
			_ = run.cmd.Process.Kill()
			<-run.ended
		}
		if run != nil && !run.reported {
			select {
			case <-run.ended:
				code, phase, reason := run.cmd.ProcessState.ExitCode(), "Succeeded", "Completed"
				if code != 0 {
					phase, reason = "Failed", "Error"
				}
				if code < 0 {
					code = 137 // killed
				}
				run.reported = n.report(path, p, phase, object{"terminated": object{"exitCode": code, "reason": reason}})
			default:
			}
		}
		if p.Metadata.DeletionTimestamp != nil {
			_, _ = n.c.Do(http.MethodDelete, path+"?gracePeriodSeconds=0", nil, nil)
		}
	}
	for uid, run := range n.running {
		if !there[uid] {
			_ = run.cmd.Process.Kill()
			<-run.ended
			delete(n.running, uid)
		}
	}
}

// report sets the status of a pod with one container.
func (n *node) report(path string, p pod, phase string, state object) bool {
	ready := "False"
	if phase == "Running" {
		ready = "True"
	}
	container := p.Spec.Containers[0]
	_, err := n.c.Do(http.MethodPatch, path+"/status", object{"status": object{"phase": phase,
		"conditions": []object{{"type": "PodScheduled", "status": "True"}, {"type": "Ready", "status": ready}},
		"containerStatuses": []object{{"name": container.Name, "image": container.Image,
			"imageID": "", "ready": phase == "Running", "restartCount": 0, "state": state}}}}, nil)
	return err == nil
}

// start runs the command of a pod's container. It is tried again if a Secret is still missing.
func (n *node) start(p pod, path string) {
	container := p.Spec.Containers[0]
	if strings.HasPrefix(container.Image, "missing") {
		n.report(path, p, "Pending",
			object{"waiting": object{"reason": "ImagePullBackOff", "message": "Back-off pulling image " + container.Image}})
		return
	}
	env := os.Environ()
	for _, e := range container.Env {
		if e.ValueFrom != nil {
			var secret struct{ Data map[string]string }
			ref := e.ValueFrom.SecretKeyRef
			if _, err := n.c.Do(http.MethodGet, "/api/v1/namespaces/"+p.Metadata.Namespace+"/secrets/"+ref.Name, nil, &secret); err != nil {
				n.report(path, p, "Pending",
					object{"waiting": object{"reason": "CreateContainerConfigError", "message": "secret " + ref.Name + " not found"}})
				return
			}
			value, err := base64.StdEncoding.DecodeString(secret.Data[ref.Key])
			if err != nil {
				return
			}
			e.Value = string(value)
		}
		env = append(env, e.Name+"="+e.Value)
	}
	run := &process{cmd: exec.Command(n.program, container.Args...), ended: make(chan struct{})}
	run.cmd.Env, run.cmd.SysProcAttr = env, &syscall.SysProcAttr{Setsid: true}
	log, err := os.Create(filepath.Join(n.c.dir, p.Metadata.Name+".log"))
	if err == nil {
		run.cmd.Stdout, run.cmd.Stderr = log, log
		err = errors.Join(run.cmd.Start(), log.Close())
	}
	if err != nil {
		n.report(path, p, "Failed", object{"terminated": object{"exitCode": 128, "reason": "StartError", "message": err.Error()}})
		return
	}
	n.running[p.Metadata.UID] = run
	go func() { _ = run.cmd.Wait(); close(run.ended) }()
	n.report(path, p, "Running", object{"running": object{"startedAt": time.Now().UTC().Format(time.RFC3339)}})
}
