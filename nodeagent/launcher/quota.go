package launcher

import (
	"cmp"
	"fmt"
	"runtime"

	"github.com/tunemesh/tunemesh/api/contract"
)

// Quota keeps a command from using up the machine. Zero values mean the defaults.
type Quota struct {
	// Processes limits the processes and threads together; 256 per core and at least 4096 by default.
	Processes int `json:"processes,omitempty"`
	// FileBytes limits the size of each file that the command writes; 1 TiB by default.
	FileBytes int64 `json:"file_bytes,omitempty"`
}

// MaxProcesses returns the limit of processes and threads on this machine. The default leaves room for
// eight training processes with several data loaders each, even if all start a thread per core.
func (q Quota) MaxProcesses() int {
	return min(cmp.Or(q.Processes, max(4096, 256*runtime.NumCPU())), 1<<29)
}

// MaxFileBytes returns the limit of a file's size.
func (q Quota) MaxFileBytes() int64 { return cmp.Or(q.FileBytes, 1<<40) }

// TooManyProcesses returns the error of a command that has exceeded MaxProcesses.
func (q Quota) TooManyProcesses() *contract.Error {
	return &contract.Error{
		Class: contract.ClassUnsupported, Code: "TOO_MANY_PROCESSES",
		Message: fmt.Sprintf("the stage was killed because it had more than %d processes and threads", q.MaxProcesses()),
		Hint:    "start fewer workers or threads, or raise --stage-max-processes of the node's agent",
	}
}
