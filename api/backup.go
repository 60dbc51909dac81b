package api

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"
)

// Paths of the operations on backups.
const (
	PathBackups        = "/api/v1/backups"
	PathBackup         = PathBackups + "/{name}"
	PathBackupSchedule = PathBackups + "/schedule"
	PathStoredFiles    = PathBackups + "/stored-files"
)

// BucketBackups is the bucket of the backups. It is not in Buckets: it is created with the first
// backup.
const BucketBackups = "backups"

// BackupSchedule says when and where the leader backs up the control plane's state.
//
//	GET /api/v1/backups/schedule
type BackupSchedule struct {
	Every string `json:"every,omitempty" doc:"time between two backups; empty for no backups" example:"24h"`
	// Recipients are public keys of age. The cluster cannot read its own backups.
	Recipients []string `json:"recipients,omitempty" doc:"public keys of age (age1...); each of their private keys can decrypt the backups"`
	Bucket     bool     `json:"bucket,omitempty" doc:"store backups in the bucket backups of the object store"`
	Folder     string   `json:"folder,omitempty" doc:"store backups in this folder, which all servers should share" example:"/mnt/nas/tunemesh"`
	KeepDays   int      `json:"keep_days,omitempty" doc:"keep one backup a day for this many days, besides those of the last 24 hours" minimum:"0"`
	KeepWeeks  int      `json:"keep_weeks,omitempty" doc:"keep one backup a week for this many weeks" minimum:"0"`
}

// BackupScheduleChange changes a schedule. What is nil stays, and a first schedule gets the defaults.
//
//	PATCH /api/v1/backups/schedule
type BackupScheduleChange struct {
	Every      *string  `json:"every,omitempty" doc:"time between two backups; empty for no more backups" example:"24h"`
	Recipients []string `json:"recipients,omitempty" doc:"public keys of age (age1...); each of their private keys can decrypt the backups"`
	Bucket     *bool    `json:"bucket,omitempty" doc:"store backups in the bucket backups of the object store; true at first"`
	Folder     *string  `json:"folder,omitempty" doc:"also store backups in this folder, which all servers should share; empty for none" example:"/mnt/nas/tunemesh"`
	KeepDays   *int     `json:"keep_days,omitempty" doc:"keep one backup a day for this many days, besides those of the last 24 hours; 14 at first" minimum:"0"`
	KeepWeeks  *int     `json:"keep_weeks,omitempty" doc:"keep one backup a week for this many weeks; 8 at first" minimum:"0"`
}

// FirstBackupSchedule is what a first schedule starts from.
var FirstBackupSchedule = BackupSchedule{Bucket: true, KeepDays: 14, KeepWeeks: 8}

// Of returns a schedule with the changes.
func (c BackupScheduleChange) Of(s BackupSchedule) BackupSchedule {
	if s.Equal(BackupSchedule{}) {
		s = FirstBackupSchedule
	}
	set(&s.Every, c.Every)
	set(&s.Bucket, c.Bucket)
	set(&s.Folder, c.Folder)
	set(&s.KeepDays, c.KeepDays)
	set(&s.KeepWeeks, c.KeepWeeks)
	if c.Recipients != nil {
		s.Recipients = c.Recipients
	}
	return s
}

func set[T any](field, to *T) {
	if to != nil {
		*field = *to
	}
}

// shortestInterval is the shortest time between two backups.
const shortestInterval = time.Second

// Interval returns the time between two backups, or 0 if there are none. The schedule must be valid.
func (s BackupSchedule) Interval() time.Duration {
	d, _ := parseDuration(s.Every)
	return d
}

// Check returns an error if the schedule is invalid. It does not check the recipients.
func (s BackupSchedule) Check() error {
	every, err := parseDuration(s.Every)
	switch {
	case err != nil || s.Every != "" && every < shortestInterval:
		return fmt.Errorf("every is %q, want a time such as 24h or 30m", s.Every)
	case s.KeepDays < 0 || s.KeepWeeks < 0:
		return errors.New("keep_days and keep_weeks must not be negative")
	case s.Folder != "" && !filepath.IsAbs(s.Folder):
		return fmt.Errorf("folder is %q, want an absolute path", s.Folder)
	case every > 0 && len(s.Recipients) == 0:
		return errors.New("recipients are missing: backups contain the cluster's keys, so they are always encrypted")
	case every > 0 && !s.Bucket && s.Folder == "":
		return errors.New("there is no destination for the backups: set bucket, folder or both")
	}
	return nil
}

// Equal reports whether two schedules are the same.
func (s BackupSchedule) Equal(o BackupSchedule) bool {
	return s.Every == o.Every && slices.Equal(s.Recipients, o.Recipients) && s.Bucket == o.Bucket &&
		s.Folder == o.Folder && s.KeepDays == o.KeepDays && s.KeepWeeks == o.KeepWeeks
}

// Backup is an encrypted copy of the control plane's state.
//
//	POST /api/v1/backups          takes one now
//	GET  /api/v1/backups/{name}   downloads it
type Backup struct {
	Name    string    `json:"name" example:"20261222T020000Z"`
	TakenAt time.Time `json:"taken_at"`
	Bytes   int64     `json:"bytes"`
	Places  []string  `json:"places" doc:"its destinations: bucket, folder or both"`
}

// Destinations of a backup.
const (
	BackupInBucket = "bucket"
	BackupInFolder = "folder"
)

// BackupStatus tells whether the schedule works.
type BackupStatus struct {
	Schedule BackupSchedule `json:"schedule"`
	Last     *Backup        `json:"last,omitempty" doc:"the last successful backup"`
	NextAt   *time.Time     `json:"next_at,omitempty"`
	Failure  string         `json:"failure,omitempty" doc:"why backups have failed since the last success"`
}

// Backups lists the stored backups, newest first.
//
//	GET /api/v1/backups
type Backups struct {
	BackupStatus
	Items []Backup `json:"items"`
	Next  string   `json:"next,omitempty" doc:"cursor of the next page; absent on the last page"`
	// Unreadable says which destinations could not be listed.
	Unreadable []string `json:"unreadable,omitempty" doc:"destinations that could not be listed, with the reason"`
}

// StoredFiles asks which files are in the object store. The response lists those that are missing.
//
//	POST /api/v1/backups/stored-files
type StoredFiles struct {
	Files []Artifact `json:"files" maxItems:"1000"`
}
