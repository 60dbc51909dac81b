package state

import (
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// DeleteDataset deletes a dataset.
type DeleteDataset struct {
	ID string `json:"id"`
	Dependents
	By string    `json:"by,omitempty"`
	At time.Time `json:"at"`
}

func init() { register[DeleteDataset](protocol{version: 1, since: 1}) }

func (DeleteDataset) Kind() string { return "delete_dataset" }

func (c DeleteDataset) object() string { return "dataset/" + c.ID }

func (c DeleteDataset) within(v View) error { return c.withinAll(v, api.DeletionDataset, c.ID) }

func (c DeleteDataset) apply(m *mutation) (Result, error) {
	d := tableDatasets.get(m, c.ID)
	if d == nil {
		if m.deletion(api.DeletionDataset, c.ID) != nil {
			return Result{}, nil
		}
		return Result{}, notFound("there is no dataset %q", c.ID)
	}
	with, err := m.dependents(api.DeletionDataset, d.ID, c.Dependents)
	if err != nil {
		return Result{}, err
	}
	m.removeJobs(with, c.By, c.At)
	tableDatasets.remove(m, d)
	m.deleted(api.DeletionDataset, d.ID, d.Workspace, c.By, c.At, []api.Artifact{{Bucket: api.BucketDatasets, Key: d.Key, Size: d.Size}})
	m.noteJobs(api.DeletionDataset, d.ID, with)
	return Result{Created: true}, nil
}
