package backup

import (
	"context"
	"crypto/hmac"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/snapshot"
	"github.com/tunemesh/tunemesh/api/snapshot/sealed"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// written is a backup in a temporary file.
type written struct {
	stored
	path string
	in   map[string]bool // the destinations that have it already
}

// write encrypts the current state into a temporary file.
func (k *Keeper) write(have state.Backups) (out *written, err error) {
	key, err := k.Key()
	if err != nil {
		return nil, err
	}
	at := k.Clock().UTC().Truncate(time.Second)
	if have.Last != nil && have.Last.TakenAt.Equal(at) { // names must differ
		at = at.Add(time.Second)
	}
	name := at.Format(timeFormat)
	f, err := os.CreateTemp(k.Dir, "new-*")
	if err != nil {
		return nil, fmt.Errorf("backup: %w", err)
	}
	defer func() {
		if err = errors.Join(err, f.Close()); err != nil {
			err = errors.Join(err, os.Remove(f.Name()))
		}
	}()
	mac := newMAC(key, name)
	w, err := sealed.Seal(io.MultiWriter(f, mac), have.Schedule.Recipients)
	if err != nil {
		return nil, err
	}
	view, term := k.Raft.Snapshot()
	header := snapshot.Header{Index: view.Index(), Term: term, TakenAt: at, Server: k.Raft.ID(), Program: k.Program}
	err = snapshot.Save(w, header, view.WriteSnapshot)
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		return nil, err
	}
	size, err := f.Seek(0, io.SeekCurrent)
	sum := macText(mac)
	return &written{stored: stored{file: fileOf(name, sum), name: name, mac: sum, at: at, bytes: size}, path: f.Name()}, err
}

// unrecorded returns an intact backup that was stored at or after due, or nil. The leader that made
// it lost its leadership before it could record it, or could not store it everywhere.
func (k *Keeper) unrecorded(ctx context.Context, destinations []destination, due time.Time) *written {
	list, files, _ := listAll(ctx, destinations)
	for _, b := range list {
		if b.TakenAt.Before(due) {
			return nil
		}
		if b.TakenAt.After(k.Clock()) {
			continue
		}
		var out *written
		for _, c := range files[b.Name] {
			path, err := k.fetch(ctx, c, true)
			switch {
			case err != nil:
			case out == nil:
				out = &written{stored: c.stored, path: path, in: map[string]bool{c.destination.name(): true}}
			default:
				out.in[c.destination.name()] = true
				_ = os.Remove(path)
			}
		}
		if out != nil {
			return out
		}
	}
	return nil
}

// located is a file together with its destination.
type located struct {
	stored
	destination destination
}

// listAll lists the backups of all destinations, newest first, and their files by name. It goes on if a
// destination cannot be read.
func listAll(ctx context.Context, destinations []destination) (list []api.Backup, files map[string][]located, unreadable []error) {
	files = map[string][]located{}
	for _, d := range destinations {
		found, err := d.list(ctx)
		if err != nil {
			unreadable = append(unreadable, fmt.Errorf("%s: %w", d.name(), err))
		}
		for _, s := range found {
			files[s.name] = append(files[s.name], located{s, d})
		}
	}
	for name, copies := range files {
		b := api.Backup{Name: name, TakenAt: copies[0].at, Bytes: copies[0].bytes}
		for _, c := range copies {
			if !slices.Contains(b.Places, c.destination.name()) {
				b.Places = append(b.Places, c.destination.name())
			}
		}
		list = append(list, b)
	}
	slices.SortFunc(list, func(a, b api.Backup) int { return b.TakenAt.Compare(a.TakenAt) })
	return list, files, unreadable
}

// readable returns the destinations that may have backups. A new cluster has no schedule, but must find
// those of its predecessor in the bucket.
func (k *Keeper) readable() []destination {
	s := k.Store.Backups().Schedule
	s.Bucket = true
	return k.destinations(s)
}

// List returns the stored backups, newest first.
func (k *Keeper) List(ctx context.Context) api.Backups {
	list, _, unreadable := listAll(ctx, k.readable())
	out := api.Backups{BackupStatus: k.Status(), Items: append([]api.Backup{}, list...)}
	for _, err := range unreadable {
		out.Unreadable = append(out.Unreadable, err.Error())
	}
	return out
}

// errChanged is the error for a file whose MAC is wrong.
var errChanged = errors.New("it was changed, or made by a cluster with another cluster secret")

// fetch copies a stored file to a temporary one and returns its path. With verify, it checks the
// MAC.
func (k *Keeper) fetch(ctx context.Context, l located, verify bool) (path string, err error) {
	key, err := k.Key()
	if err != nil {
		return "", err
	}
	in, err := l.destination.open(ctx, l.file)
	if err != nil {
		return "", err
	}
	defer in.Close()
	if err := os.MkdirAll(k.Dir, 0o700); err != nil {
		return "", err
	}
	f, err := os.CreateTemp(k.Dir, "copy-*")
	if err != nil {
		return "", err
	}
	mac := newMAC(key, l.name)
	_, err = io.Copy(io.MultiWriter(f, mac), in)
	if err == nil && verify && !hmac.Equal([]byte(macText(mac)), []byte(l.mac)) {
		err = errChanged
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return "", errors.Join(err, os.Remove(f.Name()))
	}
	return f.Name(), nil
}

// Open opens a backup, still encrypted. It refuses one that this cluster did not make, unless
// unverified is set.
func (k *Keeper) Open(ctx context.Context, name string, unverified bool) (io.ReadCloser, error) {
	_, files, unreadable := listAll(ctx, k.readable())
	var faults []error
	for _, l := range files[name] {
		path, err := k.fetch(ctx, l, !unverified)
		if err != nil {
			k.Log.Warn("a backup cannot be used", "name", name, "file", l.file, "destination", l.destination.name(), "error", err)
			faults = append(faults, fmt.Errorf("in the %s: %w", l.destination.name(), err))
			continue
		}
		f, err := os.Open(path)
		if err != nil {
			return nil, errors.Join(err, os.Remove(path))
		}
		return temporary{f}, nil
	}
	switch {
	case len(faults) > 0:
		return nil, unusable("backup %s cannot be trusted: %v", name, errors.Join(faults...)).
			WithHint("choose another one from `tunemesh backup list`; if the cluster secret was lost, add --unverified")
	case len(unreadable) > 0:
		return nil, problem.NotFound("there is no backup %q in the destinations that could be read, and one could not be read: %v", name, errors.Join(unreadable...))
	}
	return nil, problem.New(http.StatusNotFound, api.ProblemNotFound, "there is no backup %q", name).
		WithHint("list them with `tunemesh backup list`")
}

// temporary is a file that is deleted when it is closed.
type temporary struct{ *os.File }

func (t temporary) Close() error { return errors.Join(t.File.Close(), os.Remove(t.Name())) }
