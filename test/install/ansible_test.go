package install

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

const ansible = "ansible"

// It takes seconds, so that every commit can be checked.
func TestAnsibleIsTidyAndItsServicesAreHardened(t *testing.T) {
	binary(t)
	need(t, "ansible-lint", "ansible-lint")
	need(t, "systemd-analyze", "systemd")
	report(t, ansible, "playbooks and roles", checked, "ansible-lint")
	lint := exec.Command("ansible-lint", "--offline", "--nocolor", "ansible/site.yml", "ansible/upgrade.yml", "ansible/remove.yml")
	lint.Dir = "../.."
	if out, err := lint.CombinedOutput(); err != nil {
		t.Errorf("ansible-lint: %v\n%s", err, out)
	}
	for _, unit := range []string{"tunemesh-controlplane", "tunemesh-nodeagent"} {
		out, err := exec.Command("systemd-analyze", "security", "--offline=true",
			"--threshold=39", "--no-pager", "../../deploy/systemd/"+unit+".service").CombinedOutput()
		if err != nil {
			t.Errorf("%s is exposed too much: %v\n%s", unit, err, out)
		}
	}
}

// inventory describes a cluster on the machines. The first has the stores and the monitoring, the others
// are nodes too. A single machine is everything.
func (l *ansibleLab) inventory(minio string) string {
	servers, first := "", "s1\n"
	for i := range l.count {
		servers += fmt.Sprintf("s%d ansible_host=%s\n", i+1, l.address(i+1))
	}
	return "[tunemesh_servers]\n" + servers + "[tunemesh_agents]\n" + strings.Join(l.nodes(), "\n") +
		"\n[tunemesh_redis]\n" + first + "[tunemesh_minio]\n" + first + "[tunemesh_monitoring]\n" + first + `[all:vars]
ansible_user=root
ansible_python_interpreter=/usr/bin/python3
tunemesh_monitoring_grafana=false
tunemesh_minio_program=` + minio
}

// nodes returns the names of the machines with an agent.
func (l *ansibleLab) nodes() []string {
	names := []string{"s1", "s2", "s3"}[:l.count]
	return names[min(1, l.count-1):]
}

func TestAnsibleOnMachinesWithSystemd(t *testing.T) {
	program := binary(t)
	need(t, "ansible-playbook", "ansible-core")
	minio := condaProgram(t, "minio", "minio-server")
	count := 3
	if os.Getenv("TUNEMESH_INSTALL_MACHINES") == "1" {
		count = 1
	}
	l := &ansibleLab{machines: newMachines(t, count), folder: t.TempDir()}
	if err := os.WriteFile(filepath.Join(l.folder, "inventory.ini"), []byte(l.inventory(minio)), 0o600); err != nil {
		t.Fatal(err)
	}
	before := map[int]map[string]bool{}
	for i := 1; i <= min(2, count); i++ {
		before[i] = l.traces(i)
	}

	step := func(name string, f func(t *testing.T)) {
		if !t.Failed() { // each step needs the one before
			t.Run(name, func(t *testing.T) { l.t = t; f(t) })
		}
	}
	defer func() { l.t = t }()
	step("site.yml sets up a cluster", func(t *testing.T) {
		report(t, ansible, "monitoring: Grafana", notRun, "its packages cannot be had on test machines")
		report(t, ansible, "site.yml: servers, agents, Redis, MinIO, Prometheus, Alertmanager",
			ran, fmt.Sprintf("Debian 12 with systemd, machines: %d", count))
		l.play(program, "site.yml")
		l.logIn()
		l.isolates(program)
		l.must(1, "systemd-analyze security --threshold=39 tunemesh-controlplane")
		l.must(count, "systemd-analyze security --threshold=39 tunemesh-nodeagent")
		l.scrapes()
	})
	step("the second run changes nothing, and a job completes", func(t *testing.T) {
		report(t, ansible, "the second run changes nothing; a job completes", ran, "with the bundled model")
		job := l.submit(program, 40)
		for host, changed := range l.play(program, "site.yml") {
			if changed != 0 {
				t.Errorf("the second run changed %d things on %s\n%s", changed, host, l.changes())
			}
		}
		l.completes(program, job)
	})
	step("upgrade.yml loses nothing", func(t *testing.T) {
		report(t, ansible, "upgrade.yml with a job running", ran, "one host at a time, drained")
		next := filepath.Join(l.folder, "tunemesh")
		if out, err := exec.Command("go", "build", "-ldflags=-s -w -X main.version=next",
			"-o", next, "../../cmd/tunemesh").CombinedOutput(); err != nil {
			t.Fatalf("build the next version: %v\n%s", err, out)
		}
		job := l.submit(program, 150)
		l.play(next, "upgrade.yml")
		l.completes(program, job)
		l.allRun(program, "next")
	})
	step("remove.yml leaves nothing", func(t *testing.T) {
		report(t, ansible, "remove.yml leaves nothing", ran, "files, users and packages compared")
		l.submit(program, 1000)
		l.play(program, "remove.yml", "-e", "tunemesh_delete=yes")
		for machine, before := range before {
			for line := range l.traces(machine) {
				if !before[line] {
					t.Errorf("machine %d still has %s", machine, line)
				}
			}
			if out, err := l.run(machine, "pgrep -a -f 'tunemesh|minio|redis|prometheus'"); err == nil {
				t.Errorf("machine %d still runs %s", machine, out)
			}
		}
	})
}

// ansibleLab applies the playbooks to machines and uses the cluster that they make.
type ansibleLab struct {
	*machines
	folder string
	output string // of the last playbook
}

var recap = regexp.MustCompile(`(?m)^(\S+) +: ok=\d+ +changed=(\d+)`)

// play runs a playbook that installs the program, and returns how much it changed on each host.
func (l *ansibleLab) play(program, book string, args ...string) map[string]int {
	l.t.Helper()
	started := time.Now()
	cmd := exec.Command("ansible-playbook",
		append([]string{"-i", filepath.Join(l.folder, "inventory.ini"), "-e", "tunemesh_program=" + program, "../../ansible/" + book},
			args...)...)
	cmd.Env = append(os.Environ(), "ANSIBLE_NOCOLOR=1", "ANSIBLE_PIPELINING=1", "ANSIBLE_LOCAL_TEMP="+l.folder,
		"ANSIBLE_SSH_ARGS="+strings.Join(l.sshOptions(), " ")+" -o ControlMaster=auto -o ControlPersist=20s")
	out, err := cmd.CombinedOutput()
	l.output = string(out)
	if err != nil {
		l.t.Fatalf("%s: %v\n%s", book, err, out[max(0, len(out)-6000):])
	}
	l.t.Logf("%s took %.0f s", book, time.Since(started).Seconds())
	changed := map[string]int{}
	for _, m := range recap.FindAllStringSubmatch(l.output, -1) {
		changed[m[1]], _ = strconv.Atoi(m[2])
	}
	if len(changed) == 0 {
		l.t.Fatalf("%s did nothing:\n%s", book, out)
	}
	return changed
}

// changes returns the tasks of the last playbook that changed something.
func (l *ansibleLab) changes() string {
	var found []string
	for task := range strings.SplitSeq(l.output, "\n\n") {
		if strings.Contains(task, "\nchanged: ") {
			found = append(found, task)
		}
	}
	return strings.Join(found, "\n")
}

func (l *ansibleLab) isolates(program string) {
	l.t.Helper()
	for _, name := range l.nodes() {
		var node api.Node
		l.tunemesh(program, &node, "node", "show", name)
		if i := node.Capability.Isolation; i == nil || i.Level != api.IsolationFull || strings.Contains(i.Detail, "no Landlock") {
			l.t.Errorf("the stages of %s are not isolated fully: %+v", name, i)
		}
	}
}

// scrapes waits until Prometheus has the metrics of all servers and agents.
func (l *ansibleLab) scrapes() {
	l.t.Helper()
	const query = `python3 -c "
import json, urllib.request
found = json.load(urllib.request.urlopen('http://127.0.0.1:9090/api/v1/query?query=up'))['data']['result']
print(sum(s['value'][1] == '1' for s in found))"`
	want := fmt.Sprint(l.count + len(l.nodes()))
	deadline, up := time.Now().Add(2*time.Minute), ""
	for up != want {
		if time.Now().After(deadline) {
			l.t.Fatalf("Prometheus reaches %q of %s servers and agents", up, want)
		}
		time.Sleep(time.Second)
		up, _ = l.run(1, query)
	}
}

// allRun checks the version of all servers and agents, and that the agents take stages again.
func (l *ansibleLab) allRun(program, version string) {
	l.t.Helper()
	var peers []api.Peer
	l.tunemesh(program, &peers, "cluster", "peers")
	for _, p := range peers {
		if p.Version != version {
			l.t.Errorf("server %s runs version %s", p.Name, p.Version)
		}
	}
	var nodes []api.Node
	l.tunemesh(program, &nodes, "node", "list")
	for _, n := range nodes {
		if n.Version != version || n.Drain || n.Status != api.NodeAlive {
			l.t.Errorf("node %s runs version %s, is %s, drained: %v", n.Name, n.Version, n.Status, n.Drain)
		}
	}
	if len(peers) != l.count || len(nodes) != len(l.nodes()) {
		l.t.Errorf("the cluster has %d servers and %d nodes", len(peers), len(nodes))
	}
}
