package sandbox

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// prlimitCalls are the numbers of prlimit64(2) in all calling conventions of amd64 and arm64. Any
// program can switch to the 32-bit ones.
var prlimitCalls = []struct{ arch, number uint32 }{
	{unix.AUDIT_ARCH_X86_64, 302}, {unix.AUDIT_ARCH_X86_64, 1<<30 | 302}, {unix.AUDIT_ARCH_I386, 340},
	{unix.AUDIT_ARCH_AARCH64, 261}, {unix.AUDIT_ARCH_ARM, 369},
}

// protectOthersLimits keeps this thread and all that it starts from setting the resource limits of other
// processes. The kernel allows that within a user id, and Landlock does not control it. But a limit on
// processor time kills as surely as a signal, and a shim that may open no file finds no process to end.
//
// It does nothing where seccomp(2) is missing or forbidden, since the other limits are still worth having.
func protectOthersLimits() {
	const number, arch, pid, newLimit = 0, 4, 16, 32 // offsets in struct seccomp_data, little-endian
	load := func(offset uint32) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offset}
	}
	skip := func(value uint32, ifEqual, otherwise uint8) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: value, Jt: ifEqual, Jf: otherwise}
	}
	allow := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW}
	refuse := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)}
	decide := []unix.SockFilter{
		load(pid), skip(0, 5, 0), skip(uint32(os.Getpid()), 4, 0), // the caller, or the command
		load(newLimit), skip(0, 0, 3), load(newLimit + 4), skip(0, 0, 1), // it only reads
		allow, refuse,
	}
	var filter []unix.SockFilter
	for _, call := range prlimitCalls {
		n := uint8(len(decide))
		filter = append(filter, load(arch), skip(call.arch, 0, n+2), load(number), skip(call.number, 0, n))
		filter = append(filter, decide...)
	}
	filter = append(filter, allow)
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	// Without the flag, kernels before 5.16 turn on defenses against Spectre that slow down training.
	_, _, _ = unix.RawSyscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_SPEC_ALLOW,
		uintptr(unsafe.Pointer(&program)))
}
