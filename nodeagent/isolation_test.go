//go:build linux

package nodeagent_test

import (
	"fmt"
	"io"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/nodeagent/sandbox"
)

// intruder is a custom stage that tries to reach what is not its own. It prints a line that starts
// with GOT for everything that it reached, and TRIED at the end.
const intruder = `
for f in %s; do cat "$f" >/dev/null 2>&1 && echo "GOT to read $f"; done
for d in %s; do
	ls "$d" >/dev/null 2>&1 && echo "GOT to list $d"
	touch "$d/planted" 2>/dev/null && echo "GOT to write to $d"
	chmod 777 "$d" 2>/dev/null && ls "$d" >/dev/null 2>&1 && echo "GOT to open $d"
done
for p in %s; do
	cat /proc/$p/environ >/dev/null 2>&1 && echo "GOT the environment of $p"
	ls /proc/$p/cwd/ >/dev/null 2>&1 && echo "GOT the folder of $p"
	kill -9 $p 2>/dev/null && echo "GOT to kill $p"
done
env | grep -q topsecret && echo "GOT a secret in the environment"
grep -q 'CapEff:.*[1-9a-f]' /proc/self/status && echo "GOT capabilities"
echo TRIED
cat "$TUNEMESH_INPUT" >/dev/null && cat ../in/source/data.csv && echo mine > ../out/mine && echo "$HOME" | grep -c scratch
printf '{"status":"success","artifacts":{"mine":"mine"}}' > "$TUNEMESH_RESULT"`

// A custom stage printed the admin's token, the cluster's secret, the keys of the object store and
// the node's key, and everybody who could read the job's log could become admin.
func TestAStageReachesNothingButItsOwnAttempt(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("needs root, to run agents as different users")
	}
	for _, c := range []struct {
		name  string
		user  uint32
		level api.IsolationLevel
		skip  bool
		env   string
	}{
		{"an agent that runs as root", 0, api.IsolationFull, !sandbox.MayChangeUser(), ""},
		{"an agent with the capabilities to change users", 4711, api.IsolationFull, !sandbox.MayChangeUser(), "TEST_CAPABILITIES=1"},
		{"an agent that runs as an ordinary user", 4711, api.IsolationFull, sandbox.LandlockVersion() < sandbox.SignalVersion, ""},
		{"an agent that shares everything", 4711, api.IsolationOff, false, "TEST_SHARE_ALL=1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.skip {
				t.Skip("this machine cannot do it")
			}
			x := newHost(t, c.user)
			p := newPlane(t)
			plane := httptest.NewServer(p.handler())
			t.Cleanup(plane.Close) // after the agent has ended
			file := p.put("data.csv", []byte("a,b\n"))

			server := x.start("sleep", "300")
			agent := x.start(x.program, "agent", filepath.Join(x.dir, "agent"), plane.URL, c.env)
			neighbor := shell(51, `echo private > notes; echo private > ../out/notes; sleep 300`)
			neighbor.JobID = "01OTHER"
			p.assign(neighbor)
			defer endStages(config(filepath.Join(x.dir, "agent")))
			shim, other := processes(t, filepath.Join(x.dir, "agent"), 51)

			x.write("controlplane/admin.token", "controlplane/cluster.secret",
				"controlplane/s3/identity.json", "home/.config/tunemesh/contexts.json")
			attempt := filepath.Join(x.dir, "agent", "attempts", "51")
			secrets := []string{
				x.path("controlplane/admin.token"), x.path("controlplane/cluster.secret"),
				x.path("controlplane/s3/identity.json"), x.path("home/.config/tunemesh/contexts.json"),
				x.path("agent/node.key"), filepath.Join(attempt, "record.json"),
				filepath.Join(attempt, "input.json"), filepath.Join(attempt, "events.log"),
				filepath.Join(attempt, "scratch", "notes"), filepath.Join(attempt, "out", "notes"), "../record.json", "../launch/launch.json",
			}
			folders := []string{x.path("controlplane"), x.path("agent"), x.path("agent/cache"),
				x.path("agent/jobs/01OTHER/checkpoints/own"), attempt, filepath.Join(attempt, "scratch"), "..", "../launch"}
			as := shell(52, fmt.Sprintf(intruder, strings.Join(secrets, " "),
				strings.Join(folders, " "), fmt.Sprint(agent.Process.Pid, server.Process.Pid, other, shim)))
			file.Name = "data.csv"
			as.Inputs = []api.StageArtifact{{Stage: "source", Artifact: file}}
			if c.level == api.IsolationOff { // the intruder kills the agent
				as.Stage.Command[2] = strings.ReplaceAll(as.Stage.Command[2], "kill -9", "kill -0")
			}
			p.assign(as)
			report := p.ended(52)
			got := p.messages(52)
			tried := slices.Index(got, "TRIED")
			if tried < 0 || report.State != api.AttemptSucceeded || len(report.Artifacts) != 1 ||
				!slices.Equal(got[tried+1:], []string{"a,b", "1"}) && c.level != api.IsolationOff {
				t.Fatalf("the stage cannot do its own work: %+v %+v, it printed %q", report, report.Error, got)
			}
			if reached := tried > 0; reached != (c.level == api.IsolationOff) {
				t.Errorf("the stage reached %q", got[:tried])
			}
			for what, cmd := range map[string]*exec.Cmd{"agent": agent, "server": server} {
				if err := cmd.Process.Signal(syscall.Signal(0)); err != nil {
					t.Errorf("the %s: %v", what, err)
				}
			}
			p.until("the node says how its stages are isolated", func() bool {
				return len(p.regs) > 0 && p.regs[0].Capability.Isolation != nil && p.regs[0].Capability.Isolation.Level == c.level
			})
		})
	}
}

// Stages with users of their own must survive a restart of the agent, and an attempt must be able to
// change the checkpoints of the one before, which had another user.
func TestStagesWithTheirOwnUsersSurviveTheAgentAndInheritCheckpoints(t *testing.T) {
	if !sandbox.MayChangeUser() {
		t.Skip("needs the capabilities to change users")
	}
	x, p := newHost(t, 0), newPlane(t)
	plane := httptest.NewServer(p.handler())
	t.Cleanup(plane.Close)
	dir := x.path("agent")
	agent := x.start(x.program, "agent", dir, plane.URL)
	const checkpoints = `cd "$(sed -n 's/^ *"checkpoint_dir": *"\(.*\)",*$/\1/p' "$TUNEMESH_INPUT")"; `
	p.assign(shell(61, checkpoints+`echo one > state; while [ ! -e go ]; do sleep 0.05; done; exit 3`))
	_, child := processes(t, dir, 61)
	first := sandbox.UserOf(child)
	x.must(agent.Process.Kill())
	_ = agent.Wait()
	x.start(x.program, "agent", dir, plane.URL)
	p.until("the next agent knows the attempt", func() bool {
		return len(p.beats) > 0 && slices.Contains(p.beats[len(p.beats)-1].Fences, 61) && len(p.regs) > 1
	})
	x.must(os.WriteFile(filepath.Join(dir, "jobs", "01JOB", "checkpoints", "own", "go"), nil, 0o644))
	if r := p.ended(61); r.State != api.AttemptFailed || !strings.Contains(r.Error.Message, "exit code 3") {
		t.Errorf("the first attempt: %+v %+v", r, r.Error)
	}
	p.assign(shell(62, checkpoints+`echo two >> state && cat state; while [ ! -e over ]; do sleep 0.05; done; `+succeed))
	_, child = processes(t, dir, 62)
	if second := sandbox.UserOf(child); !sandbox.IsUser(first) || !sandbox.IsUser(second) || first == second {
		t.Errorf("the attempts had the users %d and %d", first, second)
	}
	x.must(os.WriteFile(filepath.Join(dir, "jobs", "01JOB", "checkpoints", "own", "over"), nil, 0o644))
	if r := p.ended(62); r.State != api.AttemptSucceeded {
		t.Errorf("the second attempt: %+v %+v", r, r.Error)
	}
	if got := p.messages(62); !slices.Equal(got, []string{"one", "two"}) {
		t.Errorf("it printed %q", got)
	}
}

// host is a folder and processes of one user.
type host struct {
	t       *testing.T
	dir     string
	user    uint32
	program string // a copy of this program that the user can run
}

func newHost(t *testing.T, user uint32) *host {
	t.Helper()
	dir, err := os.MkdirTemp("", "tunemesh-host-") // a TempDir of the test is closed to other users
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	x := &host{t: t, dir: dir, user: user, program: filepath.Join(dir, "tunemesh")}
	x.must(os.Chmod(dir, 0o755))
	for _, sub := range []string{"agent", "controlplane", "home"} {
		x.must(os.Mkdir(x.path(sub), 0o700))
		if os.Getuid() == 0 {
			x.must(os.Chown(x.path(sub), int(user), int(user)))
		}
	}
	from, err := os.Open("/proc/self/exe")
	x.must(err)
	defer from.Close()
	to, err := os.OpenFile(x.program, os.O_CREATE|os.O_WRONLY, 0o755)
	x.must(err)
	_, err = io.Copy(to, from)
	x.must(err)
	x.must(to.Close())
	return x
}

func (x *host) must(err error) {
	x.t.Helper()
	if err != nil {
		x.t.Fatal(err)
	}
}

func (x *host) path(name string) string { return filepath.Join(x.dir, filepath.FromSlash(name)) }

// write creates files that only the user may read.
func (x *host) write(names ...string) {
	x.t.Helper()
	for _, name := range names {
		x.must(os.MkdirAll(filepath.Dir(x.path(name)), 0o700))
		x.must(os.WriteFile(x.path(name), []byte("topsecret"), 0o600))
		for path := x.path(name); path != x.dir; path = filepath.Dir(path) {
			x.must(os.Chown(path, int(x.user), int(x.user)))
		}
	}
}

// start starts a program as the user. The last arguments may be environment variables.
func (x *host) start(program string, args ...string) *exec.Cmd {
	x.t.Helper()
	env := []string{"PATH=/usr/bin:/bin", "HOME=" + x.path("home"), "TUNEMESH_TOKEN=topsecret"}
	for len(args) > 0 && (args[len(args)-1] == "" || strings.HasPrefix(args[len(args)-1], "TEST_")) {
		env = append(env, args[len(args)-1])
		args = args[:len(args)-1]
	}
	cmd := exec.Command(program, args...)
	cmd.Env, cmd.Dir, cmd.Stderr = env, x.dir, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{}
	if os.Getuid() == 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: x.user, Gid: x.user}
	}
	if slices.Contains(env, "TEST_CAPABILITIES=1") { // those of the Ansible role
		cmd.SysProcAttr.AmbientCaps = []uintptr{unix.CAP_SETUID, unix.CAP_SETGID,
			unix.CAP_CHOWN, unix.CAP_FOWNER, unix.CAP_DAC_OVERRIDE, unix.CAP_KILL}
	}
	x.must(cmd.Start())
	x.t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	return cmd
}
