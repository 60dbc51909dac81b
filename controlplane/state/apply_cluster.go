package state

import (
	"bytes"
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// clusterKey is the key of the only row of tableCluster.
const clusterKey = "cluster"

// cluster returns a copy of the cluster's row, which is empty before the first change.
func (m *mutation) cluster() clusterRow {
	row := m.view().cluster()
	row.Index = m.index
	return row
}

func (v View) cluster() clusterRow {
	if row := tableCluster.get(v, clusterKey); row != nil {
		return *row
	}
	return clusterRow{Key: clusterKey}
}

func (c SetKeyring) apply(m *mutation) (Result, error) {
	row := m.cluster()
	if len(c.Keyring.CAKey) == 0 || len(c.Keyring.GossipKey) == 0 || c.Keyring.PeerSecret == "" {
		return Result{}, invalid("keyring", "is incomplete")
	}
	if len(row.Keyring.CAKey) > 0 {
		if sameJSON(row.Keyring, c.Keyring) {
			return Result{}, nil
		}
		return Result{}, conflict("the cluster already has a keyring")
	}
	row.Keyring = c.Keyring
	tableCluster.put(m, &row)
	return Result{Created: true}, nil
}

func (c SetClusterSettings) apply(m *mutation) (Result, error) {
	row := m.cluster()
	row.Settings, row.SettingsIndex = c.Settings, m.index
	tableCluster.put(m, &row)
	return Result{}, nil
}

func (c SetStores) apply(m *mutation) (Result, error) {
	if (c.Stores.S3.Endpoint == "") == (c.Stores.Embedded == "") {
		return Result{}, invalid("s3.endpoint", "is required, unless a server runs the embedded object store")
	}
	row := m.cluster()
	if row.Stores != nil {
		if *row.Stores == c.Stores {
			return Result{}, nil
		}
		if !c.Replace {
			return Result{}, conflict("the cluster already has an object store")
		}
	}
	row.Stores, row.StoresIndex = &c.Stores, m.index
	tableCluster.put(m, &row)
	return Result{}, nil
}

func (c UseToken) apply(m *mutation) (Result, error) {
	t, err := usableToken(m, c.ID, c.By, c.At)
	if err != nil {
		return Result{}, err
	}
	m.use(t, c.By)
	return Result{}, nil
}

// usableToken returns a join token if by may use it at this time.
func usableToken(m *mutation, id, by string, at time.Time) (*api.Token, error) {
	t := tableTokens.get(m, id)
	switch {
	case t == nil || t.NodeID != "":
		return nil, invalid("token", "is not a valid join token: it may have been revoked")
	case t.Expired(at):
		return nil, invalid("token", "expired at %s: create a new one with `tunemesh token create`", t.ExpiresAt.UTC().Format(time.RFC3339))
	case t.MaxUses > 0 && len(t.UsedBy) >= t.MaxUses && !slices.Contains(t.UsedBy, by):
		return nil, invalid("token", "was already used %d times, its maximum: create a new one with `tunemesh token create`", t.MaxUses)
	}
	return t, nil
}

// use counts a use of a token that has a maximum.
func (m *mutation) use(t *api.Token, by string) {
	if t.MaxUses == 0 || slices.Contains(t.UsedBy, by) {
		return
	}
	used := *t
	used.UsedBy = append(slices.Clone(t.UsedBy), by)
	used.Index = m.index
	tableTokens.put(m, &used)
}

func (c EnrolNode) apply(m *mutation) (Result, error) {
	if err := checkID("id", c.NodeID); err != nil {
		return Result{}, err
	}
	if c.Credential.NodeID != c.NodeID || c.Credential.Role != api.RoleNode || len(c.Credential.Hash) == 0 {
		return Result{}, invalid("credential", "belongs to another node")
	}
	have := tableNodes.get(m, c.NodeID)
	if have != nil && !bytes.Equal(have.PublicKey, c.PublicKey) {
		return Result{}, conflict("node %q is registered with another key: delete the agent's identity to join as a new node", c.NodeID)
	}
	if have == nil {
		if c.TokenID == "" {
			return Result{}, invalid("token", "is required, because this node is new: create one with `tunemesh token create --role node`")
		}
		t, err := usableToken(m, c.TokenID, c.NodeID, c.At)
		if err != nil {
			return Result{}, err
		}
		if t.Role != api.RoleNode {
			return Result{}, invalid("token", "has the role %s, want node", t.Role)
		}
		m.use(t, c.NodeID)
		n := api.Node{ID: c.NodeID, Name: c.Name, PublicKey: c.PublicKey, CreatedAt: c.At, Index: m.index}
		if m.cluster().Settings.RequireApproval {
			n.Approval = api.ApprovalPending
		}
		tableNodes.put(m, &n)
	}
	m.dropCredentials(c.NodeID)
	credential := c.Credential
	credential.Index = m.index
	tableTokens.put(m, &credential)
	return Result{Created: have == nil}, nil
}

func (m *mutation) dropCredentials(nodeID string) {
	for _, old := range tokensByNode.all(m, nodeID) {
		m.revoke(old)
	}
}

// revoke removes a token and its sessions for good: a restored snapshot does not bring them back.
func (m *mutation) revoke(t *api.Token) {
	for _, child := range tokensByParent.all(m, t.ID) {
		m.revoke(child)
	}
	tableTokens.remove(m, t)
	tableRevoked.put(m, &revokedRow{ID: t.ID, Index: m.index})
}

func (c ApproveNode) apply(m *mutation) (Result, error) {
	n, err := tableNodes.find(m, c.NodeID)
	if err != nil {
		return Result{}, err
	}
	want := ""
	if c.Reject {
		want = api.ApprovalRejected
	}
	if n.Approval != want {
		n.Approval, n.Index = want, m.index
		tableNodes.put(m, &n)
	}
	return Result{}, nil
}

func (c RemoveNode) apply(m *mutation) (Result, error) {
	have := tableNodes.get(m, c.NodeID)
	if have == nil {
		return Result{}, notFound("there is no node %q", c.NodeID)
	}
	live := liveAttempts.all(m, c.NodeID)
	if len(live) > 0 && !c.Force {
		return Result{}, conflict("node %q still runs something (live attempts: %d): drain it and wait, or use --force if it is gone", c.NodeID, len(live))
	}
	lost := MarkLost{At: c.At}
	for _, a := range live {
		lost.Losses = append(lost.Losses, Loss{Fence: a.Fence, Reason: "its node was removed"})
	}
	if _, err := lost.apply(m); err != nil {
		return Result{}, err
	}
	tableNodes.remove(m, have)
	tableRevoked.put(m, &revokedRow{ID: c.NodeID, Index: m.index})
	m.dropCredentials(c.NodeID)
	return Result{}, nil
}

// Keyring returns the cluster's keyring, or ErrNotFound if it has none yet.
func (v View) Keyring() (Keyring, error) {
	if k := v.cluster().Keyring; len(k.CAKey) > 0 {
		return k, nil
	}
	return Keyring{}, notFound("the cluster has no keyring yet")
}

// Stores returns where files and events are kept, or ErrNotFound if it is not recorded yet.
func (v View) Stores() (api.Stores, error) {
	stores, _, err := v.StoresAt()
	return stores, err
}

// StoresAt returns what Stores does, and the index for IfUnchanged.
func (v View) StoresAt() (api.Stores, uint64, error) {
	if r := v.cluster(); r.Stores != nil {
		return *r.Stores, r.StoresIndex, nil
	}
	return api.Stores{}, 0, notFound("the cluster's object store is not recorded yet")
}

// ClusterSettings returns the cluster's settings.
func (v View) ClusterSettings() api.ClusterSettings { return v.cluster().Settings }

// SettingsAt returns the cluster's settings, and the index for IfUnchanged.
func (v View) SettingsAt() (api.ClusterSettings, uint64) {
	r := v.cluster()
	return r.Settings, r.SettingsIndex
}
