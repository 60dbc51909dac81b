//go:build unix

package peft

import (
	"os"
	"syscall"
)

// ownGroup starts the engine in its own process group, away from signals to the stage's group.
// The stage decides when the engine stops.
func ownGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

func killGroup(p *os.Process) { _ = syscall.Kill(-p.Pid, syscall.SIGKILL) }
