package launcher_test

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tunemesh/tunemesh/nodeagent/launcher"
	"github.com/tunemesh/tunemesh/nodeagent/sandbox"
)

// prelude lets all processes of a script inherit the writing end of a FIFO, so that its reader knows
// when the last one has ended. They all end by themselves when the test deletes the FIFO.
const prelude = `exec 9>alive
export STAY='while [ -e alive ]; do sleep 0.1; done' HOP='[ -e alive ] && setsid sh -c "$HOP" &'
`

// hostile starts a script and waits for its first line. nothingLeft checks that all its processes
// have ended.
func hostile(t *testing.T, script string, quota launcher.Quota) (x launched, nothingLeft func()) {
	t.Helper()
	s, l := spec(t, prelude+script), local(t)
	s.Quota = quota
	path := filepath.Join(s.WorkDir, "alive")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	alive, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = alive.Close() })
	h, err := l.Start(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	x = launched{t, l, h, s.Dir, s.Output}
	x.waitOutput(1)
	return x, func() {
		t.Helper()
		_ = alive.SetReadDeadline(time.Now().Add(time.Second))
		if _, err := io.ReadAll(alive); err != nil {
			t.Errorf("a process of the command is still running: %v", err)
		}
	}
}

func TestNothingOutlivesACommand(t *testing.T) {
	for name, leave := range map[string]string{
		"a new session without environment": `env -i setsid sh -c "touch ready; $STAY" &`,
		"a daemon with children":            `(setsid sh -c 'setsid sh -c "touch ready; $STAY" & eval "$STAY"' &)`,
		"processes that fork and exit":      `for i in 1 2 3; do sh -c "$HOP"; done; touch ready`,
		"one that poses as a shim":          `echo 'sh -c "touch ready; $STAY"; :' > shim; setsid sh shim &`,
		"one that changes its mark":         `setsid prlimit --locks=0 --rttime=0 env -i sh -c "touch ready; $STAY" &`,
	} {
		for ending, end := range map[string]string{"exits": `exit 0`, "is killed": `eval "$STAY"`, "kills its shim": `kill -9 $PPID`} {
			t.Run(name+", and the command "+ending, func(t *testing.T) {
				x, nothingLeft := hostile(t, leave+"\nuntil [ -e ready ]; do sleep 0.01; done; echo up; "+end, launcher.Quota{})
				x.l = local(t) // as after a restart of the agent
				if ending == "is killed" {
					if err := x.l.Kill(x.handle); err != nil {
						t.Fatal(err)
					}
				}
				x.wait()
				nothingLeft()
			})
		}
	}
}

func TestTheEndOfACommandSparesTheDetachedProcessesOfAnother(t *testing.T) {
	first, _ := hostile(t, `echo up; until [ -e go ]; do sleep 0.01; done; kill -9 $PPID`, launcher.Quota{})
	second, nothingLeft := hostile(t, `(setsid sh -c 'echo $$; eval "$STAY"' &); eval "$STAY"`, launcher.Quota{})
	if err := os.WriteFile(filepath.Join(filepath.Dir(first.dir), "go"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	first.wait()
	if err := syscall.Kill(pid(t, second.waitOutput(1)[0]), 0); err != nil {
		t.Errorf("the other command's process: %v", err)
	}
	if err := second.l.Kill(second.handle); err != nil {
		t.Fatal(err)
	}
	second.wait()
	nothingLeft()
}

// Without isolation, a command has the user id of its shim.
func TestAStageCannotDodgeAStopThroughItsShim(t *testing.T) {
	for name, c := range map[string]struct {
		script string
		stop   bool // otherwise it pretends to have ended
	}{
		"it suspends the shim":      {`kill -STOP $PPID; echo up; while [ -e alive ]; do kill -STOP $PPID; done`, true},
		"a folder as the grace":     {`mkdir launch/grace; echo up; eval "$STAY"`, true},
		"it forges the exit record": {`echo {} > e; mv e launch/exit.json; echo up; eval "$STAY"`, false},
		"a FIFO as the exit record": {`mkfifo launch/exit.json; echo up; eval "$STAY"`, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x, nothingLeft := hostile(t, `trap '' TERM; until grep -q child launch/shim.json; do sleep 0.01; done; `+c.script, launcher.Quota{})
			shim := x.shimPID()
			if c.stop {
				_ = x.l.Stop(x.handle, 100*time.Millisecond) // an attack may make it fail
			}
			done := make(chan struct{})
			go func() { _, _ = x.l.Wait(t.Context(), x.handle); close(done) }()
			select {
			case <-done:
			case <-time.After(10 * time.Second):
				t.Fatal("Wait does not return")
			}
			nothingLeft()
			dead(t, shim)
			_, _ = x.l.Recover(x.handle) // reaps the shim
		})
	}
}

func TestAForkBombIsKilled(t *testing.T) {
	// It has a depth, so that it cannot hurt the machine if the limit fails.
	const bomb = `export BOMB='[ $0 -gt 0 ] && for i in 1 2; do setsid sh -c "$BOMB" $(($0-1)) & done; exec sleep 15'
echo up; sh -c "$BOMB" 6`
	x, nothingLeft := hostile(t, bomb, launcher.Quota{Processes: 40})
	if exit := x.wait(); exit.Fault == nil || exit.Fault.Code != "TOO_MANY_PROCESSES" || exit.OOMKilled {
		t.Errorf("exit = %+v", exit)
	}
	nothingLeft()
}

func TestOrphansThatHaveEndedDoNotCountAsProcesses(t *testing.T) {
	x, _ := hostile(t, `echo up; for i in $(seq 60); do (true &); sleep 0.001; done`, launcher.Quota{Processes: 40})
	if exit := x.wait(); exit.Fault != nil || exit.Code != 0 {
		t.Errorf("exit = %+v", exit)
	}
}

// Lower limits would kill a neighbor, or keep the shim and the agent from finding the command's processes.
func TestACommandSetsOnlyItsOwnResourceLimits(t *testing.T) {
	neighbor := exec.Command("sleep", "60")
	if err := neighbor.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = neighbor.Process.Kill(); _ = neighbor.Wait() }()
	s, l := spec(t, fmt.Sprintf(`try() { "$@" >/dev/null 2>&1 && echo allowed || echo refused; }
try prlimit --pid %[1]d --cpu=1:1; try prlimit --pid $PPID --locks=1:1
try prlimit --pid %[1]d; try prlimit --pid $$ --nofile=99:99; try prlimit --nofile=50:50 true`, neighbor.Process.Pid)), local(t)
	s.Limits = &sandbox.Limits{}
	h, err := l.Start(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	x := launched{t, l, h, s.Dir, s.Output}
	x.wait()
	if got, want := strings.Join(x.waitOutput(5), " "), "refused refused allowed allowed allowed"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The kernel counts all threads of the user, also those of a browser that is opened later.
func TestALowProcessLimitLeavesRoomForTheUsersOtherPrograms(t *testing.T) {
	x, _ := hostile(t, `prlimit --nproc --noheadings --raw --output SOFT`, launcher.Quota{Processes: 40})
	x.wait()
	var own unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NPROC, &own); err != nil {
		t.Fatal(err)
	}
	line := x.waitOutput(1)[0]
	if got, err := strconv.ParseUint(line, 10, 64); err == nil && got < min(own.Cur, 4096) || err != nil && line != "unlimited" {
		t.Errorf("the command cannot fork once its user has %s threads", line)
	}
}
