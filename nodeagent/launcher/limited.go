//go:build linux || darwin

package launcher

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"runtime"
	"syscall"

	"github.com/tunemesh/tunemesh/nodeagent/sandbox"
)

// On Linux, a command is started in two steps. The shim starts this program once more, as
// "shim --enter". That process takes the limits upon itself and then becomes the command.
const enterFlag = "--enter"

// Descriptors of the process that enters the limits.
const (
	entryFD  = 3 // the entry to read
	reportFD = 4 // where to write why the command did not start; closed when it has
)

// entry is what the process that enters the limits has to know.
type entry struct {
	Paths       []string        `json:"paths"` // the first one that may be executed
	Argv        []string        `json:"argv"`
	Limits      *sandbox.Limits `json:"limits,omitempty"`
	Quota       Quota           `json:"quota"`
	Parent      int             `json:"parent"`
	Niceness    int             `json:"niceness,omitempty"`
	OOMScoreAdj int             `json:"oom_score_adj,omitempty"`
}

// thisProgram is the running program, even if its file was replaced or lies in a folder that the
// user of the command cannot reach.
const thisProgram = "/proc/self/exe"

// startLimited starts the first of the programs that the limits of spec allow. It returns when the
// program runs.
func startLimited(spec Spec, paths []string, in, out *os.File) (*exec.Cmd, error) {
	e := entry{Paths: paths, Argv: spec.Argv, Limits: spec.Limits, Quota: spec.Quota, Parent: os.Getpid(),
		Niceness: spec.Niceness, OOMScoreAdj: spec.OOMScoreAdj}
	if self, err := os.Executable(); err == nil && self == paths[0] && spec.Limits != nil {
		e.Paths = []string{thisProgram}
	}
	orders, tell, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", spec.Argv[0], err)
	}
	defer orders.Close()
	defer tell.Close()
	answer, report, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", spec.Argv[0], err)
	}
	defer answer.Close()
	defer report.Close()
	cmd := &exec.Cmd{
		Path: thisProgram, Args: []string{os.Args[0], "shim", enterFlag}, Env: spec.Env, Dir: spec.WorkDir,
		Stdin: in, Stdout: out, Stderr: out, ExtraFiles: []*os.File{orders, report}, SysProcAttr: childAttributes(),
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", spec.Argv[0], err)
	}
	_ = orders.Close()
	_ = report.Close()
	err = json.NewEncoder(tell).Encode(e)
	_ = tell.Close()
	fault, readErr := io.ReadAll(answer)
	if err = errors.Join(err, readErr); err == nil && len(fault) > 0 {
		err = errors.New(string(fault))
	}
	if err != nil {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		return nil, fmt.Errorf("start %s: %w", spec.Argv[0], err)
	}
	return cmd, nil
}

// enterMain enters the limits and becomes the command. It returns only if that fails.
func enterMain() int {
	syscall.CloseOnExec(entryFD)
	syscall.CloseOnExec(reportFD)
	report := os.NewFile(reportFD, "report")
	if err := enter(os.NewFile(entryFD, "entry")); err != nil {
		fmt.Fprint(report, err)
	}
	return 1
}

// lowerLimit lowers a resource limit of this process for good. Limits that are lower already stay. It
// ignores errors, because some sandboxes refuse single limits.
func lowerLimit(resource int, most uint64) {
	var l syscall.Rlimit
	if syscall.Getrlimit(resource, &l) == nil {
		_ = syscall.Setrlimit(resource, &syscall.Rlimit{Cur: min(l.Cur, most), Max: min(l.Max, most)})
	}
}

func enter(from io.Reader) error {
	runtime.LockOSThread() // the limits belong to the thread that executes the command
	var e entry
	if err := json.NewDecoder(from).Decode(&e); err != nil {
		return fmt.Errorf("read the limits: %w", err)
	}
	lowerPriority(os.Getpid(), Spec{Niceness: e.Niceness, OOMScoreAdj: e.OOMScoreAdj})
	if e.Limits != nil {
		if err := e.Limits.Enter(e.Parent); err != nil {
			return err
		}
	} else if err := sandbox.DieWith(e.Parent); err != nil {
		return err
	}
	e.Quota.enter()
	var first error
	for _, path := range e.Paths {
		err := syscall.Exec(path, e.Argv, os.Environ())
		if path != e.Argv[0] {
			err = fmt.Errorf("%s: %w", path, err)
		}
		if !errors.Is(err, fs.ErrPermission) {
			return err
		}
		if first == nil {
			first = err
		}
	}
	return first
}
