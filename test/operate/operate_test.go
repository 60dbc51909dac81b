//go:build linux

package operate

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const (
	keys = "TUNEMESH_S3_ACCESS_KEY=operate\nTUNEMESH_S3_SECRET_KEY=operate-operate-operate\n"
	// short is a training run that takes seconds.
	short = " --set training.max_steps=10 --set training.checkpoint_steps=5 --set evaluation.max_samples=10"
)

func TestAnAdministratorCanFollowTheDocuments(t *testing.T) {
	binary := os.Getenv("TUNEMESH_OPERATE")
	if binary == "" {
		t.Skip("takes minutes: run make suite NAME=operate")
	}
	for name, debian := range map[string]string{"ip": "iproute2",
		"nsenter": "util-linux", "redis-server": "redis-server", "prometheus": "prometheus",
		"prometheus-alertmanager": "prometheus-alertmanager"} {
		if _, err := exec.LookPath(name); err != nil || os.Getuid() != 0 {
			t.Skipf("needs root and the program %s (Debian: %s)", name, debian)
		}
	}
	if out, err := exec.Command("unshare", "--mount", "--uts", "--net", "--pid",
		"--fork", "ip", "link", "add", "type", "veth").CombinedOutput(); err != nil {
		t.Skipf("cannot make hosts out of namespaces here: %v %s", err, out)
	}
	l := newLab(t, must(filepath.Abs(binary)))
	defer l.report() // before the hosts end
	l.stores()
	l.cluster()
	l.monitor("10.0.0.5:7700")
	l.workstations()
	l.calm()
	l.healthy()
	for _, f := range faults {
		t.Run(f.alert, func(t *testing.T) { l.during(t, func() { l.face(f) }) })
	}
	for _, end := range l.slow {
		end()
	}
	l.loseMostServers()
	l.loseAllServers()
}

// stores starts an S3 server and Redis.
func (l *lab) stores() {
	l.host("store", "10.0.0.9", "")
	for _, name := range []string{"minio.lab", "redis.lab"} {
		l.must(os.Symlink("store", filepath.Join(l.dir, name)))
	}
	config := must(json.Marshal(map[string]string{"data": "/var/lib/minio/data", "sidecar": "/var/lib/minio/meta", "address": "10.0.0.9:9000",
		"access_key": "operate", "secret_key": "operate-operate-operate"}))
	l.must(os.MkdirAll(l.path("store", "var/lib/minio/data"), 0o755))
	l.must(os.MkdirAll(l.path("store", "var/lib/minio/meta"), 0o755))
	// The embedded object store of Tunemesh serves until its standard input ends.
	l.write(l.path("store", "etc/minio"), "#!/bin/bash\nexec tunemesh s3-child < <(echo '"+string(config)+"'; exec sleep infinity)\n")
	l.service("store", "minio", "root", "/var/lib/minio", "", "bash /etc/minio")
	l.service("store", "redis-server", "root", "/var/lib", "", "redis-server --bind 10.0.0.9 --protected-mode no --appendonly yes")
}

// cluster follows docs/cluster.md from the secret to the last command for servers.
func (l *lab) cluster() {
	t := l.t
	steps := commands(t, "cluster.md", "Start a cluster")
	secret, server, login := steps[0], steps[1], steps[2]
	l.run(secret)
	for name, address := range map[string]string{"s1": "10.0.0.5", "s2": "10.0.0.6", "s3": "10.0.0.7"} {
		size := ""
		if name == "s3" {
			size = "400m"
		}
		l.host(name, address, size)
		l.must(os.WriteFile(l.path(name, "var/lib/tunemesh/cluster.secret"), must(os.ReadFile(l.path(desk, "home/cluster.secret"))), 0o600))
		l.must(os.Chown(l.path(name, "var/lib/tunemesh/cluster.secret"), l.uid, l.uid))
		l.nas(name)
		own := strings.NewReplacer("-addr 10.0.0.5:", "-addr "+address+":").Replace(server)
		l.service(name, "tunemesh-controlplane", "tunemesh", "/var/lib/tunemesh", keys, own+" --redis-url redis://redis.lab:6379")
	}
	token := l.path("s1", "var/lib/tunemesh/controlplane/admin.token")
	l.eventually("the first server has tokens", time.Minute, func() error { _, err := os.Stat(token); return err })
	l.write(l.path(desk, "home/admin.token"), string(must(os.ReadFile(token))))
	l.eventually("the cluster responds", time.Minute, func() error { _, err := l.try(login); return err })
	for _, c := range commands(t, "cluster.md", "Manage the servers") {
		l.run(c)
	}

	for _, c := range commands(t, "cluster.md", "Backups")[:4] {
		l.run(c)
	}

	// Another server joins with the printed line, and leaves again.
	l.host("s4", "10.0.0.8", "")
	l.service("s4", "tunemesh-controlplane", "tunemesh", "/var/lib/tunemesh",
		"", l.run(named(t, "cluster.md", "tunemesh token create --role server")))
	leave := strings.Replace(named(t, "cluster.md", "tunemesh cluster leave"), "THAT-SERVER", "10.0.0.8", 1)
	l.eventually("the new server is a member", time.Minute, func() error { _, err := l.try(leave); return err })
}

// workstations adds two nodes with the printed line and runs a job on them.
func (l *lab) workstations() {
	steps := commands(l.t, "cluster.md", "Add workstations")
	for name, address := range map[string]string{"ws1": "10.0.0.21", "ws2": "10.0.0.22"} {
		size := ""
		if name == "ws2" {
			size = "2500m"
		}
		l.host(name, address, size)
		l.nas(name)
		l.service(name, "tunemesh-nodeagent", "tunemesh", "/var/lib/tunemesh", "",
			strings.TrimSpace(l.run(steps[0]))+" --spool-bytes 70000000 --stage-read /var/lib/shared")
	}
	l.awaitNodes()
	for _, c := range steps[1:] {
		l.run(c)
	}
	l.write(l.path(desk, "home/tickets.csv"), string(must(os.ReadFile("../../examples/support-tickets.csv"))))
	l.write(l.path(desk, "home/things.csv"), things())
	l.run("tunemesh job submit --dataset tickets.csv --watch" + short)
}

// nas mounts a network folder on a host. Jobs read from it, and backups are stored there.
func (l *lab) nas(host string) {
	nas := filepath.Join(l.dir, "nas")
	l.write(nas+"/result.json", `{"status":"success","output":{},"artifacts":{},"metrics":{}}`)
	l.must(os.MkdirAll(nas+"/backups", 0o755))
	l.must(os.Chown(nas+"/backups", l.uid, l.uid))
	l.must(os.MkdirAll(l.path(host, "var/lib/shared"), 0o755))
	l.write(l.path(host, "etc/fstab"), nas+" /var/lib/shared none bind 0 0\n")
	l.run("ssh " + host + " sudo mount -a")
}

func (l *lab) awaitNodes() {
	l.eventually("both nodes are connected", 2*time.Minute, func() error {
		if out, err := l.try("tunemesh node list"); strings.Count(out, "alive") != 2 {
			return fmt.Errorf("%s %v", out, err)
		}
		return nil
	})
}

// calm waits until no alert fires: a healthy cluster has none.
func (l *lab) calm() {
	l.eventually("no alert fires on a healthy cluster", time.Minute, func() error {
		if firing := l.alerts(); len(firing) > 0 {
			return fmt.Errorf("%v", firing)
		}
		return nil
	})
}

// face breaks something, waits for the alert, does what the runbook says, and waits for the end of
// the alert.
func (l *lab) face(f fault) {
	l.t.Helper()
	l.eventually("the end of what an earlier fault has raised", 3*time.Minute, func() error {
		if earlier, ok := l.firing(f.alert, nil); ok {
			return fmt.Errorf("%v", earlier)
		}
		return nil
	})
	words, broken := f.causes(l), time.Now()
	// On a busy machine, the leader counts the buckets only every few minutes.
	fired, said := l.await(f.alert, words["JOB"], true, broken, 6*time.Minute)
	_, page, _ := strings.Cut(said.Annotations["runbook_url"], "/docs/runbook.md#")
	steps := commands(l.t, "runbook.md", page)
	for _, step := range steps {
		for _, c := range fill(l.t, step, words) {
			l.run(c)
		}
	}
	repaired := time.Now()
	end := func() {
		resolved, _ := l.await(f.alert, words["JOB"], false, repaired, 6*time.Minute)
		fmt.Printf("%-26s broken by %s; fired after %s; fixed by docs/runbook.md#%s (%d commands); resolved after %s\n",
			f.alert, f.how, fired, page, len(steps), resolved)
	}
	if f.slow {
		if said.Labels["severity"] == "critical" {
			l.awaitMessage(f.alert, page) // the others end before Alertmanager sends anything
		}
		l.slow = append(l.slow, end)
		return
	}
	end()
}

// loseMostServers follows the section about a lost quorum.
func (l *lab) loseMostServers() {
	l.run("ssh s2 sudo systemctl stop tunemesh-controlplane; ssh s3 sudo systemctl stop tunemesh-controlplane")
	for _, c := range commands(l.t, "cluster.md", "Recover a lost quorum") {
		if strings.HasSuffix(c, "controlplane") && strings.Contains(c, "recover") {
			c += " || test $? = 4" // it only shows what is there and asks to confirm
		}
		l.run("ssh s1 '" + c + "'")
	}
	l.awaitNodes()
}

// during lets a subtest fail instead of the whole test.
func (l *lab) during(t *testing.T, f func()) {
	defer func(whole *testing.T) { l.t = whole }(l.t)
	l.t = t
	f()
}

// loseAllServers follows the section about the loss of everything but the object store.
func (l *lab) loseAllServers() {
	before := l.run("tunemesh job list")
	l.eventually("the last job is in a backup", time.Minute, func() error { _, err := l.try("tunemesh backup now"); return err })
	for _, do := range []string{"stop tunemesh-controlplane; sudo rm -r /var/lib/tunemesh/controlplane", "start tunemesh-controlplane"} {
		for _, name := range []string{"s1", "s2", "s3"} {
			l.run("ssh " + name + " 'sudo systemctl " + do + "'")
		}
	}
	login := commands(l.t, "cluster.md", "Start a cluster")[2]
	l.eventually("the new cluster responds", time.Minute, func() error { _, err := l.try(login); return err })
	for _, c := range commands(l.t, "cluster.md", "Restore") {
		if strings.Contains(c, "restore") {
			c += " --yes"
		}
		l.run(c)
	}
	l.awaitNodes()
	if after := l.run("tunemesh job list"); strings.Count(after, "\n") != strings.Count(before, "\n") {
		l.t.Errorf("jobs before the loss:\n%s\nand after the restore:\n%s", before, after)
	}
}

func (l *lab) eventually(what string, limit time.Duration, f func() error) {
	l.t.Helper()
	for deadline := time.Now().Add(limit); ; time.Sleep(300 * time.Millisecond) {
		err := f()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			l.t.Fatalf("not within %s: %s: %v", limit, what, err)
		}
	}
}

// report shows the logs after a failure.
func (l *lab) report() {
	if !l.t.Failed() {
		return
	}
	for _, c := range []string{"tunemesh cluster peers", "tunemesh node list", "tunemesh job list", "tunemesh job dead-letters"} {
		out, err := l.try(c)
		l.t.Logf("%s: %v\n%s", c, err, out)
	}
	logs, _ := filepath.Glob(filepath.Join(l.dir, "[a-z]*[a-z0-9]/var/log/*.log"))
	for _, path := range logs {
		if text := string(must(os.ReadFile(path))); text != "" {
			l.t.Logf("%s:\n%s", strings.TrimPrefix(path, l.dir), text[max(0, len(text)-20000):])
		}
	}
}
