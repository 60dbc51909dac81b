package state

import (
	"bytes"

	"github.com/tunemesh/tunemesh/api"
)

func (c UpsertNode) apply(m *mutation) (Result, error) {
	if err := checkID("id", c.Node.ID); err != nil {
		return Result{}, err
	}
	n := c.Node
	// These fields belong to the leader's memory, not to the replicated state.
	n.Status, n.LastSeen, n.Running = "", nil, 0
	n.CreatedAt, n.Index = c.At, m.index
	have := tableNodes.get(m, n.ID)
	if have != nil {
		if !bytes.Equal(have.PublicKey, n.PublicKey) {
			return Result{}, conflict("node %q is registered with another key: delete the agent's identity to join as a new node", n.ID)
		}
		n.CreatedAt, n.Drain, n.OwnDrain, n.Approval, n.Workspaces = have.CreatedAt, have.Drain, have.OwnDrain, have.Approval, have.Workspaces
		same := n
		same.Index = have.Index
		if sameJSON(same, *have) {
			return Result{}, nil
		}
	}
	tableNodes.put(m, &n)
	return Result{Created: have == nil}, nil
}

func (c SetDrain) apply(m *mutation) (Result, error) {
	n, err := tableNodes.find(m, c.NodeID)
	if err != nil {
		return Result{}, err
	}
	byAdmin := n.Drain && !n.OwnDrain
	if c.Own && !c.Drain && byAdmin {
		return Result{}, conflict("an admin has drained node %q, so only an admin can put it back to work", c.NodeID)
	}
	own := c.Own && c.Drain && !byAdmin
	if n.Drain != c.Drain || n.OwnDrain != own {
		n.Drain, n.OwnDrain, n.Index = c.Drain, own, m.index
		tableNodes.put(m, &n)
	}
	return Result{}, nil
}

func (c CreateDataset) apply(m *mutation) (Result, error) {
	d := c.Dataset
	if err := checkID("id", d.ID); err != nil {
		return Result{}, err
	}
	if have := tableDatasets.get(m, d.ID); have != nil {
		if have.SHA256 == d.SHA256 && have.Size == d.Size {
			return Result{}, nil
		}
		return Result{}, conflict("dataset %q already exists with different content", d.ID)
	}
	if gone := m.deletion(api.DeletionDataset, d.ID); gone != nil && (gone.Pending || gone.Index > c.Seen) {
		return Result{}, conflict("dataset %q was deleted while its file was being uploaded: upload it again", d.ID)
	}
	d.Index = m.index
	tableDatasets.put(m, &d)
	return Result{Created: true}, nil
}

func (c CreateToken) apply(m *mutation) (Result, error) {
	t := c.Token
	if err := checkID("id", t.ID); err != nil {
		return Result{}, err
	}
	if len(t.Hash) == 0 {
		return Result{}, invalid("hash", "is required")
	}
	if t.MaxUses < 0 {
		return Result{}, invalid("max_uses", "is %d, want 0 or more", t.MaxUses)
	}
	if have := tableTokens.get(m, t.ID); have != nil {
		if bytes.Equal(have.Hash, t.Hash) {
			return Result{}, nil
		}
		return Result{}, conflict("token %q already exists", t.ID)
	}
	if other := tokensByHash.get(m, string(t.Hash)); other != nil {
		return Result{}, conflict("token %q already has this secret", other.ID)
	}
	if t.UserID != "" && tableUsers.get(m, t.UserID) == nil {
		return Result{}, notFound("there is no user %q", t.UserID)
	}
	if t.IssuedBy != "" && !isEnabledAdmin(tableUsers.get(m, t.IssuedBy)) {
		return Result{}, conflict("user %q is no longer an admin", t.IssuedBy)
	}
	t.Index = m.index
	tableTokens.put(m, &t)
	return Result{Created: true}, nil
}

func (c RevokeToken) apply(m *mutation) (Result, error) {
	t := tableTokens.get(m, c.ID)
	if t == nil {
		return Result{}, notFound("there is no token %q", c.ID)
	}
	if c.KeepAdmin && opensMesh(t) && !m.adminCanSignIn("") && !m.otherAdminToken(c.ID) && !m.inherit(c.Heir, c.ID) {
		return Result{}, conflict("%s is the last admin token that does not expire or end with another one, and no admin account could sign in: "+
			"create another one and revoke this one with it, or invite an admin with `tunemesh user invite --admin`", c.ID)
	}
	m.revoke(t)
	return Result{}, nil
}

func (c UpsertServer) apply(m *mutation) (Result, error) {
	s := c.Server
	if err := checkID("id", s.ID); err != nil {
		return Result{}, err
	}
	if have := tableServers.get(m, s.ID); have != nil {
		s.Index = have.Index
		if s == *have {
			return Result{}, nil
		}
	}
	s.Index = m.index
	tableServers.put(m, &s)
	return Result{Created: true}, nil
}

func (c RemoveServer) apply(m *mutation) (Result, error) {
	tableServers.remove(m, &Server{ID: c.ID})
	return Result{}, nil
}

func (c SetMinVersion) apply(m *mutation) (Result, error) {
	have := tableMeta.get(m, metaMinVersion)
	if c.Version < 1 {
		return Result{}, invalid("version", "is %d, want 1 or more", c.Version)
	}
	if have != nil && uint64(c.Version) <= have.Value {
		return Result{}, nil
	}
	tableMeta.put(m, &metaRow{Key: metaMinVersion, Value: uint64(c.Version)})
	return Result{}, nil
}
