package install

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// machines are hosts with systemd and an SSH server. They share one Debian system; what each of them
// changes stays in memory. They reach each other and this machine, but nothing else.
type machines struct {
	t      *testing.T
	prefix string // of the names of network interfaces and namespaces
	subnet string
	count  int
	token  string // of the admin of the mesh on them
}

// system is the folder with the Debian system. It is made once, in a minute or two.
const system = "../../.cache/install/machine"

// downloaded are Debian packages that the machines can install although they reach no server.
const downloaded = "redis-server prometheus prometheus-alertmanager"

// makeSystem makes the Debian system if there is none yet. If that is impossible, it skips the test.
func makeSystem(t *testing.T) {
	t.Helper()
	if _, err := os.Stat(system); err == nil {
		return
	}
	const script = `set -e
rm -rf "$0.new" "$0.key" "$0.key.pub"
mkdir -p "$(dirname "$0")"
debootstrap --variant=minbase --include=python3,python3-apt,systemd,systemd-sysv,dbus,openssh-server,iproute2,ca-certificates,curl bookworm "$0.new"
cp /etc/resolv.conf "$0.new/etc/resolv.conf"
chroot "$0.new" apt-get update
chroot "$0.new" apt-get install -y --no-install-recommends --download-only $1
ssh-keygen -q -t ed25519 -N '' -f "$0.key"
install -D -m 600 "$0.key.pub" "$0.new/root/.ssh/authorized_keys"
mv "$0.new" "$0"`
	if out, err := exec.Command("sh", "-c", script, system, downloaded).CombinedOutput(); err != nil {
		t.Skipf("no Debian system can be made in %s: %v\n%s", system, err, out[max(0, len(out)-2000):])
	}
}

// newMachines starts the machines 1 to count.
func newMachines(t *testing.T, count int) *machines {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("needs root to start machines with systemd")
	}
	for program, debian := range map[string]string{"systemd-nspawn": "systemd-container", "debootstrap": "debootstrap",
		"ip": "iproute2", "ssh": "openssh-client", "pkill": "procps"} {
		need(t, program, debian)
	}
	id := os.Getpid() % 250
	m := &machines{t: t, prefix: fmt.Sprintf("tmi%d-", id), subnet: fmt.Sprintf("10.88.%d.", id), count: count}
	const bridge = `ip netns add "$0" && ip netns delete "$0" && ip link add "$0br" type bridge`
	if out, err := exec.Command("sh", "-c", bridge, m.prefix).CombinedOutput(); err != nil {
		t.Skipf("machines need a network of their own, which cannot be made here: %v: %s", err, out)
	}
	t.Cleanup(func() { m.do("ip link delete %sbr", m.prefix) })
	m.do("ip address add %s254/24 dev %sbr && ip link set %[2]sbr up", m.subnet, m.prefix)
	makeSystem(t)
	var started []func()
	for i := range count {
		started = append(started, m.start(i+1))
	}
	for _, await := range started {
		await()
	}
	return m
}

func (m *machines) address(i int) string { return m.subnet + fmt.Sprint(i) }

// start starts a machine, which the end of the test stops. The function that it returns waits until the
// machine can be reached.
func (m *machines) start(i int) (await func()) {
	m.t.Helper()
	name := m.prefix + fmt.Sprint(i)
	m.do(`ip netns add %[1]s
ip link add %[1]s type veth peer name eth0 netns %[1]s
ip link set %[1]s master %[2]sbr up
ip -n %[1]s address add %[3]s/24 dev eth0
ip -n %[1]s link set eth0 up
ip -n %[1]s link set lo up`, name, m.prefix, m.address(i))
	m.t.Cleanup(func() { m.do("ip netns delete %s", name) })
	boot := exec.Command("systemd-nspawn", "--quiet", "--directory="+system, "--machine="+name, "--register=no", "--keep-unit",
		"--volatile=overlay", "--network-namespace-path=/run/netns/"+name, "--console=read-only",
		// As on a real machine. Without this, Landlock does not work there.
		"--system-call-filter=landlock_create_ruleset landlock_add_rule landlock_restrict_self", "--boot")
	complaints, ended := &strings.Builder{}, make(chan struct{})
	boot.Stderr = complaints
	if err := boot.Start(); err != nil {
		m.t.Fatal(err)
	}
	go func() {
		_ = boot.Wait()
		close(ended)
	}()
	m.t.Cleanup(func() {
		// systemd takes this signal as the order to switch off at once (systemd(1), SIGRTMIN+14).
		m.do("pkill --signal RTMIN+14 --parent %d || true", boot.Process.Pid)
		late := time.AfterFunc(20*time.Second, func() { _ = boot.Process.Kill() })
		defer late.Stop()
		<-ended
	})
	return func() {
		m.t.Helper()
		deadline := time.Now().Add(2 * time.Minute)
		for {
			// The lists of packages look new, so that apt does not try to fetch others.
			out, err := m.run(i, "touch /var/lib/apt/lists")
			if err == nil {
				return
			}
			select {
			case <-ended:
				m.t.Skipf("systemd-nspawn cannot start a machine here: %s", complaints)
			case <-time.After(200 * time.Millisecond):
			}
			if time.Now().After(deadline) {
				m.t.Fatalf("machine %d does not respond: %v: %s", i, err, out)
			}
		}
	}
}

// do runs a shell script on this machine.
func (m *machines) do(script string, args ...any) {
	m.t.Helper()
	script = fmt.Sprintf(script, args...)
	if out, err := exec.Command("sh", "-e", "-c", script).CombinedOutput(); err != nil {
		m.t.Fatalf("%s\n%v: %s", script, err, out)
	}
}

// sshOptions let the machines be reached without a word about their keys, which all are the same.
func (m *machines) sshOptions() []string {
	return []string{"-i", abs(m.t, system+".key"), "-o", "StrictHostKeyChecking=no", "-o",
		"UserKnownHostsFile=/dev/null", "-o", "LogLevel=ERROR", "-o", "ConnectTimeout=5"}
}

// run runs a shell script as root on a machine.
func (m *machines) run(i int, script string) (string, error) {
	out, err := exec.Command("ssh", append(m.sshOptions(), "root@"+m.address(i), script)...).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// must is like run, but ends the test if the script fails.
func (m *machines) must(i int, script string) string {
	m.t.Helper()
	out, err := m.run(i, script)
	if err != nil {
		m.t.Fatalf("machine %d: %s\n%v: %s", i, script, err, out)
	}
	return out
}

// traces lists the files and users of a machine, without logs, caches and what package managers and
// Ansible write down about themselves.
func (m *machines) traces(i int) map[string]bool {
	m.t.Helper()
	all := map[string]bool{}
	const list = `find / -xdev \( -path /proc -o -path /tmp -o -path /var/log -o -path /var/cache -o -path /var/lib/apt -o -path /var/lib/dpkg -o -path /root/.ansible \) -prune -o -print
cat /etc/passwd /etc/group`
	for line := range strings.Lines(m.must(i, list)) {
		all[strings.TrimSpace(line)] = true
	}
	return all
}

func abs(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return path
}
