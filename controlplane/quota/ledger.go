package quota

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

const (
	// arrival is how long after its reservation a file may still be on its way to the store.
	arrival = time.Hour
	// memory is how long the store keeps a file that nothing refers to: a day, and until the next sweep.
	memory = 26 * time.Hour
	// maxEntries limits the files and parts in the ledger for one workspace, however small they are.
	maxEntries = 50_000
)

// Room is what the replicated state says about a workspace.
type Room struct {
	Allowed, Used int64           // in bytes
	Known         map[string]bool // keys of files that need no reservation
}

// FullError is returned for an upload that does not fit. Its sizes are in bytes.
type FullError struct{ Allowed, Used, Reserved int64 }

func (e *FullError) Error() string {
	return fmt.Sprintf("%d of %d bytes are used and %d reserved", e.Used, e.Allowed, e.Reserved)
}

// Ledger counts the uploads of workspaces that have a quota.
//
// The replicated state knows a file only once its upload is complete. Until then, and if that never
// happens, the file takes space that only a Ledger counts. A ledger is in the memory of one server.
type Ledger struct {
	Room func(workspace string) Room
	// Present reports for each file whether the object store has it.
	Present func(context.Context, []api.Artifact) ([]bool, error)
	Clock   func() time.Time

	mu    sync.Mutex
	files map[string]map[file]entry // by workspace
}

// file includes the size, because the store may still have the bytes that were announced with another one.
type file struct {
	key  string
	size int64
}

type entry struct {
	artifact api.Artifact
	parts    map[int]int64 // sizes by number
	at       time.Time
	arrived  bool
}

func (e entry) bytes() int64 {
	inParts := int64(0)
	for _, size := range e.parts {
		inParts += size
	}
	return max(e.artifact.Size, inParts)
}

// Reserve makes room for files, and for these parts of each. Repeating it takes no more room. It
// reserves all or nothing, and returns a *FullError or an error of Present.
func (l *Ledger) Reserve(ctx context.Context, workspace string, files []api.Artifact, parts []api.UploadPart) error {
	doubtful, err := l.reserve(workspace, files, parts, nil)
	if len(doubtful) == 0 {
		return err
	}
	there, err := l.Present(ctx, doubtful)
	if err != nil {
		return err
	}
	absent := map[file]bool{}
	for i, a := range doubtful {
		absent[file{a.Key, a.Size}] = !there[i]
	}
	_, err = l.reserve(workspace, files, parts, absent)
	return err
}

// reserve returns with its error the files that count only if the store has them.
func (l *Ledger) reserve(workspace string, files []api.Artifact, parts []api.UploadPart, absent map[file]bool) ([]api.Artifact, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	// The state is read under the lock, so that no upload can move from here to there unseen.
	room, now, have := l.Room(workspace), l.Clock(), l.files[workspace]
	maps.DeleteFunc(have, func(_ file, e entry) bool { return now.Sub(e.at) > memory })
	wanted, need, reserved := map[file]entry{}, int64(0), int64(0)
	for _, a := range files {
		f := file{a.Key, a.Size}
		e := entry{artifact: a, parts: map[int]int64{}, at: now}
		maps.Copy(e.parts, have[f].parts)
		for _, p := range parts {
			e.parts[p.Number] = max(e.parts[p.Number], p.Size)
		}
		if _, twice := wanted[f]; !twice && !room.Known[a.Key] {
			wanted[f], need = e, need+e.bytes()
		}
	}
	var doubtful []api.Artifact
	entries := 0
	for f, e := range have {
		entries += 1 + len(e.parts)
		// Present does not see parts, so they count until the sweep has removed them.
		due := e.arrived || now.Sub(e.at) > arrival && len(e.parts) == 0 && e.artifact.Bucket != "" // a stream has no bucket
		if _, again := wanted[f]; again || room.Known[f.key] || due && absent[f] {
			continue
		}
		if reserved += e.bytes(); due {
			doubtful = append(doubtful, e.artifact)
		}
	}
	if need > 0 && room.Used+reserved+need > room.Allowed || len(wanted) > 0 && entries > maxEntries {
		return doubtful, &FullError{room.Allowed, room.Used, reserved}
	}
	if l.files == nil {
		l.files = map[string]map[file]entry{}
	}
	if have == nil {
		l.files[workspace] = map[file]entry{}
	}
	maps.Copy(l.files[workspace], wanted)
	return nil, nil
}

// Arrived records that the state knows these files now. If it forgets them again, they count for as long
// as the store has them: those of a replaced model stay until the sweep.
func (l *Ledger) Arrived(files []api.Artifact) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, have := range l.files {
		for _, a := range files {
			if e, ok := have[file{a.Key, a.Size}]; ok {
				have[file{a.Key, a.Size}] = entry{artifact: e.artifact, at: l.Clock(), arrived: true}
			}
		}
	}
}
