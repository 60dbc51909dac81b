package rest

import (
	"context"
	"time"

	"github.com/tunemesh/tunemesh/controlplane/problem"
)

// ReadParams are the parameters of every read. A handler whose input embeds them runs once the state is
// recent enough. It is exported because huma ignores embedded types that are not.
type ReadParams struct {
	Stale string `query:"stale" doc:"let this server respond from its own state, which may be outdated; by default the leader responds" example:"true"`
	Index uint64 `query:"index" doc:"wait until the state has reached this index, for example the index of your own write"`
}

func (p ReadParams) read() ReadParams { return p }

type staleKey struct{}

// indexWait limits the wait for an index.
const indexWait = 10 * time.Second

// fresh returns once the state is recent enough for a read.
func (s *Server) fresh(ctx context.Context, p ReadParams) error {
	if ctx.Value(staleKey{}) == nil && ctx.Value(caughtUpKey{}) == nil {
		if err := s.Raft.ConsistentRead(ctx); err != nil {
			return err
		}
	}
	newest := s.view(ctx).Index()
	if p.Index <= newest {
		return nil
	}
	if s.Raft.IsLeader() { // nothing later has been acknowledged
		return problem.Field("index", "is %d, but the newest index is %d", p.Index, newest)
	}
	ctx, cancel := context.WithTimeout(ctx, indexWait)
	defer cancel()
	if err := s.Raft.WaitIndex(ctx, p.Index); err != nil {
		return problem.Unavailable("this server has not reached index %d yet", p.Index)
	}
	return nil
}

// list is one page of a listing.
type list[T any] struct {
	Items []T    `json:"items"`
	Next  string `json:"next,omitempty" doc:"cursor of the next page; absent on the last page"`
}

type listOut[T any] struct{ Body list[T] }

func listed[T any](items []T) *listOut[T] {
	if items == nil {
		items = []T{}
	}
	return &listOut[T]{Body: list[T]{Items: items}}
}

type one[T any] struct{ Body T }

// respond turns the result of a rule into that of a handler.
func respond[T any](body T, err error) (*one[T], error) { return &one[T]{body}, err }

type readIn struct{ ReadParams }

type readID struct {
	ReadParams
	ID string `path:"id" maxLength:"256"`
}
