package state

import "github.com/tunemesh/tunemesh/api"

// CreateDataset records an uploaded file. The same id with the same bytes is the
// same dataset.
type CreateDataset struct {
	Dataset api.Dataset `json:"dataset"`
	// Seen is the index of the state before the file was stored. If the dataset was deleted
	// after it, the file may be gone, and the command is a conflict.
	Seen uint64 `json:"seen,omitempty"`
}

func init() { register[CreateDataset](protocol{version: 1, since: 1}) }

func (CreateDataset) Kind() string { return "create_dataset" }

func (c CreateDataset) object() string { return "dataset/" + c.Dataset.ID }

func (c CreateDataset) within(v View) error { return v.hasWorkspace(HomeOf(c.Dataset.Workspace)) }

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
