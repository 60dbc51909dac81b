package state

import "github.com/tunemesh/tunemesh/api"

func (c SetBackupSchedule) apply(m *mutation) (Result, error) {
	if err := c.Schedule.Check(); err != nil {
		return Result{}, invalid("", "%v", err)
	}
	row := m.cluster()
	row.Backups = &Backups{Schedule: c.Schedule, ScheduleIndex: m.index, Last: m.view().Backups().Last}
	tableCluster.put(m, &row)
	return Result{}, nil
}

func (c RecordBackup) apply(m *mutation) (Result, error) {
	row, next := m.cluster(), m.view().Backups()
	next.Last = &c.Backup
	row.Backups = &next
	tableCluster.put(m, &row)
	return Result{}, nil
}

// keepSettings keeps the settings and the schedule of the backups of a restored state, unless the
// cluster has its own. So a cluster that was lost and restored works as before.
func (m *mutation) keepSettings(restored clusterRow) {
	row := m.cluster()
	if row.Settings == (api.ClusterSettings{}) {
		row.Settings, row.SettingsIndex = restored.Settings, m.index
	}
	if restored.Backups != nil && (row.Backups == nil || row.Backups.Schedule.Every == "") {
		row.Backups = restored.Backups
	}
	if restored.SignIn != nil && restored.SignIn.Provider != nil && (row.SignIn == nil || row.SignIn.Provider == nil) {
		row.SignIn = row.SignIn.with(func(s *signIn) { s.Provider = restored.SignIn.Provider })
	}
	tableCluster.put(m, &row)
}

// Backups returns the schedule of the backups and the last one.
func (v View) Backups() Backups {
	if r := v.cluster(); r.Backups != nil {
		return *r.Backups
	}
	return Backups{}
}
