package state

import "github.com/tunemesh/tunemesh/api"

// SetClusterSettings replaces the settings.
type SetClusterSettings struct {
	Settings api.ClusterSettings `json:"settings"`
}

func init() { register[SetClusterSettings](protocol{version: 1, since: 1}) }

func (SetClusterSettings) Kind() string { return "set_cluster_settings" }

func (SetClusterSettings) object() string { return "cluster/settings" }

func (SetClusterSettings) within(View) error { return nil }

func (c SetClusterSettings) apply(m *mutation) (Result, error) {
	row := m.cluster()
	row.Settings, row.SettingsIndex = c.Settings, m.index
	tableCluster.put(m, &row)
	return Result{}, nil
}

// SetStores records where files and events are kept. Without Replace, it is a conflict if others
// are recorded already.
type SetStores struct {
	Stores  api.Stores `json:"stores"`
	Replace bool       `json:"replace,omitempty"`
}

func init() { register[SetStores](protocol{version: 1, since: 1}) }

func (SetStores) Kind() string { return "set_stores" }

func (SetStores) object() string { return "cluster/stores" }

func (SetStores) within(View) error { return nil }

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
