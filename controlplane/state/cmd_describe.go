package state

import (
	"maps"

	"github.com/tunemesh/tunemesh/api"
)

// Describe edits the name, labels or notes of a job, dataset or model. Fields that are nil stay as they are.
type Describe struct {
	Of     api.DeletionKind `json:"of"` // job, dataset or model
	ID     string           `json:"id"`
	Name   *string          `json:"name,omitempty"` // not of a model, whose name is its id
	Notes  *string          `json:"notes,omitempty"`
	Labels []Label          `json:"labels,omitempty"` // only of a job
}

// Label sets a label, or removes it if Value is nil.
type Label struct {
	Name  string  `json:"name"`
	Value *string `json:"value,omitempty"`
}

func init() { register[Describe](protocol{version: 1, since: 1}) }

func (Describe) Kind() string { return "describe" }

func (c Describe) object() string { return string(c.Of) + "/" + c.ID }

func (c Describe) within(v View) error { return v.has(c.Of, c.ID) }

func (c Describe) apply(m *mutation) (Result, error) {
	switch c.Of {
	case api.DeletionJob:
		have, err := m.job(c.ID)
		if err != nil {
			return Result{}, err
		}
		j := *have
		if j.Submitted == nil {
			j.Submitted = &submitted{j.Name, j.Labels}
		}
		if len(c.Labels) > 0 {
			j.Labels = map[string]string{}
			maps.Copy(j.Labels, have.Labels)
		}
		for _, l := range c.Labels {
			if delete(j.Labels, l.Name); l.Value != nil {
				j.Labels[l.Name] = *l.Value
			}
		}
		j.Name, j.Notes, j.Index = valueOr(c.Name, j.Name), valueOr(c.Notes, j.Notes), m.index
		tableJobs.put(m, &j)
	case api.DeletionDataset:
		d, err := tableDatasets.find(m, c.ID)
		if err != nil {
			return Result{}, err
		}
		d.Name, d.Notes, d.Index = valueOr(c.Name, d.Name), valueOr(c.Notes, d.Notes), m.index
		tableDatasets.put(m, &d)
	case api.DeletionModel:
		mod, err := tableModels.find(m, c.ID)
		if err != nil {
			return Result{}, err
		}
		mod.Notes, mod.Index = valueOr(c.Notes, mod.Notes), m.index
		tableModels.put(m, &mod)
	default:
		return Result{}, invalid("of", "is %q: want job, dataset or model", c.Of)
	}
	return Result{}, nil
}
