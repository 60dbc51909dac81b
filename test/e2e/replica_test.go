package e2e

import (
	"bytes"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
)

// replica starts a read replica, as an autoscaler does: with an empty disk and a new name.
func (c *cluster) replica(name string) (*process, *client.Client) {
	c.t.Helper()
	c.http[name], c.gossip[name] = freeAddr(c.t), freeAddr(c.t)
	args := c.args(name)
	p := &process{name: name, dir: filepath.Join(c.dir, name), args: append(args[:len(args)-2], "--read-replica",
		"--cluster-secret-file", c.secret, "--join", strings.Join([]string{c.http["s1"], c.http["s2"], c.http["s3"]}, ","))}
	c.servers[name] = p
	began := time.Now()
	c.start(p)
	own := client.New(client.Config{Servers: []string{"https://" + c.http[name]}, Token: c.token(), UserAgent: "e2e"})
	for own.Ready(c.t.Context()) != nil {
		if time.Since(began) > time.Minute {
			c.t.Fatalf("%s is not ready after a minute", name)
		}
		time.Sleep(50 * time.Millisecond)
	}
	c.t.Logf("%s was ready after %s", name, time.Since(began).Round(time.Millisecond))
	return p, own
}

// Read replicas come and go while the cluster works. They serve through a change of the leader, and never
// count for a quorum.
func TestReadReplicasComeAndGo(t *testing.T) {
	c := newCluster(t)
	_, own := c.replica("r1")
	second, _ := c.replica("r2")
	is := func(n int) func([]api.Peer) bool {
		return func(list []api.Peer) bool { return len(list) == n && voters(list) == 3 && leader(list) != "" }
	}
	list := c.awaitPeers("two replicas follow", is(5))
	if out, err := c.cli("cluster", "peers"); err != nil || strings.Count(out, "never") != 2 {
		t.Errorf("cluster peers prints %s, %v", out, err)
	}

	second.stop(syscall.SIGKILL)
	c.servers[leader(list)].stop(syscall.SIGKILL)
	killed := time.Now()
	data := tickets(t)
	ds, err := own.UploadDataset(t.Context(), "tickets.csv", bytes.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatalf("no upload through a replica after the leader's death: %v", err)
	}
	t.Logf("the leader was killed; an upload through a replica was complete after %s", time.Since(killed).Round(10*time.Millisecond))
	if got, err := own.Dataset(t.Context(), ds.ID); err != nil || got.ID != ds.ID {
		t.Errorf("the replica does not know its own upload: %v", err)
	}
	if out, err := c.cliAt("https://"+c.http["r1"], "status"); err != nil ||
		strings.Contains(out, "Server r2 does not respond") || !strings.Contains(out, "replica, gone") {
		t.Errorf("status prints %s, %v", out, err)
	}
	c.start(c.servers[leader(list)])
	c.awaitPeers("three voters again", is(5))

	// Without most of the voters there is no quorum, however many replicas run.
	c.replica("r3")
	for _, name := range []string{"s1", "s2"} {
		c.servers[name].stop(syscall.SIGKILL)
	}
	time.Sleep(3 * time.Second)
	lone := client.New(client.Config{Servers: []string{"https://" + c.http["r1"]}, Token: c.token(), Retries: -1})
	if _, err := lone.CreateToken(t.Context(), api.TokenRequest{Role: api.RoleViewer}); err == nil {
		t.Error("a write succeeded with one of three voters")
	}
	for _, name := range []string{"s1", "s2"} {
		c.start(c.servers[name])
	}
	c.awaitPeers("three voters again", is(6))
	began := time.Now()
	c.servers["r3"].stop(syscall.SIGTERM)
	t.Logf("r3 stopped in %s", time.Since(began).Round(time.Millisecond))
	c.awaitPeers("a replica leaves when it is stopped", is(5))
}
