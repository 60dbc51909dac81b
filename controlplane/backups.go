package controlplane

import (
	"path/filepath"

	"github.com/tunemesh/tunemesh/controlplane/backup"
)

func (s *Server) openBackups() {
	s.backups = &backup.Keeper{Config: backup.Config{
		Raft: s.raft, Store: s.raft.Store(), Objects: s.objects, Dir: filepath.Join(s.config.Dir, "backup.tmp"),
		Key: func() ([]byte, error) {
			ring, err := s.keyring()
			return ring.BackupKey(), err
		},
		Program: s.config.Version.Version, Failed: s.metrics.BackupFailed, Clock: clock(), Log: s.log("backup"),
	}}
}
