package launcher

import (
	"bytes"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// process is a line of the kernel's process table.
type process struct {
	pid, parent, session, threads int
	start                         uint64 // clock ticks since boot
	exited                        bool
}

func readProcess(pid int) (process, error) {
	f, err := statFields(pid)
	if err != nil {
		return process{}, err
	}
	p := process{pid: pid}
	p.parent, _ = strconv.Atoi(f[1])
	p.session, _ = strconv.Atoi(f[3])
	p.threads, _ = strconv.Atoi(f[17])
	p.start, _ = strconv.ParseUint(f[19], 10, 64)
	// A process whose first thread has ended looks like a zombie while its other threads run.
	p.exited = (f[0] == "Z" || f[0] == "X") && p.threads <= 1
	return p, nil
}

// family is everything that a command has started. While the shim lives, these are its descendants:
// it is a subreaper (prctl(2)), so no setsid and no double fork leads out of its tree.
type family struct {
	shim  int
	start uint64 // of the shim; no member is older
	// stray recognizes a member whose shim has died. It may be nil.
	stray func(process) bool
}

// members answers whether processes belong to a family, for one pass over the process table.
type members struct {
	family
	known map[int]bool
}

func (m members) has(pid int) (process, bool) {
	for {
		p, err := readProcess(pid)
		if err != nil || p.start < m.start || pid == m.shim || pid == os.Getpid() {
			return p, false
		}
		if m.isParent(p.parent) || m.stray != nil && !p.exited && m.stray(p) {
			return p, true
		}
		if now, err := readProcess(pid); err != nil || now.parent == p.parent {
			return p, false
		}
		// Its parent has ended meanwhile, so the new one decides.
	}
}

// isParent reports whether the children of a process are members.
func (m members) isParent(pid int) bool {
	is, ok := m.known[pid]
	if ok {
		return is
	}
	m.known[pid] = false // reused PIDs could form a cycle
	if pid == m.shim {
		p, err := readProcess(pid)
		is = err == nil && p.start == m.start
	} else {
		_, is = m.has(pid)
	}
	m.known[pid] = is
	return is
}

// each calls visit for the members among pids.
func (f family) each(pids []int, visit func(process)) {
	m := members{f, map[int]bool{}}
	for _, pid := range pids {
		if p, ok := m.has(pid); ok {
			m.known[pid] = true
			visit(p)
		}
	}
}

// threads returns how many threads the members have together.
func (f family) threads() (n int) {
	f.each(allPIDs(), func(p process) { n += max(1, p.threads) })
	return n
}

// signal sends a signal to all members, and reports whether it is certain that there were none.
//
// A process that forks and exits all the time is never where a list of processes says. So after the
// list, signal follows the PIDs that the kernel has given out since, until it has caught up. It looks
// at the newest first, because on a busy machine the older ones are gone before it gets to them.
func (f family) signal(s unix.Signal) (none bool) {
	none = true
	last := lastPID()
	pids := allPIDs()
	for range 1000 {
		f.each(pids, func(p process) {
			if !p.exited && unix.Kill(p.pid, s) == nil {
				none = false
			}
		})
		now := lastPID()
		if now <= last {
			return none && now == last // otherwise the numbers have wrapped around
		}
		pids = pids[:0]
		for pid := now; pid > last; pid-- {
			pids = append(pids, pid)
		}
		last = now
	}
	return false
}

// killPatience is how long to wait for killed processes, which may hang in a driver.
const killPatience = 10 * time.Second

// kill kills all members and waits until they have ended.
func (f family) kill() {
	// Stop them first. Otherwise each one that dies makes room for a fork of another.
	for begin := time.Now(); !f.signal(unix.SIGSTOP); time.Sleep(5 * time.Millisecond) {
		if f.signal(unix.SIGKILL) || time.Since(begin) > killPatience {
			return
		}
	}
}

func allPIDs() []int {
	entries, _ := os.ReadDir("/proc") // what could be read is better than nothing
	var pids []int
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// lastPID returns the PID that the kernel gave out last, or 0 if unknown.
func lastPID() int {
	data, err := os.ReadFile("/proc/sys/kernel/ns_last_pid")
	if err != nil {
		_, last := loadavg()
		return last
	}
	last, _ := strconv.Atoi(string(bytes.TrimSpace(data)))
	return last
}

// loadavg returns the number of threads on the machine and the last PID, or zeros (proc_loadavg(5)).
func loadavg() (threads, last int) {
	data, _ := os.ReadFile("/proc/loadavg")
	if f := strings.Fields(strings.Replace(string(data), "/", " ", 1)); len(f) == 6 {
		threads, _ = strconv.Atoi(f[4])
		last, _ = strconv.Atoi(f[5])
	}
	return threads, last
}
