package state

// SetKeyring records the keyring once. A different one later is a conflict.
type SetKeyring struct {
	Keyring Keyring `json:"keyring"`
}

// Keyring holds the secrets that servers use to trust each other, and clients to trust
// servers. Snapshots contain it, so they must be kept secret too.
type Keyring struct {
	// CACert is PEM, CAKey PKCS #8 in PEM.
	CACert []byte `json:"ca_cert"`
	CAKey  []byte `json:"ca_key"`
	// GossipKey is the first gossip key, 32 bytes. View.GossipKeys returns the
	// current ones.
	GossipKey []byte `json:"gossip_key"`
	// PeerSecret authenticates calls between servers.
	PeerSecret string `json:"peer_secret"`
}

func init() { register[SetKeyring](protocol{version: 1, since: 1}) }

func (SetKeyring) Kind() string { return "set_keyring" }

func (SetKeyring) object() string { return "" }

func (SetKeyring) within(View) error { return nil }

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
