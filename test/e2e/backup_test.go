package e2e

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// All servers of a cluster are lost with their disks. A new cluster with the same secret and the same
// object store is restored from the last backup, with the commands of docs/cluster.md.
func TestALostClusterIsRestoredFromItsBackup(t *testing.T) {
	c := newCluster(t)
	run := func(args ...string) string {
		t.Helper()
		out, err := c.cli(args...)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	data := tickets(t)
	ds, err := c.client().UploadDataset(t.Context(), "tickets.csv", bytes.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	key := filepath.Join(t.TempDir(), "backup.key")
	if out := run("backup", "schedule", "--every", "24h", "--key-file", key); !strings.Contains(out, "bucket backups") {
		t.Errorf("backup schedule prints\n%s", out)
	}

	// The status names the dead leader, even to somebody who is logged in to it.
	list, err := c.peers()
	if err != nil {
		t.Fatal(err)
	}
	dead := leader(list)
	if out, err := c.cliAt("https://"+c.http[dead], "login"); err != nil || !strings.Contains(out, "If it does not respond") {
		t.Errorf("login prints %q %v", out, err)
	}
	c.servers[dead].stop(syscall.SIGKILL)
	deadline := time.Now().Add(30 * time.Second)
	for {
		var s api.Status
		out, err := c.cliAt("", "status", "--json") // with the saved login
		if err == nil {
			err = json.Unmarshal([]byte(out), &s)
		}
		if err == nil && s.Leader != "" && s.Leader != dead && strings.Contains(out, "server "+dead+" does not respond") {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("the status does not name %s: %v\n%s", dead, err, out)
		}
		time.Sleep(200 * time.Millisecond)
	}
	run("backup", "now")
	if out := run("backup", "drill", "--key-file", key); !strings.Contains(out, "1 dataset") || !strings.Contains(out, "The backup works.") {
		t.Errorf("backup drill prints\n%s", out)
	}

	for _, s := range c.servers {
		s.stop(syscall.SIGKILL)
		if err := os.RemoveAll(s.dir); err != nil {
			t.Fatal(err)
		}
	}
	for _, s := range c.servers {
		c.start(s)
	}
	c.awaitPeers("a new cluster", func(list []api.Peer) bool { return len(list) == 3 && voters(list) == 3 })
	if out := run("dataset", "list"); strings.Contains(out, ds.ID) {
		t.Fatal("the new cluster is not new")
	}
	run("backup", "restore", "--key-file", key, "--yes")
	if out := run("dataset", "list"); !strings.Contains(out, ds.ID) {
		t.Errorf("after the restore, the datasets are\n%s", out)
	}
	if out := run("backup", "schedule"); !strings.Contains(out, "24h") {
		t.Errorf("the restored cluster makes no backups:\n%s", out)
	}
}
