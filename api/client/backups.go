package client

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// Status returns the status of the mesh. Any server can respond.
func (c *Client) Status(ctx context.Context) (api.Status, error) {
	return get[api.Status](ctx, c, api.PathStatus)
}

// Backups lists the backups of the control plane's state.
func (c *Client) Backups(ctx context.Context) (api.Backups, error) {
	var all api.Backups
	err := pages(ctx, c, call{method: http.MethodGet, path: api.PathBackups}, func(p api.Backups) string {
		p.Items = append(all.Items, p.Items...)
		all = p
		return p.Next
	})
	return all, err
}

// MakeBackup backs up the control plane's state now.
func (c *Client) MakeBackup(ctx context.Context) (api.Backup, error) {
	return fetch[api.Backup](ctx, c, call{method: http.MethodPost, path: api.PathBackups, once: true, timeout: 30 * time.Minute})
}

// BackupSchedule returns the schedule of the backups, and whether it works.
func (c *Client) BackupSchedule(ctx context.Context) (api.BackupStatus, error) {
	return get[api.BackupStatus](ctx, c, api.PathBackupSchedule)
}

// ChangeBackupSchedule changes the schedule of the backups.
func (c *Client) ChangeBackupSchedule(ctx context.Context, change api.BackupScheduleChange) (api.BackupStatus, error) {
	return patch[api.BackupStatus](ctx, c, api.PathBackupSchedule, change)
}

// MissingFiles returns those of the files that are not in the object store.
func (c *Client) MissingFiles(ctx context.Context, files []api.Artifact) ([]api.Artifact, error) {
	out, err := post[api.StoredFiles](ctx, c, api.PathStoredFiles, api.StoredFiles{Files: files})
	return out.Files, err
}

// DownloadBackup writes an encrypted backup to w. With unverified, the servers do not check whether
// this cluster made it.
func (c *Client) DownloadBackup(ctx context.Context, name string, unverified bool, w io.Writer) error {
	return c.download(ctx, api.PathBackups+"/"+esc(name), params("unverified", unverified), w)
}
