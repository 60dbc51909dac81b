package events

import (
	"context"
	"errors"

	"github.com/tunemesh/tunemesh/api"
)

// Projection gives the dispatcher access to a Log.
type Projection struct {
	Log Log
}

// AppendState appends a job's STATE events. firstSeq is the number of the first transition. It
// returns the number of the next transition that the log needs. If that is below firstSeq,
// nothing was appended.
func (p Projection) AppendState(ctx context.Context, job string, firstSeq uint64, events []api.Event) (next uint64, err error) {
	next, err = p.Log.Append(ctx, job, SourceState, firstSeq, events)
	if errors.Is(err, ErrHole) {
		return next, nil
	}
	return next, err
}

// Last returns the newest n events of an attempt, oldest first.
func (p Projection) Last(ctx context.Context, job string, fence uint64, n int) ([]api.Event, error) {
	return p.Log.LastOf(ctx, job, Source(fence), n)
}
