package state

import "github.com/hashicorp/go-memdb"

// View reads the state. It returns copies of rows, whose slices and maps are shared with the state
// and must not be changed. Lists have a fixed order. Methods that return one item return
// ErrNotFound if it does not exist.
type View struct {
	txn func() *memdb.Txn
	// only has the workspaces that the view is limited to. It is nil if the view has all.
	only  map[string]bool
	scope string // see Scope
}

// Index returns the Raft index of the newest entry in the state, or 0 if there is none.
func (v View) Index() uint64 {
	if m := tableMeta.get(v, metaIndex); m != nil {
		return m.Value
	}
	return 0
}

// MinVersion returns the protocol version that all servers support, at least 1.
func (v View) MinVersion() int {
	if m := tableMeta.get(v, metaMinVersion); m != nil {
		return int(m.Value)
	}
	return 1
}

// Restores returns how often the whole state has been replaced. Callers that cache what
// they read must drop their cache when it changes: the indexes in a restored backup
// belong to another history.
func (v View) Restores() uint64 {
	if m := tableRestores.get(v, metaRestores); m != nil {
		return m.Value
	}
	return 0
}

// frozen returns a view whose methods all see the same state.
func (v View) frozen() View {
	txn := v.txn()
	v.txn = func() *memdb.Txn { return txn }
	return v
}

func (v View) begin() rows { return rows{v.txn(), v.only} }
