package launcher

import (
	"bytes"
	"errors"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// startTime returns field 22 of /proc/PID/stat: the start time in clock ticks since boot
// (proc_pid_stat(5)). It returns an error for a zombie, because that has already exited.
func startTime(pid int) (string, error) {
	fields, err := statFields(pid)
	if err != nil {
		return "", err
	}
	if fields[0] == "Z" || fields[0] == "X" {
		return "", os.ErrProcessDone
	}
	return fields[19], nil
}

// statFields returns the fields of /proc/PID/stat, starting with the third (state). The second
// field is the name. It may contain spaces and parentheses, so parseStat cuts after the last
// parenthesis.
func statFields(pid int) ([]string, error) {
	data, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return nil, err
	}
	return parseStat(data)
}

func parseStat(data []byte) ([]string, error) {
	end := bytes.LastIndexByte(data, ')')
	if end < 0 {
		return nil, errors.New("launcher: /proc/PID/stat has no name")
	}
	fields := strings.Fields(string(data[end+1:]))
	if len(fields) < 20 {
		return nil, errors.New("launcher: /proc/PID/stat is short")
	}
	return fields, nil
}

// bootID returns an ID that changes with every boot of the machine.
func bootID() string {
	data, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(data))
}

// oomKills returns how many processes the kernel's OOM killer has killed since boot (oom_kill
// in /proc/vmstat), or 0 if unknown.
func oomKills() int64 {
	data, _ := os.ReadFile("/proc/vmstat")
	for line := range strings.Lines(string(data)) {
		if v, ok := strings.CutPrefix(line, "oom_kill "); ok {
			n, _ := strconv.ParseInt(strings.TrimSpace(v), 10, 64)
			return n
		}
	}
	return 0
}

// childAttributes starts the command in its own process group and makes the kernel kill it when
// the shim dies.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// protectShim makes the OOM killer prefer other processes. The shim is small, and without it
// nobody records how the command ended. Only root can lower the value.
func protectShim() {
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("-500"), 0)
}

// lowerPriority gives the agent priority over the command. Errors are ignored.
func lowerPriority(pid int, spec Spec) {
	if spec.Niceness > 0 {
		_ = unix.Setpriority(unix.PRIO_PGRP, pid, spec.Niceness)
	}
	// The command inherited the shim's value, so always set it.
	_ = os.WriteFile("/proc/"+strconv.Itoa(pid)+"/oom_score_adj", []byte(strconv.Itoa(spec.OOMScoreAdj)), 0)
}

// adoptOrphans makes this process the parent of all its descendants that lose theirs.
func adoptOrphans() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }

// awaitExit waits until the process has exited, but does not reap it. It reaps all other children.
func awaitExit(pid int) {
	for {
		var info unix.Siginfo
		err := unix.Waitid(unix.P_ALL, 0, &info, unix.WEXITED|unix.WNOWAIT, nil)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		// x/sys does not name si_pid, which is aligned like a pointer.
		child := int((*struct {
			_   [3]int32
			_   [0]uintptr
			pid int32
		})(unsafe.Pointer(&info)).pid)
		if err != nil || child == pid {
			return
		}
		_, _ = unix.Wait4(child, nil, unix.WNOHANG, nil)
	}
}

// descendants returns the family of this process, which is a shim.
func descendants() family {
	self, _ := readProcess(os.Getpid())
	return family{shim: self.pid, start: self.start}
}

// killCommand kills the command and all that it has started. The command must not be reaped yet.
func killCommand(pid int) {
	_ = unix.Kill(-pid, unix.SIGKILL)
	descendants().kill()
}

// reapRest returns when the shim has no children, which proves that nothing of the command is left.
func reapRest() {
	for begin := time.Now(); time.Since(begin) < killPatience; {
		pid, err := unix.Wait4(-1, nil, unix.WNOHANG, nil)
		if errors.Is(err, unix.ECHILD) {
			return
		}
		if pid == 0 {
			descendants().kill()
			time.Sleep(5 * time.Millisecond)
		}
	}
}

// exceeded reports whether the command has more processes and threads than it may.
func (q Quota) exceeded() bool {
	if all, _ := loadavg(); all > 0 && all <= q.MaxProcesses() {
		return false // saves reading the process table
	}
	return descendants().threads() > q.MaxProcesses()
}

// enter applies the quota and the mark of commands to this process.
func (q Quota) enter() {
	lowerLimit(unix.RLIMIT_FSIZE, uint64(q.MaxFileBytes()))
	// The shim counts only now and then, so the kernel must hold a fork bomb until it does. The kernel
	// counts all threads of the user, who may start other programs later. So the room for these does not
	// shrink with the quota.
	if all, _ := loadavg(); all > 0 {
		lowerLimit(unix.RLIMIT_NPROC, uint64(all+q.MaxProcesses()+max(q.MaxProcesses(), Quota{}.MaxProcesses())))
	}
	for _, resource := range markLimits {
		lowerLimit(resource, markValue)
	}
}
