package sandbox

import (
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// UserOf returns the effective user id of a process, or -1 if there is no such process. The owner
// of /proc/PID does not tell: a process can make that root.
func UserOf(pid int) int {
	data, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/status")
	if err != nil {
		return -1
	}
	for line := range strings.Lines(string(data)) {
		// Uid: real, effective, saved, file system
		if ids, ok := strings.CutPrefix(line, "Uid:"); ok {
			if f := strings.Fields(ids); len(f) == 4 {
				if id, err := strconv.Atoi(f[1]); err == nil {
					return id
				}
			}
			return -1
		}
	}
	return -1
}

// BusyUsers returns those of Users that have running processes.
func BusyUsers() map[int]bool {
	busy := map[int]bool{}
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return busy
	}
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			if id := UserOf(pid); IsUser(id) {
				busy[id] = true
			}
		}
	}
	return busy
}

// needed are the capabilities with which a process can start others as another user, stop them, and
// manage their files (capabilities(7)).
const needed = 1<<unix.CAP_CHOWN | 1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_FOWNER |
	1<<unix.CAP_KILL | 1<<unix.CAP_SETGID | 1<<unix.CAP_SETUID

// MayChangeUser reports whether this process has the capabilities to start others as another user.
// Root in a container may lack them.
func MayChangeUser() bool {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var have [2]unix.CapUserData
	return unix.Capget(&header, &have[0]) == nil && have[0].Effective&needed == needed
}
