package state

import "github.com/tunemesh/tunemesh/api"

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

// ClusterSettings returns the cluster's settings.
func (v View) ClusterSettings() api.ClusterSettings { return v.cluster().Settings }

// SettingsAt returns the cluster's settings, and the index for IfUnchanged.
func (v View) SettingsAt() (api.ClusterSettings, uint64) {
	r := v.cluster()
	return r.Settings, r.SettingsIndex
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

// Keyring returns the cluster's keyring, or ErrNotFound if it has none yet.
func (v View) Keyring() (Keyring, error) {
	if k := v.cluster().Keyring; len(k.CAKey) > 0 {
		return k, nil
	}
	return Keyring{}, notFound("the cluster has no keyring yet")
}

// GossipKeys are the current gossip keys. Members encrypt with Primary and accept all
// of them. Except during a rotation there is only the primary key.
//
// A rotation from key A to key B has three steps:
//
//	           Primary  Coming  Going
//	(before)   A
//	add B      A        B
//	use B      B                A
//	remove A   B
type GossipKeys struct {
	Primary []byte `json:"primary"`
	Coming  []byte `json:"coming,omitempty"`
	Going   []byte `json:"going,omitempty"`
}

// All returns the keys, the primary one first.
func (k GossipKeys) All() [][]byte {
	var out [][]byte
	for _, key := range [][]byte{k.Primary, k.Coming, k.Going} {
		if len(key) > 0 {
			out = append(out, key)
		}
	}
	return out
}

// GossipKeys returns the current gossip keys. There are none before there is a keyring.
func (v View) GossipKeys() GossipKeys {
	r := v.cluster()
	if r.Gossip == nil { // until the first rotation
		return GossipKeys{Primary: r.Keyring.GossipKey}
	}
	return *r.Gossip
}

// Backups holds the schedule of the backups and the last successful one.
type Backups struct {
	Schedule api.BackupSchedule `json:"schedule"`
	Last     *api.Backup        `json:"last,omitempty"`
	// ScheduleIndex is the index of the schedule's last change.
	ScheduleIndex uint64 `json:"schedule_index,omitempty"`
}

// Backups returns the schedule of the backups and the last one.
func (v View) Backups() Backups {
	if r := v.cluster(); r.Backups != nil {
		return *r.Backups
	}
	return Backups{}
}

// Server is one server of the control plane.
type Server struct {
	ID          string `json:"id"`
	RaftAddress string `json:"raft_address"`
	// HTTPAddress is the base URL of its API.
	HTTPAddress string `json:"http_address"`
	// Name is its name for people; GossipAddress is the host:port of its gossip.
	Name          string `json:"name,omitempty"`
	GossipAddress string `json:"gossip_address,omitempty"`
	// Version is its program version, Protocol its protocol version.
	Version  string `json:"version,omitempty"`
	Protocol int    `json:"protocol,omitempty"`
	// Replica is true for a read replica, which never votes.
	Replica bool   `json:"replica,omitempty"`
	Index   uint64 `json:"index"`
}

// Servers returns the control plane's servers by id.
func (v View) Servers() []Server { return tableServers.list(v) }

// Server returns a server.
func (v View) Server(id string) (Server, error) { return tableServers.find(v, id) }
