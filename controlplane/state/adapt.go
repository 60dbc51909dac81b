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
	tableServers.removeAll(m)
	tableServers.copyFrom(m, from)
	tableCluster.removeAll(m)
	tableCluster.copyFrom(m, from)
	m.keepSettings(restored)
	tableRevoked.copyFrom(m, from)
	m.dropRevoked(from)
	m.dropLinks()
	m.keepUsers(from)
	m.keepMembers(from)
	tableTokens.copyFrom(m, from)
	m.keepAudit(v)
	tableMeta.put(m, &metaRow{Key: metaIndex, Value: index})
	if m.err != nil {
		return fmt.Errorf("state: adapt the backup: %w", m.err)
	}
	m.txn.Commit()
	return nil
}

// dropRevoked drops what was revoked from a restored state. A removed node may have attempts in the
// backup, so it is not removed but rejected; its attempts move when its lease ends.
func (m *mutation) dropRevoked(valid rows) {
	for _, r := range tableRevoked.all(m) {
		if t := tableTokens.get(m, r.ID); t != nil {
			tableTokens.remove(m, t)
		}
		if u := tableUsers.get(m, r.ID); u != nil {
			tableUsers.remove(m, u)
		}
		n := tableNodes.get(m, r.ID)
		if n == nil || tableNodes.get(valid, r.ID) != nil {
			continue
		}
		rejected := *n
		rejected.Approval, rejected.Index = api.ApprovalRejected, m.index
		tableNodes.put(m, &rejected)
	}
}

// keepUsers adds the accounts of the cluster to those of the backup. A password that was changed or an
// account that was disabled since stays so. If two accounts have the same e-mail address, the one of
// the backup loses it: an admin can give it another one.
func (m *mutation) keepUsers(from rows) {
	for _, u := range tableUsers.all(from) {
		if same := usersByEmail.get(m, strings.ToLower(u.Email)); same != nil && same.ID != u.ID {
			other := *same
			other.Email, other.Index = "", m.index
			tableUsers.put(m, &other)
		}
		tableUsers.put(m, u)
	}
}

// keepMembers keeps the members that the cluster's workspaces have, so that somebody who was removed since
// the backup stays out. Accounts that only the backup has are members as before.
func (m *mutation) keepMembers(from rows) {
	own := func(name string) *api.Workspace { return tableWorkspaces.get(from, name) }
	if w := own(api.DefaultWorkspace); w != nil && tableWorkspaces.get(m, w.Name) == nil {
		tableWorkspaces.put(m, w)
	}
	for _, w := range tableWorkspaces.all(m) {
		now := own(w.Name)
		if now == nil {
			continue
		}
		merged := *w
		merged.Members, merged.Index = append([]api.Member{}, now.Members...), m.index
		for _, member := range w.Members {
			if tableUsers.get(from, member.UserID) == nil && tableUsers.get(m, member.UserID) != nil {
				merged.Members = append(merged.Members, member)
			}
		}
		tableWorkspaces.put(m, &merged)
	}
}

// TokensNotIn returns the tokens that are valid in v and not in other, without those of nodes, and
// the number of such nodes.
func (v View) TokensNotIn(other View) (tokens []api.Token, nodes int) {
	txn := other.begin()
	for _, t := range v.Tokens() {
		switch {
		case tableTokens.get(txn, t.ID) != nil:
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
	return first(tableJobs.each(v)) != nil || first(tableDatasets.each(v)) != nil
}

// keepSettings keeps the settings and the schedule of the backups of a restored state, unless the
// cluster has its own. So a cluster that was lost and restored works as before.
func (m *mutation) keepSettings(restored clusterRow) {
	row := m.cluster()
	if row.Settings == (api.ClusterSettings{}) {
		row.Settings, row.SettingsIndex = restored.Settings, m.index
	}
	if restored.Backups != nil && (row.Backups == nil || row.Backups.Schedule.Every == "") {
		row.Backups = restored.Backups
	}
	if restored.SignIn != nil && restored.SignIn.Provider != nil && (row.SignIn == nil || row.SignIn.Provider == nil) {
		row.SignIn = row.SignIn.with(func(s *signIn) { s.Provider = restored.SignIn.Provider })
	}
	tableCluster.put(m, &row)
}

// dropLinks removes invitations and sign-in codes. They work once, and a backup does not know whether they
// were used since.
func (m *mutation) dropLinks() {
	for _, t := range tableTokens.all(m) {
		if t.Kind == api.TokenInvite || t.Kind == api.TokenCode {
			tableTokens.remove(m, t)
		}
	}
}

// keepAudit continues the audit log of a cluster whose state a backup replaces. If the cluster is new,
// the log of the backup continues instead, with the entries of the cluster after it.
func (m *mutation) keepAudit(cluster View) {
	own, parts := cluster.AuditLog()
	if len(own) == 0 {
		return
	}
	last, known := m.lastAudit(), len(parts) > 0
	for _, e := range own {
		known = known || e.Seq == last.Seq && e.Hash == last.Hash // the backup is of this cluster
	}
	if !known && last.Seq > 0 {
		for _, e := range own {
			if have := tableAudit.get(m, e.Seq); have == nil || have.Hash != e.Hash {
				m.audit(e.AuditEvent)
			}
		}
		return
	}
	tableAudit.removeAll(m)
	tableAudit.copyFrom(m, cluster)
	tableAuditParts.removeAll(m)
	tableAuditParts.copyFrom(m, cluster)
}
