package scheduler_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/scheduler"
)

func bigNode(id string, workspaces ...string) scheduler.Node {
	return scheduler.Node{ID: id, Alive: true, Workspaces: workspaces,
		Capability: api.Capability{CPU: api.CPU{Cores: 64}, MemoryBytes: 1 << 40}}
}

func TestANodeRunsOnlyJobsOfItsWorkspaces(t *testing.T) {
	plan := scheduler.Plan(scheduler.View{
		Nodes:    []scheduler.Node{bigNode("secret-gpu", "vision")},
		Requests: []scheduler.Request{{JobID: "a", Stage: "s", Workspace: "vision"}, {JobID: "b", Stage: "s", Workspace: "text"}},
	}, time.Unix(0, 0))
	if len(plan.Placements) != 1 || plan.Placements[0].JobID != "a" || len(plan.Waits) != 1 {
		t.Fatalf("%+v", plan)
	}
	if why := plan.Waits[0].Reason; !strings.HasPrefix(why, "no node runs jobs of the workspace text") ||
		strings.Contains(why, "secret") || strings.Contains(why, "vision") {
		t.Errorf("the reason is %q", why)
	}
}

func TestAQuotaLimitsJobsAndNotStages(t *testing.T) {
	plan := scheduler.Plan(scheduler.View{
		Nodes:  []scheduler.Node{bigNode("n")},
		Limits: map[string]scheduler.Limit{"vision": {Running: 1, Allowed: 2}},
		Requests: []scheduler.Request{
			{JobID: "a", Stage: "continues", Workspace: "vision"},
			{JobID: "b", Stage: "1", Workspace: "vision", Starts: true}, {JobID: "b", Stage: "2", Workspace: "vision", Starts: true},
			{JobID: "c", Stage: "1", Workspace: "vision", Starts: true}, {JobID: "d", Stage: "1", Workspace: "text", Starts: true},
		},
	}, time.Unix(0, 0))
	if len(plan.Placements) != 4 || len(plan.Waits) != 1 || plan.Waits[0].JobID != "c" {
		t.Fatalf("%+v", plan)
	}
	if why := plan.Waits[0].Reason; !strings.Contains(why, "workspace vision runs 2 of 2 allowed") {
		t.Errorf("the reason is %q", why)
	}
}
