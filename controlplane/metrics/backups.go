package metrics

var (
	backupSuccess = desc("tunemesh_backup_last_success_timestamp_seconds", "Unix time of the last successful backup; 0 if there was none. Only on the leader, and only if backups are scheduled.")
	backupEvery   = desc("tunemesh_backup_interval_seconds", "Time between two scheduled backups.")
	backupSize    = desc("tunemesh_backup_size_bytes", "Size of the last successful backup.")
)

// collectBackups reports metrics of the scheduled backups. The replicated state knows the last one, so a
// new leader reports the same values.
func (c Config) collectBackups(gauge gauge) {
	have := c.Store.Backups()
	if !c.Raft().Leader || have.Schedule.Every == "" {
		return
	}
	at, size := 0., 0.
	if have.Last != nil {
		at, size = float64(have.Last.TakenAt.UnixMilli())/1000, float64(have.Last.Bytes)
	}
	gauge(backupSuccess, at)
	gauge(backupEvery, have.Schedule.Interval().Seconds())
	gauge(backupSize, size)
}

// BackupFailed counts a failed backup.
func (m *Metrics) BackupFailed() { m.unsaved.Inc() }
