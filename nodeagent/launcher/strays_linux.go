package launcher

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/tunemesh/tunemesh/nodeagent/sandbox"
)

// When a shim is killed, its descendants go to init. They can change their session, name and
// environment, and only root could put them into a cgroup. But every process inherits hard resource
// limits and cannot raise them. So commands are marked with finite values for two limits that are
// otherwise unlimited and have no effect: Linux ignores the first, and the second is 146,000 years.
var markLimits = []int{unix.RLIMIT_LOCKS, unix.RLIMIT_RTTIME}

const markValue = 1 << 62

// isMarked must be fast: it races with processes that fork and exit all the time.
func isMarked(pid int) (bool, error) {
	data, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/limits")
	for _, name := range []string{"Max file locks", "Max realtime timeout"} {
		_, rest, _ := bytes.Cut(data, []byte(name))
		line, _, _ := bytes.Cut(rest, []byte("\n"))
		if limits := bytes.Fields(line); len(limits) < 2 || string(limits[1]) == "unlimited" { // soft, hard
			return false, err
		}
	}
	return true, err
}

// hasNoShim reports whether a process has the mark, but neither a shim nor a marked process as its
// parent. Whichever command it came from, that one is over.
func hasNoShim(p process) bool {
	if marked, _ := isMarked(p.pid); !marked || p.parent == 0 {
		return false
	}
	marked, err := isMarked(p.parent)
	var cmdline []byte
	if err == nil && !marked {
		cmdline, err = os.ReadFile("/proc/" + strconv.Itoa(p.parent) + "/cmdline")
	}
	hidden := errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) // /proc may hide other users
	if args := bytes.Split(cmdline, []byte{0}); marked || len(args) > 1 && string(args[1]) == "shim" || err != nil && !hidden {
		return false
	}
	now, err := readProcess(p.pid) // a parent that has just ended looks like neither
	return err == nil && now.parent == p.parent
}

// sweep kills what is left of a command, without the help of its shim.
func sweep(in localHandle) {
	start, err := strconv.ParseUint(in.Start, 10, 64)
	if err != nil || in.BootID != bootID() {
		return
	}
	user := os.Geteuid()
	if spec, err := readSpec(in.Dir); err == nil && spec.Limits != nil && spec.Limits.User != 0 {
		user = spec.Limits.User
	}
	common, err := isMarked(os.Getpid()) // then other processes of this machine may have these limits too
	marks := err == nil && !common
	family{shim: in.PID, start: start, stray: func(p process) bool {
		if marks && hasNoShim(p) && sandbox.UserOf(p.pid) == user {
			return true
		}
		// Commands that an older version started have no mark. The ID of the shim's session may have
		// been reused, so it is not enough by itself.
		return p.session == in.PID && (sandbox.IsUser(user) && sandbox.UserOf(p.pid) == user || hasEnv(p.pid, EnvLaunch+"="+in.Dir))
	}}.kill()
}

func hasEnv(pid int, variable string) bool {
	env, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/environ")
	return bytes.Contains(env, []byte(variable+"\x00"))
}
