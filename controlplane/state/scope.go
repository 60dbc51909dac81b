package state

import (
	"slices"
	"strings"

	"github.com/hashicorp/go-memdb"

	"github.com/tunemesh/tunemesh/api"
)

// rows reads tables. *memdb.Txn has all rows, a scope only those of some workspaces.
type rows interface {
	First(table, index string, args ...any) (any, error)
	Get(table, index string, args ...any) (memdb.ResultIterator, error)
	GetReverse(table, index string, args ...any) (memdb.ResultIterator, error)
	Last(table, index string, args ...any) (any, error)
	LowerBound(table, index string, args ...any) (memdb.ResultIterator, error)
	ReverseLowerBound(table, index string, args ...any) (memdb.ResultIterator, error)
}

// In returns a view that has only what belongs to these workspaces, and what everybody may see. All
// methods of the view read through it, so what belongs to others does not exist for them.
func (v View) In(workspaces ...string) View {
	only := map[string]bool{}
	names := slices.DeleteFunc(slices.Clone(workspaces), func(w string) bool { return !v.Sees(w) })
	slices.Sort(names)
	for _, w := range names {
		only[w] = true
	}
	return View{txn: v.txn, only: only, scope: "only " + strings.Join(slices.Compact(names), ", ")}
}

// OfJob returns a view of the workspace that a job belongs to. It is empty if there is no such job.
func (v View) OfJob(id string) View {
	j := first[jobRow](v.begin(), tableJobs, "id", id)
	if j == nil {
		return v.In()
	}
	return v.In(HomeOf(j.Workspace))
}

// Whole reports whether the view has all workspaces.
func (v View) Whole() bool { return v.only == nil }

// Scope returns a text that is equal for views with the same workspaces, and empty if a view has all.
func (v View) Scope() string { return v.scope }

// Sees reports whether the view has a workspace. The empty name stands for what everybody may see.
func (v View) Sees(workspace string) bool {
	return v.only == nil || workspace == "" || v.only[workspace]
}

// frozen returns a view whose methods all see the same state.
func (v View) frozen() View {
	txn := v.txn()
	v.txn = func() *memdb.Txn { return txn }
	return v
}

func (v View) begin() rows {
	if v.only == nil {
		return v.txn()
	}
	return scope{v.txn(), v.only}
}

// HomeOf returns the workspace of a job or dataset from the name that it is stored with. Those of the
// default workspace have none, because most were created before there were workspaces.
func HomeOf(stored string) string {
	if stored == "" {
		return api.DefaultWorkspace
	}
	return stored
}

// StoredHome is the opposite of HomeOf.
func StoredHome(workspace string) string {
	if workspace == api.DefaultWorkspace {
		return ""
	}
	return workspace
}

// scope has the rows of some workspaces.
type scope struct {
	all  *memdb.Txn
	only map[string]bool
}

// show returns a row as the scope has it, or nil. A table that is missing here has no rows in any
// scope.
func (s scope) show(row any) any {
	seen := false
	switch r := row.(type) {
	case *jobRow:
		seen = s.only[HomeOf(r.Workspace)]
	case *stageRow:
		seen = s.seesJob(r.JobID)
	case *attemptRow:
		seen = s.seesJob(r.JobID)
	case *Transition:
		seen = s.seesJob(r.JobID)
	case *api.DeadLetter:
		seen = s.seesJob(r.JobID)
	case *api.Dataset:
		seen = s.only[HomeOf(r.Workspace)]
	case *api.Model:
		if r.ChargedTo != "" && !s.only[r.ChargedTo] {
			shared := *r
			shared.ChargedTo = ""
			row = &shared
		}
		seen = r.Workspace == "" || s.only[r.Workspace]
	case *Deletion:
		seen = r.Kind == api.DeletionModel && r.Workspace == "" || s.only[HomeOf(r.Workspace)]
	case *api.Workspace:
		seen = s.only[r.Name]
	case *userRow:
		seen = s.seesUser(r.ID)
	case *api.Node:
		return s.node(r)
	case *gpuRow:
		seen = s.only[r.Workspace]
	case *metaRow, *clusterRow, *Server, *desiredRow, *revokedRow:
		seen = true // of the mesh
	}
	if !seen {
		return nil
	}
	return row
}

func (s scope) seesJob(id string) bool {
	j := first[jobRow](s.all, tableJobs, "id", id)
	return j != nil && s.only[HomeOf(j.Workspace)]
}

// seesUser reports whether somebody is a member of one of the workspaces.
func (s scope) seesUser(id string) bool {
	for _, w := range all[api.Workspace](s.all, tableWorkspaces, "id_prefix") {
		if s.only[w.Name] && slices.ContainsFunc(w.Members, func(m api.Member) bool { return m.UserID == id }) {
			return true
		}
	}
	return false
}

// node returns a node without the names of other workspaces that may use it.
func (s scope) node(n *api.Node) any {
	if len(n.Workspaces) == 0 {
		return n
	}
	mine := slices.DeleteFunc(slices.Clone(n.Workspaces), func(w string) bool { return !s.only[w] })
	if len(mine) == 0 {
		return nil
	}
	out := *n
	out.Workspaces = mine
	return &out
}

func (s scope) First(table, index string, args ...any) (any, error) {
	row, err := s.all.First(table, index, args...)
	if err != nil || row == nil {
		return nil, err
	}
	if shown := s.show(row); shown != nil {
		return shown, nil
	}
	it, err := s.Get(table, index, args...) // the index may have more rows
	if err != nil {
		return nil, err
	}
	return it.Next(), nil
}

func (s scope) Last(table, index string, args ...any) (any, error) {
	it, err := s.GetReverse(table, index, args...)
	if err != nil {
		return nil, err
	}
	return it.Next(), nil
}

func (s scope) Get(table, index string, args ...any) (memdb.ResultIterator, error) {
	return s.filter(s.all.Get(table, index, args...))
}

func (s scope) GetReverse(table, index string, args ...any) (memdb.ResultIterator, error) {
	return s.filter(s.all.GetReverse(table, index, args...))
}

func (s scope) LowerBound(table, index string, args ...any) (memdb.ResultIterator, error) {
	return s.filter(s.all.LowerBound(table, index, args...))
}

func (s scope) ReverseLowerBound(table, index string, args ...any) (memdb.ResultIterator, error) {
	return s.filter(s.all.ReverseLowerBound(table, index, args...))
}

func (s scope) filter(it memdb.ResultIterator, err error) (memdb.ResultIterator, error) {
	if err != nil {
		return nil, err
	}
	return scoped{it, s}, nil
}

// scoped leaves out the rows that a scope does not have.
type scoped struct {
	memdb.ResultIterator
	scope scope
}

func (i scoped) Next() any {
	for row := i.ResultIterator.Next(); row != nil; row = i.ResultIterator.Next() {
		if shown := i.scope.show(row); shown != nil {
			return shown
		}
	}
	return nil
}
