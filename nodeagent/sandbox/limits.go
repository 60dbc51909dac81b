package sandbox

// Limits say what a process may touch. The zero value takes away only new privileges and the right to set
// the resource limits of other processes.
type Limits struct {
	// User is the user id and group id of the process; 0 means those of its parent.
	User int `json:"user,omitempty"`
	// Groups are further groups, such as those of GPU devices. They only count if User is set.
	Groups []int `json:"groups,omitempty"`

	// Landlock limits the process to the files and folders below, and signals to its own children.
	Landlock bool `json:"landlock,omitempty"`
	// Read are files and folders to read and to execute.
	Read []string `json:"read,omitempty"`
	// Write are folders to read and to change.
	Write []string `json:"write,omitempty"`
	// Open are existing files and devices to open for reading and writing.
	Open []string `json:"open,omitempty"`
}

// Users are the ids for processes with a user of their own. Linux distributions assign none of
// them: they lie between the ranges of systemd (systemd.io/UIDS-GIDS).
const (
	FirstUser = 60706
	UserCount = 478
)

// IsUser reports whether a user id is one of Users.
func IsUser(id int) bool { return id >= FirstUser && id < FirstUser+UserCount }
