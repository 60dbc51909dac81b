package nomad

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	nomad "github.com/hashicorp/nomad/api"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/remote"
)

// stateOf returns the state of the allocation that runs a worker.
func stateOf(a *nomad.AllocationListStub) remote.State {
	switch a.ClientStatus {
	case nomad.AllocClientStatusPending:
		return remote.State{Phase: remote.Pending, Reason: "Nomad starts it on " + a.NodeName + doing(a)}
	case nomad.AllocClientStatusRunning:
		return remote.State{Phase: remote.Running}
	case nomad.AllocClientStatusLost, nomad.AllocClientStatusUnknown:
		return remote.State{Phase: remote.Unreachable}
	}
	return remote.State{Phase: remote.Ended, Fault: faultOf(a)}
}

// doing returns what the client does with an allocation that does not run yet.
func doing(a *nomad.AllocationListStub) string {
	var newest *nomad.TaskEvent
	for _, t := range a.TaskStates {
		for _, e := range t.Events {
			if newest == nil || e.Time > newest.Time {
				newest = e
			}
		}
	}
	if newest == nil || newest.DisplayMessage == "" {
		return ""
	}
	return ": " + newest.DisplayMessage
}

// waits says why no machine takes a task, in the words of a user who waits.
func waits(m *nomad.AllocationMetric) string {
	if m.NodesEvaluated == 0 {
		return "Nomad has no machine in the datacenters of the job for stages"
	}
	var reasons []string
	for _, what := range slices.Sorted(maps.Keys(m.DimensionExhausted)) {
		reasons = append(reasons,
			fmt.Sprintf("not enough free %s on %s", strings.TrimSuffix(what, " exhausted"), human.Plural(m.DimensionExhausted[what], "machine")))
	}
	for _, what := range slices.Sorted(maps.Keys(m.ConstraintFiltered)) {
		if strings.HasPrefix(what, "missing devices") {
			reasons = append(reasons, "no such GPU on "+human.Plural(m.ConstraintFiltered[what], "machine"))
			continue
		}
		reasons = append(reasons, fmt.Sprintf("%s have not: %s", human.Plural(m.ConstraintFiltered[what], "machine"), what))
	}
	for _, quota := range m.QuotaExhausted {
		reasons = append(reasons, "the quota is used up: "+quota)
	}
	if len(reasons) == 0 {
		return "Nomad has no free machine"
	}
	return "Nomad has no machine for it: " + strings.Join(reasons, "; ")
}

// faultOf returns why an allocation ended, or nil if it ended by itself.
func faultOf(a *nomad.AllocationListStub) *contract.Error {
	if a.PreemptedByAllocation != "" || a.DesiredStatus == nomad.AllocDesiredStatusEvict {
		return remote.Interrupted("PREEMPTED", "Nomad took the stage's machine for a job with a higher priority")
	}
	for _, task := range a.TaskStates {
		for _, e := range slices.Backward(task.Events) {
			text := cmp.Or(e.DisplayMessage, e.Message, e.Type)
			switch {
			case e.Details["oom_killed"] == "true":
				return &contract.Error{Class: contract.ClassResources, Code: "OUT_OF_MEMORY",
					Message: "the stage used more memory than Nomad had reserved for it on " + a.NodeName,
					Hint:    "use a smaller batch or model, or raise the memory in the stage's requirements"}
			case e.Type == nomad.TaskDriverFailure, e.Type == nomad.TaskSetupFailure,
				e.Type == nomad.TaskArtifactDownloadFailed, e.Type == nomad.TaskFailedValidation:
				code, hint := "WORKER_NOT_STARTED", "check the program, driver and folders in the job for stages"
				if strings.Contains(text, "image") || e.Type == nomad.TaskArtifactDownloadFailed {
					code, hint = "IMAGE_UNAVAILABLE", "check the image in the job for stages, and that the machine can download it"
				}
				return &contract.Error{Class: contract.ClassTransient, Code: code,
					Message: fmt.Sprintf("Nomad cannot start the stage on %s: %s", a.NodeName, text), Hint: hint}
			}
		}
	}
	if a.DesiredStatus == nomad.AllocDesiredStatusStop {
		return remote.Interrupted("EVICTED", "%s: Nomad has ended the stage", cmp.Or(a.DesiredDescription, "it was stopped"))
	}
	return nil
}
