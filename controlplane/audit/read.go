package audit

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Query selects entries.
type Query struct {
	// Oldest returns the oldest entries first instead of the newest.
	Oldest bool
	// After is the position of the last entry that the reader has, or 0.
	After uint64
	Limit int
	// Since and Until limit the time, if they are not zero.
	Since, Until time.Time
	// Actor is the id of a user or a token, or a part of its name. Object is an id, or KIND/ID. Empty ones
	// select all entries.
	Actor, Action, Object string
}

// maxParts limits the archived parts that one call reads.
const maxParts = 20

// segment is a part of the log: archived, or the entries that are still in the state.
type segment struct {
	state.AuditPart
	entries []api.AuditEntry
}

// Read returns entries and the position after which to continue, or 0 at the end of the log. If hardly
// anything matches, there may be more although it returns nothing. A position is the number of an entry; it
// does not depend on what the entry says.
func (l *Log) Read(ctx context.Context, q Query) (out []api.AuditEntry, next uint64, err error) {
	entries, parts := l.Store.AuditLog()
	var log []segment
	for _, p := range parts {
		log = append(log, segment{AuditPart: p})
	}
	if n := len(entries); n > 0 {
		log = append(log, segment{AuditPart: state.AuditPart{First: entries[0].Seq, Last: entries[n-1].Seq}, entries: entries})
	}
	if !q.Oldest {
		slices.Reverse(log)
	}
	read, last := 0, q.After
	for _, s := range log {
		archived := s.entries == nil
		switch {
		case q.After > 0 && (q.Oldest && s.Last <= q.After || !q.Oldest && s.First >= q.After):
			continue
		case archived && (!q.Since.IsZero() && s.Until.Before(q.Since) || !q.Until.IsZero() && s.From.After(q.Until)):
			continue
		case archived && read == maxParts:
			return out, last, nil
		case archived:
			read++
			if s.entries, err = l.read(ctx, s.AuditPart); err != nil {
				return nil, 0, fmt.Errorf("audit: the entries %d to %d cannot be read from %s/%s: %w", s.First, s.Last, s.File.Bucket, s.File.Key, err)
			}
		}
		for i := range s.entries {
			if !q.Oldest {
				i = len(s.entries) - 1 - i
			}
			at, e := s.First+uint64(i), s.entries[i]
			if q.After > 0 && (q.Oldest && at <= q.After || !q.Oldest && at >= q.After) || !q.matches(e) {
				continue
			}
			if len(out) == q.Limit {
				return out, last, nil
			}
			out, last = append(out, e), at
		}
		if last = s.Last; !q.Oldest {
			last = s.First
		}
	}
	return out, 0, nil
}

func (q Query) matches(e api.AuditEntry) bool {
	named := strings.Contains(strings.ToLower(e.Name), strings.ToLower(q.Actor))
	return (q.Since.IsZero() || !e.At.Before(q.Since)) && (q.Until.IsZero() || !e.At.After(q.Until)) &&
		(named || e.UserID == q.Actor || e.TokenID == q.Actor) &&
		(q.Action == "" || e.Action == q.Action) &&
		(q.Object == "" || e.Object == q.Object || strings.HasSuffix(e.Object, "/"+q.Object))
}
