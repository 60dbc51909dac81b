package state

import (
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// DeleteCheckpoints deletes checkpoints of a job that has ended: those with these names, or all.
// Without Force, it is a conflict to delete the newest checkpoint of a stage that may continue.
type DeleteCheckpoints struct {
	JobID string    `json:"job_id"`
	Names []string  `json:"names,omitempty"`
	Force bool      `json:"force,omitempty"`
	By    string    `json:"by,omitempty"`
	At    time.Time `json:"at"`
}

func init() { register[DeleteCheckpoints](protocol{version: 1, since: 1}) }

func (DeleteCheckpoints) Kind() string { return "delete_checkpoints" }

func (c DeleteCheckpoints) object() string { return "job/" + c.JobID }

func (c DeleteCheckpoints) within(v View) error { return v.has(api.DeletionJob, c.JobID) }

func (c DeleteCheckpoints) apply(m *mutation) (Result, error) {
	j, err := m.job(c.JobID)
	if err != nil {
		return Result{}, err
	}
	if !j.State.Terminal() {
		return Result{}, conflict("job %q is %s and needs its checkpoints: cancel it first", j.ID, j.State)
	}
	var files []api.Artifact
	for _, s := range m.stages(j.ID) {
		var kept []api.Checkpoint
		for i, k := range s.Checkpoints {
			if len(c.Names) > 0 && !slices.Contains(c.Names, k.Name) {
				kept = append(kept, k)
				continue
			}
			if i == len(s.Checkpoints)-1 && !s.State.Done() && !c.Force {
				return Result{}, inUse("without checkpoint %s, job %q would repeat stage %s from the beginning when it is resumed",
					k.Name, j.ID, s.Name)
			}
			files = append(files, k.Files...)
		}
		if len(kept) < len(s.Checkpoints) {
			next := *s
			next.Checkpoints, next.Index = kept, m.index
			tableStages.put(m, &next)
		}
	}
	if len(files) == 0 {
		return Result{}, nil
	}
	m.deleted(api.DeletionCheckpoints, j.ID, j.Workspace, c.By, c.At, files)
	return Result{Created: true}, nil
}
