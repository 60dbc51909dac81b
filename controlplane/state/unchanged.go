package state

// Kind is a kind of thing that a command can change conditionally.
type Kind string

// Kinds of things.
const (
	KindDataset Kind = "dataset"
	KindJob     Kind = "job"
	KindModel   Kind = "model"
	KindNode    Kind = "node"
	// The cluster has one of each, without an id.
	KindSettings Kind = "settings"
	KindStores   Kind = "object store or event log"
	KindSchedule Kind = "backup schedule"
)

// version names a thing as it was after the log entry Index.
type version struct {
	Kind  Kind   `json:"kind"`
	ID    string `json:"id,omitempty"`
	Index uint64 `json:"index"`
}

// conditional is a command that applies only to the version that its sender has seen. In the log it
// is the command itself, with the version beside it.
type conditional struct {
	Command
	version version
}

// IfUnchanged returns a command that fails with ErrChanged if a thing has changed since index, which
// is its own field Index.
func IfUnchanged(c Command, kind Kind, id string, index uint64) Command {
	return conditional{c, version{kind, id, index}}
}

func (c conditional) apply(m *mutation) (Result, error) {
	if v := c.version; m.indexOf(v.Kind, v.ID) != v.Index {
		return Result{}, &Error{Sentinel: ErrChanged, Message: "somebody has changed the " + string(v.Kind) + " in the meantime"}
	}
	return c.Command.apply(m)
}

// indexOf returns the index of a thing's last change, or 0 if it does not exist.
func (m *mutation) indexOf(kind Kind, id string) uint64 {
	switch kind {
	case KindDataset:
		if r := tableDatasets.get(m, id); r != nil {
			return r.Index
		}
	case KindJob:
		if r := tableJobs.get(m, id); r != nil {
			return r.Index
		}
	case KindModel:
		if r := tableModels.get(m, id); r != nil {
			return r.Index
		}
	case KindNode:
		if r := tableNodes.get(m, id); r != nil {
			return r.Index
		}
	case KindSettings:
		return m.cluster().SettingsIndex
	case KindStores:
		return m.cluster().StoresIndex
	case KindSchedule:
		return m.view().Backups().ScheduleIndex
	}
	return 0
}
