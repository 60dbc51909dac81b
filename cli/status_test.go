package cli_test

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// demoStatus is that of a cluster with one server down.
func demoStatus() api.Status {
	until := noon.Add(70 * 24 * time.Hour)
	disk := &api.Disk{Path: "/var/lib/tunemesh/controlplane", FreeBytes: 412e9, TotalBytes: 500e9}
	server := func(name string) api.ServerStatus {
		return api.ServerStatus{ID: "s-" + name, Name: name, URL: "https://" + name + ".lab:7700",
			Version: "1.4.0", Voter: true, Disk: disk, CertificateEnds: &until}
	}
	leader, second := server("s1"), server("s2")
	leader.Leader = true
	return api.Status{
		At: noon, Server: "s1", Leader: "s1",
		Servers: []api.ServerStatus{leader, second,
			{ID: "s-s3", Name: "s3", URL: "https://s3.lab:7700", Voter: true, Error: "connection refused"}},
		Nodes: []api.NodeSummary{
			{ID: "n-1", Name: "ws-anna", Status: api.NodeAlive, Version: "1.4.0", Running: 1},
			{ID: "n-2", Name: "ws-bert", Status: api.NodeAlive, Version: "1.3.9"},
			{ID: "n-3", Name: "ws-carl", Status: api.NodeDisconnected, Version: "1.4.0"},
		},
		Queue:   api.QueueStatus{Running: 1, Waiting: 2, OldestSince: agoP(7 * time.Minute), OldestJob: jobID, DeadLetters: 1},
		Stores:  api.Stores{S3: api.ObjectStore{Endpoint: "minio.lab:9000"}, RedisURL: "redis://redis.lab:6379"},
		Buckets: []api.BucketSize{{Bucket: "models", Objects: 1200, Bytes: 48e9}},
		Backups: api.BackupStatus{
			Schedule: api.BackupSchedule{Every: "24h0m0s", Bucket: true, Folder: "/mnt/nas"},
			Last: &api.Backup{Name: "20261124T020000Z", TakenAt: ago(10 * time.Hour),
				Bytes: 1_400_000, Places: []string{api.BackupInBucket, api.BackupInFolder}},
		},
		Attention: []api.Attention{{Problem: "server s3 does not respond: connection refused",
			Do: "start it again; if it is gone for good: tunemesh cluster remove s3", Page: "docs/runbook.md#server-down"}},
	}
}

func TestTheStatusFitsOnOneScreen(t *testing.T) {
	r := cmdline{t: t, mesh: demoMesh()}.run("status")
	if n := strings.Count(r.out, "\n"); n > 24 {
		t.Errorf("%d lines:\n%s", n, r.out)
	}
}

func TestTheStatusAsJSONIsThatOfTheAPI(t *testing.T) {
	r := cmdline{t: t, mesh: demoMesh()}.run("status", "--json")
	d := json.NewDecoder(strings.NewReader(r.out))
	d.DisallowUnknownFields()
	var got api.Status
	if err := d.Decode(&got); err != nil {
		t.Fatalf("%v in %s", err, r.out)
	}
	if want := demoStatus(); !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
	for _, field := range []string{`"leader": "s1"`, `"attention": [`,
		`"problem": "server s3 does not respond`, `"free_bytes": 412000000000`} {
		if !strings.Contains(r.out, field) {
			t.Errorf("%s is missing in %s", field, r.out)
		}
	}
}
