package reader

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime/debug"
	"runtime/metrics"
	"syscall"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
)

// Exit codes of a reader. Go's runtime uses 2.
const (
	exitSetup = 70 + iota
	exitOrphan
	exitMemory
	exitCPU
	exitDisk
)

// Main is the whole program of a reader, and returns its exit code. It reads a request from the standard
// input, limits itself before it touches a file, and writes the result to the standard output.
func Main(preview Previewer) int {
	signal.Ignore(os.Interrupt, syscall.SIGTERM) // they reach all processes of a terminal or service, but the server decides
	var r request
	err := json.NewDecoder(os.Stdin).Decode(&r)
	if err == nil {
		err = r.Limits.apply()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "reader:", err)
		return exitSetup
	}
	debug.SetMemoryLimit(r.Limits.Memory / 4 * 3) // garbage must not count as use
	debug.SetMaxStack(int(r.Limits.Memory))
	go watchMemory(r.Limits.Memory)
	go func() {
		// The input ends when the server does, however it ends and on every platform.
		_, _ = io.Copy(io.Discard, os.Stdin)
		_ = os.RemoveAll(r.Dir)
		os.Exit(exitOrphan)
	}()
	out, err := r.do(context.Background(), preview)
	if errors.Is(err, syscall.EFBIG) {
		return exitDisk
	} else if err != nil {
		out = result{Err: contract.AsError(err)}
	}
	answer := json.NewEncoder(os.Stdout)
	answer.SetEscapeHTML(false)
	if err := answer.Encode(out); err != nil {
		fmt.Fprintln(os.Stderr, "reader:", err)
		return exitSetup
	}
	return 0
}

// watchMemory ends the process once it has more than limit bytes. It is the only limit on macOS. Elsewhere
// the kernel has a somewhat higher one, for what grows faster than this loop can notice.
func watchMemory(limit int64) {
	use := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	for range time.Tick(10 * time.Millisecond) {
		metrics.Read(use)
		if int64(use[0].Value.Uint64()-use[1].Value.Uint64()) > limit {
			os.Exit(exitMemory)
		}
	}
}

// kernelSlack is how many bytes the kernel's limit is higher: for the stacks of threads, and because Go
// takes addresses in steps of 64 MiB and never returns them.
const kernelSlack = 384 * mib
