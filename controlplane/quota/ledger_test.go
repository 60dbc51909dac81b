package quota

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// world is a workspace with room for 100 kB.
type world struct {
	Ledger
	room   Room
	stored bool
	now    time.Time
}

func newWorld() *world {
	w := &world{room: Room{Allowed: 100_000, Known: map[string]bool{}}, now: time.Now()}
	w.Room, w.Clock = func(string) Room { return w.room }, func() time.Time { return w.now }
	w.Present = func(_ context.Context, list []api.Artifact) ([]bool, error) {
		there := make([]bool, len(list))
		for i := range there {
			there[i] = w.stored
		}
		return there, nil
	}
	return w
}

func blob(key string, size int64) []api.Artifact {
	return []api.Artifact{{Bucket: api.BucketModels, Key: key, Size: size}}
}

func TestWhatAReservationCountsFor(t *testing.T) {
	first, second := blob("a", 60_000), blob("b", 60_000)
	part := func(number int, size int64) []api.UploadPart { return []api.UploadPart{{Number: number, Size: size}} }
	for what, c := range map[string]struct {
		firstParts, parts        []api.UploadPart
		later                    time.Duration
		stored, arrived, inState bool
		files                    []api.Artifact
		fits                     bool
	}{
		"another file":                     {files: second},
		"a file that just fits":            {files: blob("b", 40_000), fits: true},
		"the same file":                    {files: append(first, first...), fits: true},
		"the same file with another size":  {files: blob("a", 59_999)},
		"the same part":                    {firstParts: part(1, 60_000), files: first, parts: part(1, 60_000), fits: true},
		"more parts than the file has":     {firstParts: part(1, 60_000), files: first, parts: part(2, 60_000)},
		"the first never came":             {later: 2 * time.Hour, files: second, fits: true},
		"the first was never registered":   {later: 2 * time.Hour, stored: true, files: second},
		"the first was left in parts":      {later: 2 * time.Hour, firstParts: part(1, 1), files: second},
		"the first was swept":              {later: 27 * time.Hour, firstParts: part(1, 1), files: second, fits: true},
		"the state counts the first":       {arrived: true, stored: true, inState: true, files: blob("b", 40_000), fits: true},
		"the first was deleted":            {arrived: true, firstParts: part(1, 1), files: second, fits: true},
		"the first was replaced, and kept": {arrived: true, stored: true, files: second},
	} {
		w := newWorld()
		if err := w.Reserve(t.Context(), "w", first, c.firstParts); err != nil {
			t.Fatal(err)
		}
		if c.arrived {
			w.Arrived(first)
		}
		if c.inState {
			w.room.Used, w.room.Known["a"] = 60_000, true
		}
		w.now, w.stored = w.now.Add(c.later), c.stored
		if err := w.Reserve(t.Context(), "w", c.files, c.parts); (err == nil) != c.fits {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func TestAStreamKeepsItsRoomUntilItIsReleased(t *testing.T) {
	w := newWorld()
	read := func() (*Stream, error) {
		s := w.Stream(t.Context(), "w", strings.NewReader(strings.Repeat("x", 60_000)), -1)
		_, err := io.ReadAll(s)
		return s, err
	}
	first, err := read()
	if _, again := read(); err != nil || !errors.As(again, new(*FullError)) {
		t.Fatalf("the first stream: %v; the second: %v", err, again)
	}
	first.Release()
	if _, err := read(); err != nil {
		t.Error(err)
	}
}
