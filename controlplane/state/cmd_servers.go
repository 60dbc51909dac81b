package state

// UpsertServer records the addresses and version of a server.
type UpsertServer struct {
	Server Server `json:"server"`
}

func init() { register[UpsertServer](protocol{version: 1, since: 1}) }

func (UpsertServer) Kind() string { return "upsert_server" }

func (UpsertServer) object() string { return "" }

func (UpsertServer) within(View) error { return nil }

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

// RemoveServer removes a server.
type RemoveServer struct {
	ID string `json:"id"`
}

func init() { register[RemoveServer](protocol{version: 1, since: 1}) }

func (RemoveServer) Kind() string { return "remove_server" }

func (RemoveServer) object() string { return "" }

func (RemoveServer) within(View) error { return nil }

func (c RemoveServer) apply(m *mutation) (Result, error) {
	tableServers.remove(m, &Server{ID: c.ID})
	return Result{}, nil
}

// SetMinVersion raises the protocol version that all servers speak. Commands that
// need this version may be proposed from then on. It never decreases.
type SetMinVersion struct {
	Version int `json:"version"`
}

func init() { register[SetMinVersion](protocol{version: 1, since: 1}) }

func (SetMinVersion) Kind() string { return "set_min_version" }

func (SetMinVersion) object() string { return "" }

func (SetMinVersion) within(View) error { return nil }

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
