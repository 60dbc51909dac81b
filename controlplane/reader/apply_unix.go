//go:build unix

package reader

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// apply makes the kernel enforce the limits for this process. It needs no privileges.
func (l Limits) apply() error {
	// Go ignores the signal of the soft limit unless somebody asks for it, and macOS has no hard limit.
	spent := make(chan os.Signal, 1)
	signal.Notify(spent, unix.SIGXCPU)
	go func() {
		<-spent
		os.Exit(exitCPU)
	}()
	seconds := uint64((l.CPU + time.Second - 1) / time.Second)
	disk := uint64(l.Disk)
	err := errors.Join(lower(unix.RLIMIT_CPU, seconds, seconds+1), lower(unix.RLIMIT_FSIZE, disk, disk), lower(unix.RLIMIT_CORE, 0, 0))
	if err != nil || runtime.GOOS != "linux" {
		return err
	}
	// If the machine runs out of memory, the kernel should kill a reader, not the server. Some sandboxes forbid this.
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0)

	// RLIMIT_DATA would let one allocation of any size pass, because Go maps it over addresses that it has
	// reserved before. So limit the addresses, in addition to those that the runtime took at its start.
	statm, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return err
	}
	var pages uint64
	if _, err := fmt.Sscan(string(statm), &pages); err != nil {
		return fmt.Errorf("/proc/self/statm: %w", err)
	}
	addresses := pages*uint64(os.Getpagesize()) + uint64(l.Memory) + kernelSlack
	return lower(unix.RLIMIT_AS, addresses, addresses)
}

// lower sets a limit, or keeps it if it is lower already.
func lower(resource int, soft, hard uint64) error {
	var now unix.Rlimit
	err := unix.Getrlimit(resource, &now)
	if err == nil {
		err = unix.Setrlimit(resource, &unix.Rlimit{Cur: min(soft, now.Cur), Max: min(hard, now.Max)})
	}
	if err != nil {
		return fmt.Errorf("set resource limit %d: %w", resource, err)
	}
	return nil
}
