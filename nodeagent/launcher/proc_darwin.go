package launcher

import (
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

const stateZombie = 5 // SZOMB of sys/proc.h

// startTime returns when a process was started, from the kernel's process table. It returns an
// error for a zombie, because that has already exited.
func startTime(pid int) (string, error) {
	info, err := unix.SysctlKinfoProc("kern.proc.pid", pid)
	if err != nil {
		return "", err
	}
	if info.Proc.P_pid != int32(pid) || info.Proc.P_stat == stateZombie {
		return "", os.ErrProcessDone
	}
	t := info.Proc.P_starttime
	return fmt.Sprintf("%d.%06d", t.Sec, t.Usec), nil
}

// bootID returns an ID that changes with every boot of the machine.
func bootID() string {
	id, err := unix.Sysctl("kern.bootsessionuuid")
	if err != nil {
		return ""
	}
	return id
}

func oomKills() int64 { return 0 }

// childAttributes starts the command in its own process group. macOS has no parent-death
// signal. If the shim is killed, the agent notices it and calls sweep.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

func protectShim() {}

func lowerPriority(pid int, spec Spec) {
	if spec.Niceness > 0 {
		_ = unix.Setpriority(unix.PRIO_PGRP, pid, spec.Niceness)
	}
}

// awaitExit polls, because x/sys has no waitid for macOS and the process must not be reaped
// yet.
func awaitExit(pid int) {
	for {
		if _, err := startTime(pid); err != nil {
			return
		}
		unix.Select(0, nil, nil, nil, &unix.Timeval{Usec: 20_000})
	}
}

// macOS has no subreapers, so only the command's process group is found, and nothing is counted.

func adoptOrphans()          {}
func reapRest()              {}
func (Quota) exceeded() bool { return false }

// killCommand kills the command, which may have left its process group, and that group.
func killCommand(pid int) {
	_ = unix.Kill(-pid, unix.SIGKILL)
	_ = unix.Kill(pid, unix.SIGKILL)
}

// enter applies the quota to this process.
func (q Quota) enter() { lowerLimit(unix.RLIMIT_FSIZE, uint64(q.MaxFileBytes())) }

// sweep kills the command's process group if its leader is still the process that was started.
func sweep(in localHandle) {
	if in.BootID != bootID() {
		return
	}
	c, err := readClaim(in.Dir)
	if err != nil || c.Child == 0 {
		return
	}
	if start, err := startTime(c.Child); err == nil && start == c.ChildStart {
		_ = unix.Kill(-c.Child, unix.SIGKILL)
	}
}
