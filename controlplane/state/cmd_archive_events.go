package state

import (
	"slices"

	"github.com/tunemesh/tunemesh/api"
)

// ArchiveEvents records that part of a job's events is in the object store. If the part
// does not follow the last recorded one, another leader was faster: the command then
// changes nothing and returns no error (Created is false).
type ArchiveEvents struct {
	JobID string           `json:"job_id"`
	Part  api.EventArchive `json:"part"`
}

func init() { register[ArchiveEvents](protocol{version: 1, since: 1}) }

func (ArchiveEvents) Kind() string { return "archive_events" }

func (ArchiveEvents) object() string { return "" }

func (ArchiveEvents) within(View) error { return nil }

func (c ArchiveEvents) apply(m *mutation) (Result, error) {
	have, err := m.job(c.JobID)
	if err != nil {
		return Result{}, err
	}
	end := uint64(0)
	if n := len(have.Archives); n > 0 {
		end = have.Archives[n-1].Last
	}
	switch {
	case c.Part.First != end+1:
		return Result{}, nil
	case c.Part.Last < c.Part.First:
		return Result{}, invalid("part.last", "is %d, before the first event %d", c.Part.Last, c.Part.First)
	case len(have.Archives) >= maxArchives:
		return Result{}, invalid("part", "the events of job %q already have %d parts", c.JobID, maxArchives)
	}
	j := *have
	// Only the newest part needs Sources: it is where the stream continues.
	j.Archives = slices.Clone(have.Archives)
	if n := len(j.Archives); n > 0 {
		j.Archives[n-1].Sources = nil
	}
	j.Archives = append(j.Archives, c.Part)
	j.Index = m.index
	tableJobs.put(m, &j)
	return Result{Created: true}, nil
}

// maxArchives is the largest number of parts per job. A job gets one each time it ends,
// and more for late lines.
const maxArchives = 1000

// TrimTransitions removes transitions that are in the event log.
type TrimTransitions struct {
	JobID string `json:"job_id"`
	// Upto is the number of the last transition to remove.
	Upto uint64 `json:"upto"`
}

func init() { register[TrimTransitions](protocol{version: 1, since: 1}) }

func (TrimTransitions) Kind() string { return "trim_transitions" }

func (TrimTransitions) object() string { return "" }

func (TrimTransitions) within(View) error { return nil }

func (c TrimTransitions) apply(m *mutation) (Result, error) {
	for _, t := range tableTransitions.all(m, c.JobID) {
		if t.Number <= c.Upto {
			tableTransitions.remove(m, t)
		}
	}
	return Result{}, nil
}
