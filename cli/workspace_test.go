package cli_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
)

func vision() api.WorkspaceInfo {
	return api.WorkspaceInfo{
		Name: "vision", Role: api.MemberAdmin, CreatedAt: noon, Contents: api.WorkspaceContent{Jobs: 12, Datasets: 1},
		Members: []api.MemberInfo{{Member: api.Member{UserID: "user_4f6k2m9qd7rx", Role: api.MemberEditor},
			Name: "Anna", Email: "anna@example.org"}},
		Quota: api.Quota{RunningJobs: 4, GPUHours: 500}, Use: api.WorkspaceUse{RunningJobs: 2, GPUHours: 123.45, StorageBytes: 41_300_000_000},
	}
}

func workspaceRoutes() routes {
	return routes{
		"GET /api/v1/workspaces":        []api.WorkspaceInfo{{Name: "default", Role: api.MemberViewer}, vision()},
		"GET /api/v1/workspaces/vision": vision(),
		"POST /api/v1/workspaces":       func(r *http.Request) any { return api.WorkspaceInfo{Name: body[api.WorkspaceRequest](r).Name} },
		"PATCH /api/v1/workspaces/vision/quota": func(r *http.Request) any {
			w := vision()
			w.Quota.StorageBytes = *body[api.QuotaChange](r).StorageBytes
			return w
		},
	}
}

func TestSizesOfAQuota(t *testing.T) {
	for size, want := range map[string]string{"500GB": "500 GB", "1.5 TB": "1.5 TB", "2GiB": "2.1 GB", "0": "",
		"12": "12 B", "many": "invalid", "5XB": "invalid", "1,5TB": "invalid", "-1GB": "invalid", "": "invalid"} {
		r := cmdline{t: t, mesh: demoMesh()}.run("workspace", "quota", "vision", "--storage", size)
		switch {
		case want == "invalid" && r.code != app.ExitUsage:
			t.Errorf("%q is accepted: %s", size, r.out)
		case want == "" && strings.Contains(r.out, "GB of"):
			t.Errorf("%q is a limit: %s", size, r.out)
		case want != "" && want != "invalid" && !strings.Contains(r.out, fmt.Sprintf("41 GB of %s\n", want)):
			t.Errorf("%q: want %s in %s", size, want, r.out)
		}
	}
}
