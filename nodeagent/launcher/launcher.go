package launcher

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/nodeagent/sandbox"
)

// Launcher starts stages and finds them again after a restart of the agent.
type Launcher interface {
	// Name returns the launcher's name in the node's capability.
	Name() string
	// Start starts a command. When it returns, a later Recover with the handle, or Find with
	// the same folder, is certain to find the command.
	Start(ctx context.Context, spec Spec) (Handle, error)
	// Find looks for a command whose Start was interrupted. After ErrNotStarted the command is
	// not running and never will.
	Find(dir string) (Handle, error)
	// Recover returns whether a command is still running.
	Recover(h Handle) (Status, error)
	// Wait waits until the command or ctx has ended.
	Wait(ctx context.Context, h Handle) (Exit, error)
	// Stop asks the command to exit and kills it after grace. It does not wait.
	Stop(h Handle, grace time.Duration) error
	// Kill kills the command and everything it started. It does not wait.
	Kill(h Handle) error
}

// Errors of a launcher.
var (
	// ErrNotStarted is returned by Find if no command was started in the folder.
	ErrNotStarted = errors.New("launcher: nothing was started here")
	// ErrUnsupported is returned on platforms that cannot run stages.
	ErrUnsupported = errors.New("launcher: stages only run on Linux and macOS")
)

// EnvLaunch is set to Spec.Dir for every command. It identifies processes that a command leaves
// behind.
const EnvLaunch = "TUNEMESH_LAUNCH"

// Spec describes a command to start.
type Spec struct {
	// Dir is the launcher's folder for this start. It must exist and be empty, and must stay
	// until the exit has been read.
	Dir string `json:"dir"`
	// Argv is the program and its arguments.
	Argv []string `json:"argv"`
	Env  []string `json:"env"`
	// WorkDir is the working directory.
	WorkDir string `json:"work_dir"`
	// Stdin is a file for standard input. Standard output and standard error are appended to
	// the file Output.
	Stdin  string `json:"stdin"`
	Output string `json:"output"`
	// Niceness and OOMScoreAdj apply to the command, not to its shim.
	Niceness    int `json:"niceness,omitempty"`
	OOMScoreAdj int `json:"oom_score_adj,omitempty"`
	// Limits keep the command away from other files and processes; nil if it may do what the
	// agent may.
	Limits *sandbox.Limits `json:"limits,omitempty"`
	// Quota applies with and without Limits.
	Quota Quota `json:"quota,omitzero"`
	// Elsewhere is for launchers that run the command on another machine.
	Elsewhere Elsewhere `json:"elsewhere,omitzero"`
}

// Handle identifies a started command. Its content is private to the launcher.
type Handle struct {
	Launcher string          `json:"launcher"`
	Version  int             `json:"version"`
	Data     json.RawMessage `json:"data"`
}

// Status says whether a command is still running.
type Status string

// Statuses.
const (
	StatusRunning Status = "running"
	StatusExited  Status = "exited" // there is an exit record
	StatusGone    Status = "gone"   // there is neither a process nor an exit record
)

// Exit says how a command ended.
type Exit struct {
	// Gone is true if it is unknown how the command ended, because its shim vanished too.
	Gone bool `json:"gone,omitempty"`
	// SameBoot is true for a Gone command if the machine has not rebooted since the start, so
	// that the files it wrote are complete.
	SameBoot bool `json:"same_boot,omitempty"`
	// StartError is set if the command could not be started.
	StartError string `json:"start_error,omitempty"`
	// Fault says why a cluster did not run the command, or why it or the shim ended it.
	Fault     *contract.Error `json:"fault,omitempty"`
	Code      int             `json:"code"`
	Signal    string          `json:"signal,omitempty"`
	OOMKilled bool            `json:"oom_killed,omitempty"`
	Stopped   bool            `json:"stopped,omitempty"` // it was asked to stop
	MaxRSS    int64           `json:"max_rss,omitempty"` // bytes
	StartedAt time.Time       `json:"started_at"`
	EndedAt   time.Time       `json:"ended_at"`
}
