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

// Kind is the command's kind, as recorded in the log.
func (Describe) Kind() string { return "describe" }

// submitted has what a job was submitted with, if it was changed since. A repeated submission is
// compared with it.
type submitted struct {
	Name   string            `json:"name,omitempty"`
	Labels map[string]string `json:"labels,omitempty"`
}

// spec returns the spec with which a job was submitted.
func (j *jobRow) spec() api.JobSpec {
	spec := j.JobSpec
	if j.Submitted != nil {
		spec.Name, spec.Labels = j.Submitted.Name, j.Submitted.Labels
	}
	return spec
}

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

// valueOr returns what an optional field of a command says, or the present value if it is nil.
func valueOr[T any](field *T, present T) T {
	if field == nil {
		return present
	}
	return *field
}
