package sandbox

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Enter applies the limits to the calling thread. The goroutine must be locked to its thread and
// must then execute a program, because the program's other threads stay as they are. The process
// is killed when parent ends.
func (l Limits) Enter(parent int) error {
	// Open the files while everything can still be reached.
	ruleset := -1
	if l.Landlock {
		var err error
		if ruleset, err = l.ruleset(); err != nil {
			return err
		}
		defer unix.Close(ruleset)
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("sandbox: no new privileges: %w", err)
	}
	if l.User != 0 {
		err := syscall.Setgroups(l.Groups)
		if err == nil {
			err = syscall.Setresgid(l.User, l.User, l.User)
		}
		if err == nil {
			err = syscall.Setresuid(l.User, l.User, l.User)
		}
		if err != nil {
			return fmt.Errorf("sandbox: change to user %d: %w", l.User, err)
		}
	}
	if l.User == 0 {
		protectOthersLimits()
	}
	if l.User != 0 || l.Landlock {
		if err := dropCapabilities(); err != nil {
			return fmt.Errorf("sandbox: drop capabilities: %w", err)
		}
	}
	if l.Landlock {
		if _, _, errno := unix.RawSyscall(unix.SYS_LANDLOCK_RESTRICT_SELF, uintptr(ruleset), 0, 0); errno != 0 {
			return fmt.Errorf("sandbox: Landlock: %w", errno)
		}
	}
	return DieWith(parent) // last, because a change of the user resets it
}

// DieWith makes the kernel kill the process when parent ends, also after the calling thread has executed
// a program. It returns an error if parent has ended already.
func DieWith(parent int) error {
	if err := unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(unix.SIGKILL), 0, 0, 0); err != nil {
		return fmt.Errorf("sandbox: parent-death signal: %w", err)
	}
	if os.Getppid() != parent {
		return errors.New("sandbox: the parent process has ended")
	}
	return nil
}

// dropCapabilities takes all capabilities from this thread, which may run as root or have them
// from systemd. Without new privileges, no program gets them back.
func dropCapabilities() error {
	// Old kernels have no ambient capabilities.
	if err := unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0); err != nil && !errors.Is(err, unix.EINVAL) {
		return err
	}
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var none [2]unix.CapUserData
	return unix.Capset(&header, &none[0])
}

// What a process may do with the files of Limits.
const (
	canRead = unix.LANDLOCK_ACCESS_FS_EXECUTE | unix.LANDLOCK_ACCESS_FS_READ_FILE | unix.LANDLOCK_ACCESS_FS_READ_DIR
	canOpen = unix.LANDLOCK_ACCESS_FS_READ_FILE | unix.LANDLOCK_ACCESS_FS_WRITE_FILE |
		unix.LANDLOCK_ACCESS_FS_READ_DIR | unix.LANDLOCK_ACCESS_FS_IOCTL_DEV
	canShare = unix.LANDLOCK_ACCESS_FS_READ_FILE | unix.LANDLOCK_ACCESS_FS_WRITE_FILE | unix.LANDLOCK_ACCESS_FS_MAKE_REG |
		unix.LANDLOCK_ACCESS_FS_REMOVE_FILE | unix.LANDLOCK_ACCESS_FS_TRUNCATE
	canWrite = canRead | canShare | unix.LANDLOCK_ACCESS_FS_REMOVE_DIR | unix.LANDLOCK_ACCESS_FS_MAKE_DIR |
		unix.LANDLOCK_ACCESS_FS_MAKE_SYM | unix.LANDLOCK_ACCESS_FS_MAKE_SOCK | unix.LANDLOCK_ACCESS_FS_MAKE_FIFO | unix.LANDLOCK_ACCESS_FS_REFER
	// onFile are the rights that a rule for a single file may contain.
	onFile = unix.LANDLOCK_ACCESS_FS_EXECUTE | unix.LANDLOCK_ACCESS_FS_READ_FILE | unix.LANDLOCK_ACCESS_FS_WRITE_FILE |
		unix.LANDLOCK_ACCESS_FS_TRUNCATE | unix.LANDLOCK_ACCESS_FS_IOCTL_DEV
)

// sharedMemory is where programs keep memory that several processes share (shm_overview(7)). All
// processes use it, so a process must know the name of what it opens there.
const sharedMemory = "/dev/shm"

// handled returns the kinds of access that a version of Landlock controls.
func handled(version int) unix.LandlockRulesetAttr {
	all := unix.LandlockRulesetAttr{Handled_access_fs: unix.LANDLOCK_ACCESS_FS_MAKE_SYM<<1 - 1}
	if version >= 2 {
		all.Handled_access_fs |= unix.LANDLOCK_ACCESS_FS_REFER
	}
	if version >= 3 {
		all.Handled_access_fs |= unix.LANDLOCK_ACCESS_FS_TRUNCATE
	}
	if version >= 5 {
		all.Handled_access_fs |= unix.LANDLOCK_ACCESS_FS_IOCTL_DEV
	}
	if version >= SignalVersion {
		all.Scoped = unix.LANDLOCK_SCOPE_SIGNAL | unix.LANDLOCK_SCOPE_ABSTRACT_UNIX_SOCKET
	}
	return all
}

// SignalVersion is the first version of Landlock that controls signals.
const SignalVersion = 6

// LandlockVersion returns the kernel's version of Landlock, or 0 if it has none.
func LandlockVersion() int {
	version, _, errno := unix.RawSyscall(unix.SYS_LANDLOCK_CREATE_RULESET, 0, 0, unix.LANDLOCK_CREATE_RULESET_VERSION)
	if errno != 0 {
		return 0
	}
	return int(version)
}

// ruleset returns the descriptor of a Landlock ruleset.
func (l Limits) ruleset() (int, error) {
	all := handled(LandlockVersion())
	fd, _, errno := unix.RawSyscall(unix.SYS_LANDLOCK_CREATE_RULESET, uintptr(unsafe.Pointer(&all)), unsafe.Sizeof(all), 0)
	if errno != 0 {
		return -1, fmt.Errorf("sandbox: Landlock: %w", errno)
	}
	allow := func(paths []string, rights uint64) error {
		for _, path := range paths {
			if err := addRule(int(fd), path, rights&all.Handled_access_fs); err != nil {
				return fmt.Errorf("sandbox: allow %s: %w", path, err)
			}
		}
		return nil
	}
	err := errors.Join(allow(l.Read, canRead), allow(l.Write, canWrite), allow(l.Open, canOpen), allow([]string{sharedMemory}, canShare))
	if err != nil {
		unix.Close(int(fd))
		return -1, err
	}
	return int(fd), nil
}

// addRule allows access to a file, or to a folder with all that it contains. It ignores what does
// not exist.
func addRule(ruleset int, path string, rights uint64) error {
	fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) || errors.Is(err, fs.ErrPermission) {
		return nil // what the agent cannot reach, the process cannot either
	}
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	var info unix.Stat_t
	if err := unix.Fstat(fd, &info); err != nil {
		return err
	}
	if info.Mode&unix.S_IFMT != unix.S_IFDIR {
		rights &= onFile
	}
	if rights == 0 {
		return nil
	}
	rule := unix.LandlockPathBeneathAttr{Allowed_access: rights, Parent_fd: int32(fd)}
	_, _, errno := unix.RawSyscall6(unix.SYS_LANDLOCK_ADD_RULE, uintptr(ruleset),
		unix.LANDLOCK_RULE_PATH_BENEATH, uintptr(unsafe.Pointer(&rule)), 0, 0, 0)
	if errno != 0 {
		return errno
	}
	return nil
}
