package state

import (
	"fmt"
	"strings"

	"github.com/tunemesh/tunemesh/api"
)

// AdaptTo adapts a state restored from a backup to the cluster of v. It takes servers and
// keyring from v, because the backup's servers may be gone and this cluster does not
// have their keys. It adds v's tokens to those of the backup, so that nobody is locked
// out. It keeps the settings and the schedule of the backups, unless v has its own. What either
// cluster has revoked stays revoked, unless it is valid in v: revoked tokens are dropped, and removed
// nodes come back rejected. The audit log continues. The state gets the given index, which must be
// higher than any index that the backup's cluster ever used: fences are derived from indexes and must
// never repeat.
func (s *Store) AdaptTo(v View, index uint64) error {
	if index <= s.Index() {
		return fmt.Errorf("state: adapt the backup: index %d is not above the backup's index %d", index, s.Index())
	}
	m := &mutation{txn: s.db.Txn(true), index: index}
	defer func() { m.txn.Abort() }()
	from := v.begin()
	restored := m.cluster()
	for _, table := range []string{tableServers, tableCluster} {
		if _, err := m.txn.DeleteAll(table, "id"); err != nil {
			return fmt.Errorf("state: adapt the backup: %s: %w", table, err)
		}
		m.copyRows(from, table)
	}
	m.keepSettings(restored)
	m.copyRows(from, tableRevoked)
	m.dropRevoked(from)
	m.dropLinks()
	m.keepUsers(from)
	m.keepMembers(from)
	m.copyRows(from, tableTokens)
	m.keepAudit(v)
	m.put(tableMeta, &metaRow{Key: metaIndex, Value: index})
	if m.err != nil {
		return fmt.Errorf("state: adapt the backup: %w", m.err)
	}
	m.txn.Commit()
	return nil
}

// copyRows copies all rows of a table from another state.
func (m *mutation) copyRows(from rows, table string) {
	it, err := from.Get(table, "id")
	if err != nil {
		m.setErr(fmt.Errorf("%s: %w", table, err))
		return
	}
	for row := it.Next(); row != nil; row = it.Next() {
		m.put(table, row)
	}
}

// dropRevoked drops what was revoked from a restored state. A removed node may have attempts in the
// backup, so it is not removed but rejected; its attempts move when its lease ends.
func (m *mutation) dropRevoked(valid rows) {
	for _, r := range all[revokedRow](m.txn, tableRevoked, "id") {
		if t := first[api.Token](m.txn, tableTokens, "id", r.ID); t != nil {
			m.remove(tableTokens, t)
		}
		if u := first[userRow](m.txn, tableUsers, "id", r.ID); u != nil {
			m.remove(tableUsers, u)
		}
		n := first[api.Node](m.txn, tableNodes, "id", r.ID)
		if n == nil || first[api.Node](valid, tableNodes, "id", r.ID) != nil {
			continue
		}
		rejected := *n
		rejected.Approval, rejected.Index = api.ApprovalRejected, m.index
		m.put(tableNodes, &rejected)
	}
}

// keepUsers adds the accounts of the cluster to those of the backup. A password that was changed or an
// account that was disabled since stays so. If two accounts have the same e-mail address, the one of
// the backup loses it: an admin can give it another one.
func (m *mutation) keepUsers(from rows) {
	for _, u := range all[userRow](from, tableUsers, "id_prefix") {
		if same := first[userRow](m.txn, tableUsers, "email", strings.ToLower(u.Email)); same != nil && same.ID != u.ID {
			other := *same
			other.Email, other.Index = "", m.index
			m.put(tableUsers, &other)
		}
		m.put(tableUsers, u)
	}
}

// keepMembers keeps the members that the cluster's workspaces have, so that somebody who was removed since
// the backup stays out. Accounts that only the backup has are members as before.
func (m *mutation) keepMembers(from rows) {
	own := func(name string) *api.Workspace { return first[api.Workspace](from, tableWorkspaces, "id", name) }
	if w := own(api.DefaultWorkspace); w != nil && first[api.Workspace](m.txn, tableWorkspaces, "id", w.Name) == nil {
		m.put(tableWorkspaces, w)
	}
	for _, w := range all[api.Workspace](m.txn, tableWorkspaces, "id_prefix") {
		now := own(w.Name)
		if now == nil {
			continue
		}
		merged := *w
		merged.Members, merged.Index = append([]api.Member{}, now.Members...), m.index
		for _, member := range w.Members {
			if first[userRow](from, tableUsers, "id", member.UserID) == nil && first[userRow](m.txn, tableUsers, "id", member.UserID) != nil {
				merged.Members = append(merged.Members, member)
			}
		}
		m.put(tableWorkspaces, &merged)
	}
}

// TokensNotIn returns the tokens that are valid in v and not in other, without those of nodes, and
// the number of such nodes.
func (v View) TokensNotIn(other View) (tokens []api.Token, nodes int) {
	txn := other.begin()
	for _, t := range v.Tokens() {
		switch {
		case first[api.Token](txn, tableTokens, "id", t.ID) != nil:
		case t.NodeID != "":
			nodes++
		default:
			t.Hash = nil
			tokens = append(tokens, t)
		}
	}
	return tokens, nodes
}

// Used reports whether the state has jobs or datasets, which a restore would discard.
func (v View) Used() bool {
	txn := v.begin()
	for _, table := range []string{tableJobs, tableDatasets} {
		if row, err := txn.First(table, "id"); err == nil && row != nil {
			return true
		}
	}
	return false
}
