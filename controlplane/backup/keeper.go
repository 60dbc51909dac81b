package backup

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/snapshot/sealed"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Raft is the consensus of the servers. *consensus.Node implements it.
type Raft interface {
	Apply(ctx context.Context, c state.Command) (state.Result, error)
	// ConsistentRead fails if this server does not lead.
	ConsistentRead(ctx context.Context) error
	Snapshot() (state.View, uint64)
	ID() string
}

// Config configures a Keeper. All fields are required.
type Config struct {
	Raft    Raft
	Store   *state.Store
	Objects Bucket
	// Key returns the key with which the servers authenticate backups.
	Key func() ([]byte, error)
	// Dir is for temporary files. They are encrypted.
	Dir string
	// Program is the version of this program.
	Program string
	// Failed is called after a failed backup.
	Failed func()
	Clock  func() time.Time
	Log    *slog.Logger
}

// Keeper makes and finds backups.
type Keeper struct {
	Config
	busy sync.Mutex // held while a backup is made

	mu       sync.Mutex
	failure  string // why backups have failed since the last success
	failures int
	retryAt  time.Time
}

const (
	poll = time.Second
	// The first retry comes soon. The pauses double up to the longest.
	firstRetry   = 15 * time.Second
	longestRetry = 30 * time.Minute
	// takeTime limits one backup, so that a dead network drive does not block the next.
	takeTime = 10 * time.Minute
	// checkTime limits the check of a destination.
	checkTime = 10 * time.Second
)

// Run makes the scheduled backups while this server leads.
func (k *Keeper) Run(term context.Context) {
	if err := errors.Join(os.RemoveAll(k.Dir), os.MkdirAll(k.Dir, 0o700)); err != nil { // a killed server leaves files
		k.Log.Warn("cannot tidy the folder for unfinished backups", "error", err)
	}
	k.succeeded()
	tick := time.NewTicker(poll)
	defer tick.Stop()
	for {
		if k.due() {
			if _, err := k.take(term, true); err != nil && term.Err() == nil {
				k.failed(err)
			}
		}
		select {
		case <-term.Done():
			return
		case <-tick.C:
		}
	}
}

// due reports whether the next scheduled backup should be made now.
func (k *Keeper) due() bool {
	next := k.next()
	k.mu.Lock()
	defer k.mu.Unlock()
	now := k.Clock()
	return next != nil && !now.Before(*next) && !now.Before(k.retryAt)
}

// next returns when the next backup is due, or nil without a schedule.
func (k *Keeper) next() *time.Time {
	have, now := k.Store.Backups(), k.Clock()
	every := have.Schedule.Interval()
	if every == 0 {
		return nil
	}
	at := now
	// A last backup in the future was made by a server whose clock was wrong.
	if have.Last != nil && !have.Last.TakenAt.After(now.Add(every)) {
		at = have.Last.TakenAt.Add(every)
	}
	return &at
}

func (k *Keeper) succeeded() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.failure, k.failures, k.retryAt = "", 0, time.Time{}
}

func (k *Keeper) failed(err error) {
	k.Failed()
	k.mu.Lock()
	defer k.mu.Unlock()
	wait := min(firstRetry<<min(k.failures, 10), longestRetry)
	k.failure, k.failures, k.retryAt = err.Error(), k.failures+1, k.Clock().Add(wait)
	k.Log.Warn("cannot back up the state; retrying", "error", err, "retry_in", wait)
}

// Now makes a backup outside the schedule. It uses the destinations of the schedule.
func (k *Keeper) Now(ctx context.Context) (api.Backup, error) {
	if k.Store.Backups().Schedule.Every == "" {
		return api.Backup{}, problem.Conflict("the key and the destination of the backups are not configured yet").
			WithHint("choose them with `tunemesh backup schedule`")
	}
	b, err := k.take(ctx, false)
	if _, ok := errors.AsType[*destinationError](err); ok {
		k.failed(err)
		err = problem.New(http.StatusBadGateway, api.ProblemInvalid, "cannot back up the state: %v", err).
			WithHint("correct the cause and try again")
	}
	return b, err
}

// destinationError says that a destination does not take a backup.
type destinationError struct {
	destination string
	err         error
}

func (e *destinationError) Error() string { return e.destination + ": " + e.err.Error() }
func (e *destinationError) Unwrap() error { return e.err }

// take makes a backup, stores it everywhere, records it and deletes old ones. A scheduled backup
// that another leader has stored but not recorded is completed instead.
func (k *Keeper) take(ctx context.Context, scheduled bool) (api.Backup, error) {
	k.busy.Lock()
	defer k.busy.Unlock()
	ctx, cancel := context.WithTimeout(ctx, takeTime)
	defer cancel()
	have := k.Store.Backups()
	if scheduled && !k.due() { // somebody has just made one by hand
		return api.Backup{}, nil
	}
	destinations := k.destinations(have.Schedule)
	var made *written
	var err error
	if scheduled && have.Last != nil {
		made = k.unrecorded(ctx, destinations, have.Last.TakenAt.Add(have.Schedule.Interval()))
	}
	if made == nil {
		if made, err = k.write(have); err != nil {
			return api.Backup{}, err
		}
	}
	defer os.Remove(made.path)
	if err := k.Raft.ConsistentRead(ctx); err != nil { // another server may lead now
		return api.Backup{}, err
	}
	out := api.Backup{Name: made.name, TakenAt: made.at, Bytes: made.bytes}
	for _, d := range destinations {
		if !made.in[d.name()] {
			if e := d.put(ctx, made.file, made.path); e != nil {
				err = errors.Join(err, &destinationError{d.name(), e})
				continue
			}
		}
		out.Places = append(out.Places, d.name())
	}
	if err != nil {
		return out, err
	}
	if _, err := k.Raft.Apply(ctx, state.RecordBackup{Backup: out}); err != nil {
		return out, err
	}
	k.succeeded()
	k.Log.Info("backed up the state", "name", out.Name, "bytes", out.Bytes, "destinations", out.Places)
	if err := k.rotate(ctx, destinations, have.Schedule); err != nil {
		k.Log.Warn("cannot delete old backups", "error", err)
	}
	return out, nil
}

// rotate deletes the backups that the schedule does not keep.
func (k *Keeper) rotate(ctx context.Context, destinations []destination, s api.BackupSchedule) error {
	list, files, unreadable := listAll(ctx, destinations)
	if len(unreadable) > 0 {
		return errors.Join(unreadable...)
	}
	var err error
	for _, name := range expired(list, s.KeepDays, s.KeepWeeks) {
		for _, f := range files[name] {
			err = errors.Join(err, f.destination.remove(ctx, f.file))
		}
	}
	return err
}

func (k *Keeper) destinations(s api.BackupSchedule) []destination {
	var out []destination
	if s.Bucket {
		out = append(out, inBucket{k.Objects})
	}
	if s.Folder != "" {
		out = append(out, inFolder(s.Folder))
	}
	return out
}

// SetSchedule replaces the schedule, unless somebody has changed it after the index. It first checks
// that this server can use it.
func (k *Keeper) SetSchedule(ctx context.Context, s api.BackupSchedule, index uint64) (api.BackupStatus, error) {
	err := s.Check()
	if err == nil && len(s.Recipients) > 0 {
		err = sealed.CheckRecipients(s.Recipients)
	}
	if err != nil {
		return api.BackupStatus{}, unusable("%v", err)
	}
	if s.Every != "" {
		ctx, cancel := context.WithTimeout(ctx, checkTime)
		defer cancel()
		for _, d := range k.destinations(s) {
			if err := d.check(ctx); err != nil {
				return api.BackupStatus{}, unusable("cannot store backups in the %s: %v", d.name(), err).WithHint("nothing was changed")
			}
		}
	}
	if _, err := k.Raft.Apply(ctx, state.IfUnchanged(state.SetBackupSchedule{Schedule: s}, state.KindSchedule, "", index)); err != nil {
		return api.BackupStatus{}, err
	}
	k.succeeded() // try the new destinations at once
	return k.Status(), nil
}

// CheckFolder returns an error if this server could not write to the folder of the backups if it led.
func (k *Keeper) CheckFolder(ctx context.Context) error {
	s := k.Store.Backups().Schedule
	if s.Every == "" || s.Folder == "" {
		return nil
	}
	return inFolder(s.Folder).check(ctx)
}

// Status returns the schedule and how it works.
func (k *Keeper) Status() api.BackupStatus {
	have := k.Store.Backups()
	k.mu.Lock()
	defer k.mu.Unlock()
	return api.BackupStatus{Schedule: have.Schedule, Last: have.Last, NextAt: k.next(), Failure: k.failure}
}

func unusable(format string, args ...any) *problem.Error {
	return problem.New(http.StatusUnprocessableEntity, api.ProblemInvalid, format, args...)
}
