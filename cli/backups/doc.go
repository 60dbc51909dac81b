// Package backups has the commands for snapshots and backups. It encrypts nothing, and never sends the key
// that decrypts a backup.
package backups
