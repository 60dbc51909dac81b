package health_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/health"
)

var now = time.Date(2026, 12, 22, 12, 0, 0, 0, time.UTC)

func ago(d time.Duration) *time.Time { t := now.Add(-d); return &t }

// healthy is a cluster of three servers in which everything works.
func healthy() api.Status {
	s := api.Status{
		At: now, Leader: "s1", Stores: api.Stores{S3: api.ObjectStore{Endpoint: "minio.lab:9000"}, RedisURL: "redis://r"},
		Nodes: []api.NodeSummary{{Name: "ws-anna", Status: api.NodeAlive, DiskFreeBytes: 100 << 30, LastSeen: ago(time.Second)}},
		Backups: api.BackupStatus{
			Schedule: api.BackupSchedule{Every: "24h", Bucket: true}, Last: &api.Backup{TakenAt: *ago(20 * time.Hour)},
		},
	}
	for _, name := range []string{"s1", "s2", "s3"} {
		s.Servers = append(s.Servers, api.ServerStatus{Name: name, URL: "https://" + name + ":7700", Version: "1", Voter: true,
			CertificateEnds: ago(-60 * 24 * time.Hour), Disk: &api.Disk{Path: "/var", FreeBytes: 50 << 30, TotalBytes: 100 << 30}})
	}
	return s
}

func TestEachProblemIsReportedOnceWithWhatToDo(t *testing.T) {
	if got := health.Attention(healthy()); len(got) > 0 {
		t.Fatalf("a healthy mesh needs %+v", got)
	}
	for want, spoil := range map[string]func(*api.Status){
		"NVIDIA L4 of node ws-anna is idle": func(s *api.Status) { s.Nodes[0].IdleGPU = "NVIDIA L4" },
		"no leader":                         func(s *api.Status) { s.Leader = "" },
		"server s2 does not": func(s *api.Status) {
			s.Servers[1] = api.ServerStatus{Name: "s2", Voter: true, Error: "connection refused"}
		},
		"s1 and s2 1, s3 2":     func(s *api.Status) { s.Servers[2].Version = "2" },
		"stops when either":     func(s *api.Status) { s.Servers = s.Servers[:2] },
		"log entries behind":    func(s *api.Status) { s.Servers[1].Lag = 1e6 },
		"certificate of server": func(s *api.Status) { s.Servers[0].CertificateEnds = ago(-5 * 24 * time.Hour) },
		"minio.lab:9000 cannot": func(s *api.Status) {
			s.Servers[0].ObjectStore, s.Servers[1].ObjectStore, s.Servers[2].ObjectStore = "x", "x", "x"
		},
		"cannot be used by s3: x": func(s *api.Status) { s.Servers[2].ObjectStore = "x" },
		"Redis cannot be used":    func(s *api.Status) { s.Servers[0].Redis, s.Servers[1].Redis, s.Servers[2].Redis = "x", "x", "x" },
		"disk of server s1":       func(s *api.Status) { s.Servers[0].Disk = &api.Disk{FreeBytes: 3 << 30, TotalBytes: 100 << 30} },
		"disk of node ws-anna":    func(s *api.Status) { s.Nodes[0].DiskFreeBytes = 1 << 30 },
		"has been silent since":   func(s *api.Status) { s.Nodes[0].Status = api.NodeDisconnected },
		"waits for approval":      func(s *api.Status) { s.Nodes[0].Approval = api.ApprovalPending },
		"has waited for a node":   func(s *api.Status) { s.Queue.OldestSince, s.Queue.OldestJob = ago(3*time.Hour), "j" },
		"no backups are":          func(s *api.Status) { s.Backups = api.BackupStatus{} },
		"last backup failed: x":   func(s *api.Status) { s.Backups.Failure = "x" },
		"last backup is from":     func(s *api.Status) { s.Backups.Last.TakenAt = *ago(72 * time.Hour) },
		"s2 cannot write to the":  func(s *api.Status) { s.Servers[1].BackupFolder = "x" },
		"on the same disk":        func(s *api.Status) { s.Stores = api.Stores{Embedded: "s1"} },
	} {
		s := healthy()
		spoil(&s)
		got := health.Attention(s)
		if len(got) != 1 || !strings.Contains(got[0].Problem, want) || got[0].Do == "" || !strings.HasPrefix(got[0].Page, "docs/") {
			t.Errorf("%s: got %+v", want, got)
			continue
		}
		if !hasSection(t, got[0].Page) {
			t.Errorf("%s: there is no section %s", want, got[0].Page)
		}
	}
}

// hasSection reports whether a document has the heading that a link such as docs/cluster.md#backups
// refers to.
func hasSection(t *testing.T, link string) bool {
	t.Helper()
	file, anchor, _ := strings.Cut(link, "#")
	data, err := os.ReadFile("../../" + file)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(data)) {
		if title := strings.TrimLeft(line, "#"); title != line &&
			strings.ReplaceAll(strings.ToLower(strings.TrimSpace(title)), " ", "-") == anchor {
			return true
		}
	}
	return false
}

// `tunemesh dev` needs no backups.
func TestAMeshForTryingThingsOutNeedsNoBackups(t *testing.T) {
	s := healthy()
	s.Servers, s.Stores, s.Backups = s.Servers[:1], api.Stores{Embedded: "s1"}, api.BackupStatus{}
	s.Servers[0].URL = "http://127.0.0.1:7700"
	if got := health.Attention(s); len(got) > 0 {
		t.Errorf("got %+v", got)
	}
}
