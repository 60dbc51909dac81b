package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hashicorp/go-memdb"

	"github.com/tunemesh/tunemesh/api"
)

// rows are the rows of a transaction that belong to some workspaces, or all if only is nil.
type rows struct {
	txn  *memdb.Txn
	only map[string]bool
}

// source is what tables are read from: a View, a mutation, or rows. A function that reads several
// times calls begin once, so that all reads see the same state.
type source interface{ begin() rows }

func (s rows) begin() rows { return s }

func (s rows) whole() rows { return rows{txn: s.txn} }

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
	j := tableJobs.get(v, id)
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

// HomeOf returns the workspace of a job or dataset from the name that it is stored with. Those of the
// default workspace have none, because most were created before there were workspaces.
func HomeOf(stored string) string { return cmp.Or(stored, api.DefaultWorkspace) }

// StoredHome is the opposite of HomeOf.
func StoredHome(workspace string) string {
	if workspace == api.DefaultWorkspace {
		return ""
	}
	return workspace
}

// show returns a row as members of the workspaces may see it, or nil. They see nothing of a table
// that is missing here.
func (s rows) show(row any) any {
	if s.only == nil {
		return row
	}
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

func (s rows) seesJob(id string) bool {
	j := tableJobs.get(s.whole(), id)
	return j != nil && s.only[HomeOf(j.Workspace)]
}

// seesUser reports whether somebody is a member of one of the workspaces.
func (s rows) seesUser(id string) bool {
	for _, w := range tableWorkspaces.all(s.whole()) {
		if s.only[w.Name] && slices.ContainsFunc(w.Members, func(m api.Member) bool { return m.UserID == id }) {
			return true
		}
	}
	return false
}

// node returns a node without the names of other workspaces that may use it.
func (s rows) node(n *api.Node) any {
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

// Permits returns an error if a command would change something that the view does not have: the same
// one as for something that does not exist.
func (v View) Permits(c Command) error {
	if v.Whole() {
		return nil
	}
	return c.within(v)
}

// hasWorkspace returns an error unless something may be added to a workspace in the view.
func (v View) hasWorkspace(name string) error {
	if v.Sees(name) {
		return nil
	}
	return notFound("there is no workspace %q", name)
}

// has returns an error unless the view has these things, or knows that they were deleted.
func (v View) has(kind api.DeletionKind, ids ...string) error {
	for _, id := range ids {
		if _, err := v.Deletion(kind, id); err == nil {
			continue // the command itself says so
		}
		var err error
		switch kind {
		case api.DeletionDataset:
			_, err = v.Dataset(id)
		case api.DeletionModel:
			_, err = v.Model(id)
		default:
			_, err = v.Job(id)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
