package kubernetes

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/remote"
)

type condition struct{ Type, Status, Reason, Message string }

// pod is the part of a pod that tells its state.
type pod struct {
	Metadata metadata
	Spec     struct{ NodeName string }
	Status   struct {
		Phase, Reason, Message string
		Conditions             []condition
		ContainerStatuses      []struct {
			State struct {
				Waiting    *struct{ Reason, Message string }
				Running    *struct{}
				Terminated *struct {
					Reason, Message string
					ExitCode        int
				}
			}
		}
	}
}

func (p pod) condition(kind string) condition {
	for _, c := range p.Status.Conditions {
		if c.Type == kind {
			return c
		}
	}
	return condition{}
}

// stateOf returns the state of a worker's pod. A pending one with a fault may still start.
func stateOf(p pod) remote.State {
	switch p.Status.Phase {
	case "Succeeded", "Failed":
		return remote.State{Phase: remote.Ended, Fault: faultOf(p)}
	case "Running":
		// A running worker is always ready, unless Kubernetes has lost its machine.
		if ready := p.condition("Ready"); ready.Status == "False" && running(p) && p.Metadata.Deleted == nil {
			return remote.State{Phase: remote.Unreachable}
		}
		return remote.State{Phase: remote.Running}
	case "Unknown":
		return remote.State{Phase: remote.Unreachable}
	}
	if c := p.condition("PodScheduled"); c.Status == "False" {
		return remote.State{Phase: remote.Pending, Reason: "Kubernetes has no machine for it: " + cmp.Or(c.Message, c.Reason)}
	}
	if p.Spec.NodeName == "" {
		return remote.State{Phase: remote.Pending, Reason: "waits for Kubernetes to choose a machine"}
	}
	return starting(p)
}

func running(p pod) bool {
	return len(p.Status.ContainerStatuses) > 0 && p.Status.ContainerStatuses[0].State.Running != nil
}

// starting returns the state of a pod that has a machine, but does not run there yet.
func starting(p pod) remote.State {
	out := remote.State{Phase: remote.Pending, Reason: "Kubernetes starts it on " + p.Spec.NodeName}
	if len(p.Status.ContainerStatuses) == 0 || p.Status.ContainerStatuses[0].State.Waiting == nil {
		return out
	}
	w := p.Status.ContainerStatuses[0].State.Waiting
	fault := func(code, what, hint string) {
		out.Reason = fmt.Sprintf("Kubernetes cannot %s on %s: %s", what, p.Spec.NodeName, cmp.Or(w.Message, w.Reason))
		out.Fault = &contract.Error{Class: contract.ClassTransient, Code: code, Message: out.Reason, Hint: hint}
	}
	switch w.Reason {
	case "ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull", "ImageInspectError", "RegistryUnavailable":
		fault("IMAGE_UNAVAILABLE", "get the image", "check the image in the PodTemplate for stages, and that the machine can download it")
	case "CreateContainerConfigError", "CreateContainerError", "RunContainerError":
		fault("WORKER_NOT_STARTED", "start the container", "check the PodTemplate for stages")
	}
	return out
}

// faultOf returns why a pod ended, or nil if its worker ended by itself.
func faultOf(p pod) *contract.Error {
	for _, s := range p.Status.ContainerStatuses {
		t := s.State.Terminated
		switch {
		case t == nil:
		case t.Reason == "OOMKilled":
			return &contract.Error{Class: contract.ClassResources, Code: "OUT_OF_MEMORY",
				Message: "the stage used more memory than Kubernetes had reserved for it on " + p.Spec.NodeName,
				Hint:    "use a smaller batch or model, or raise the memory in the stage's requirements"}
		case t.Reason == "StartError" || t.Reason == "ContainerCannotRun":
			return &contract.Error{Class: contract.ClassTransient, Code: "WORKER_NOT_STARTED",
				Message: fmt.Sprintf("Kubernetes cannot start the stage on %s: %s", p.Spec.NodeName, cmp.Or(t.Message, t.Reason)),
				Hint:    "check the command in the PodTemplate for stages"}
		}
	}
	disrupted := p.condition("DisruptionTarget")
	switch {
	case disrupted.Status == "True" && disrupted.Reason == "PreemptionByScheduler":
		return remote.Interrupted("PREEMPTED", "Kubernetes took the stage's machine for a pod with a higher priority")
	case p.Status.Reason == "Evicted" && strings.Contains(p.Status.Message, "ephemeral") && strings.Contains(p.Status.Message, "exceed"):
		return &contract.Error{Class: contract.ClassResources, Code: contract.CodeDiskFull, Message: "Kubernetes has ended the stage: " +
			p.Status.Message, Hint: "raise the limit for ephemeral-storage in the PodTemplate for stages"}
	case p.Status.Reason == "Evicted" || disrupted.Status == "True":
		return remote.Interrupted("EVICTED", "Kubernetes has ended the stage on %s: %s",
			p.Spec.NodeName, cmp.Or(p.Status.Message, disrupted.Message, disrupted.Reason))
	case p.Status.Reason != "":
		return remote.Interrupted("EVICTED", "Kubernetes has ended the stage on %s: %s",
			p.Spec.NodeName, cmp.Or(p.Status.Message, p.Status.Reason))
	}
	return nil
}
