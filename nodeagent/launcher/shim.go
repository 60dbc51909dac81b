//go:build linux || darwin

package launcher

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/internal/failpoint"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// Files in Spec.Dir. The claim is created with link(2), so that only one of them succeeds: the
// shim, or an agent that gives up on the start.
const (
	specFile  = "launch.json" // written by the agent: the Spec
	claimFile = "shim.json"   // written by the shim: its process; or a tombstone
	exitFile  = "exit.json"   // written by the shim before it exits
	logFile   = "shim.log"
	graceFile = "grace" // written by Stop: time until SIGKILL
)

const handleVersion = 1

// defaultGrace applies if something other than Stop sends SIGTERM to the shim.
const defaultGrace = 20 * time.Second

// claim identifies the process that supervises the command.
type claim struct {
	Version   int    `json:"version"`
	Tombstone bool   `json:"tombstone,omitempty"`
	PID       int    `json:"pid"`
	Start     string `json:"start"` // the kernel's start time of PID
	BootID    string `json:"boot_id"`
	// Child is the PID and process group of the command. It is 0 until the command has started
	// and the file is written again.
	Child      int       `json:"child,omitempty"`
	ChildStart string    `json:"child_start,omitempty"`
	At         time.Time `json:"at"`
}

// ShimMain is the hidden subcommand "shim DIR". It starts the command described by launch.json
// in the folder, outlives the agent, and records how the command ended. It returns the shim's
// exit code.
func ShimMain(args []string) int {
	if len(args) == 1 && args[0] == enterFlag {
		return enterMain()
	}
	if len(args) == 3 && args[0] == probeFlag {
		return probeMain(args[1], args[2])
	}
	if len(args) == 1 && args[0] == tryFlag {
		if err := tryMain(os.Stdin); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		return 0
	}
	if len(args) != 1 {
		fmt.Fprintln(os.Stderr, "shim: want one argument: the launch folder (only the node agent runs this command)")
		return 2
	}
	if err := runShim(args[0]); err != nil {
		fmt.Fprintf(os.Stderr, "shim: %v\n", err)
		return 1
	}
	return 0
}

func runShim(dir string) error {
	// The kernel sends the parent-death signal when the thread that forked exits, so this
	// goroutine keeps its thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	// Handle signals before starting anything, so that none has its default effect.
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	defer signal.Stop(signals)

	spec, err := readSpec(dir)
	if err != nil {
		return err
	}
	self := os.Getpid()
	start, err := startTime(self)
	if err != nil {
		return fmt.Errorf("get the shim's start time: %w", err)
	}
	me := claim{Version: handleVersion, PID: self, Start: start, BootID: bootID(), At: time.Now().UTC()}
	if err := takeClaim(dir, me); err != nil {
		return err // an agent gave up on this start, or another shim runs
	}
	protectShim()
	adoptOrphans()
	_ = failpoint.At(failpoint.AfterStartClaimed)

	exit := Exit{StartedAt: time.Now().UTC()}
	cmd, err := startCommand(spec)
	if err != nil {
		exit.StartError = err.Error()
		exit.EndedAt = time.Now().UTC()
		return atomicfile.WriteRecord(filepath.Join(dir, exitFile), exit)
	}
	_ = failpoint.At(failpoint.AfterCommandStart)
	me.Child = cmd.Process.Pid
	me.ChildStart, _ = startTime(me.Child)
	if err := atomicfile.WriteRecord(filepath.Join(dir, claimFile), me); err != nil {
		killCommand(me.Child)
		return err
	}
	oomBefore := oomKills()
	done := make(chan struct{})
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		exit.Stopped, exit.Fault = watch(dir, spec.Quota, me.Child, signals, done)
	}()
	awaitExit(me.Child)
	close(done)
	<-watched
	// The command is still a zombie, so its process group ID cannot be reused yet. Kill what it
	// left behind, then reap it.
	if exit.Fault == nil && spec.Quota.exceeded() { // it may have ended because a fork failed
		exit.Fault = spec.Quota.TooManyProcesses()
	}
	killCommand(me.Child)
	describe(&exit, cmd)
	reapRest()
	exit.OOMKilled = exit.Signal == "SIGKILL" && !exit.Stopped && exit.Fault == nil && oomKills() > oomBefore
	exit.EndedAt = time.Now().UTC()
	_ = failpoint.At(failpoint.AfterCommandEnd)
	return atomicfile.WriteRecord(filepath.Join(dir, exitFile), exit)
}

func startCommand(spec Spec) (*exec.Cmd, error) {
	if len(spec.Argv) == 0 {
		return nil, fmt.Errorf("no command given: %w", exec.ErrNotFound)
	}
	in, err := os.Open(spec.Stdin)
	if err != nil {
		return nil, fmt.Errorf("standard input: %w", err)
	}
	defer in.Close()
	// Both streams share one O_APPEND description, which keeps their lines intact.
	out, err := os.OpenFile(spec.Output, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o640)
	if err != nil {
		return nil, fmt.Errorf("output: %w", err)
	}
	defer out.Close()
	paths, err := lookPath(spec)
	if err != nil {
		return nil, err
	}
	if runtime.GOOS == "linux" || spec.Limits != nil {
		return startLimited(spec, paths, in, out)
	}
	spec.Quota.enter() // the command inherits it
	cmd := &exec.Cmd{Path: paths[0], Args: spec.Argv, Env: spec.Env, Dir: spec.WorkDir,
		Stdin: in, Stdout: out, Stderr: out, SysProcAttr: childAttributes()}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", spec.Argv[0], err)
	}
	lowerPriority(cmd.Process.Pid, spec)
	return cmd, nil
}

// countEvery is how often the command's processes are counted.
const countEvery = time.Second

// watch passes SIGTERM on to the command's process group. It kills the command after the grace, or if
// it has too many processes. It returns when done is closed.
func watch(dir string, quota Quota, pid int, signals <-chan os.Signal, done <-chan struct{}) (stopped bool, fault *contract.Error) {
	var deadline <-chan time.Time
	count := time.NewTicker(countEvery)
	defer count.Stop()
	for {
		select {
		case s := <-signals:
			if s == syscall.SIGHUP { // the terminal was closed: keep running
				continue
			}
			stopped = true
			grace := readGrace(dir)
			if grace > 0 {
				_ = unix.Kill(-pid, unix.SIGTERM)
			}
			deadline = time.After(grace)
		case <-deadline:
			killCommand(pid)
		case <-count.C:
			if quota.exceeded() {
				fault = quota.TooManyProcesses()
				killCommand(pid)
			}
		case <-done:
			return stopped, fault
		}
	}
}

func readGrace(dir string) time.Duration {
	data, _ := stagefile.ReadFile(filepath.Join(dir, graceFile)) // nothing is not a duration either
	d, err := time.ParseDuration(string(data))
	if err != nil {
		return defaultGrace
	}
	return d
}

func describe(exit *Exit, cmd *exec.Cmd) {
	_ = cmd.Wait() // ProcessState says how it ended
	state := cmd.ProcessState
	if state == nil {
		exit.Gone = true
		return
	}
	exit.Code = state.ExitCode()
	if ws, ok := state.Sys().(syscall.WaitStatus); ok && ws.Signaled() {
		exit.Signal = unix.SignalName(ws.Signal())
	}
	if usage, ok := state.SysUsage().(*syscall.Rusage); ok {
		exit.MaxRSS = int64(usage.Maxrss)
		if runtime.GOOS == "linux" {
			exit.MaxRSS *= 1024 // kilobytes there, bytes on macOS
		}
	}
}
