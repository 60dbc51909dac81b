package state

import "github.com/tunemesh/tunemesh/api"

// SetBackupSchedule replaces the schedule of the backups.
type SetBackupSchedule struct {
	Schedule api.BackupSchedule `json:"schedule"`
}

func init() { register[SetBackupSchedule](protocol{version: 1, since: 1}) }

func (SetBackupSchedule) Kind() string { return "set_backup_schedule" }

func (SetBackupSchedule) object() string { return "cluster/backups" }

func (SetBackupSchedule) within(View) error { return nil }

func (c SetBackupSchedule) apply(m *mutation) (Result, error) {
	if err := c.Schedule.Check(); err != nil {
		return Result{}, invalid("", "%v", err)
	}
	row := m.cluster()
	row.Backups = &Backups{Schedule: c.Schedule, ScheduleIndex: m.index, Last: m.view().Backups().Last}
	tableCluster.put(m, &row)
	return Result{}, nil
}

// RecordBackup records a successful backup, so that the next leader continues the schedule.
type RecordBackup struct {
	Backup api.Backup `json:"backup"`
}

func init() { register[RecordBackup](protocol{version: 1, since: 1}) }

func (RecordBackup) Kind() string { return "record_backup" }

func (c RecordBackup) object() string { return "backup/" + c.Backup.Name }

func (RecordBackup) within(View) error { return nil }

func (c RecordBackup) apply(m *mutation) (Result, error) {
	row, next := m.cluster(), m.view().Backups()
	next.Last = &c.Backup
	row.Backups = &next
	tableCluster.put(m, &row)
	return Result{}, nil
}
