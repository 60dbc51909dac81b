package controlplane_test

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/api/snapshot"
	"github.com/tunemesh/tunemesh/api/snapshot/sealed"
	"github.com/tunemesh/tunemesh/controlplane"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/trust"
)

func backupKey(t *testing.T) sealed.Key {
	t.Helper()
	key, _, err := sealed.NewKey(time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// decrypted returns the summary of a downloaded backup.
func decrypted(t *testing.T, c *client.Client, key sealed.Key, name string) snapshot.Summary {
	t.Helper()
	var file bytes.Buffer
	if err := c.DownloadBackup(t.Context(), name, false, &file); err != nil {
		t.Fatal(err)
	}
	plain, err := sealed.Open(&file, key)
	if err != nil {
		t.Fatal(err)
	}
	s, err := snapshot.Inspect(plain)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// The leader stops between two scheduled backups. The next leader continues the schedule, and makes no
// backup twice.
func TestTheNextLeaderContinuesTheBackups(t *testing.T) {
	if testing.Short() {
		t.Skip("slow: make suite NAME=full runs it")
	}
	t.Parallel()
	store := startStore(t, t.TempDir())
	defer store.Close()
	first := open(t, withStore(t, store))
	stopFirst := closing(t, first)
	admin, done := user(t, first)
	defer done()
	made, err := admin.CreateToken(t.Context(), api.TokenRequest{Role: api.RoleServer})
	if err != nil {
		t.Fatal(err)
	}
	servers := map[string]*controlplane.Server{"first": first}
	for _, name := range []string{"second", "third"} {
		s := open(t, joining(t, first, name, made.Token))
		defer closing(t, s)()
		servers[name] = s
		admin.AddServers([]string{s.URL()})
	}
	waitUntil(t, "three servers vote", func() bool { return votes(admin, t.Context(), 3) })

	const every = 2 * time.Second
	key, folder := backupKey(t), t.TempDir()
	if _, err := admin.ChangeBackupSchedule(t.Context(),
		api.BackupScheduleChange{Every: new(every.String()), Recipients: key.Recipients(), Folder: &folder}); err != nil {
		t.Fatal(err)
	}
	count := func() int {
		list, err := admin.Backups(t.Context())
		if err != nil || list.Failure != "" {
			t.Fatalf("%v %s", err, list.Failure)
		}
		return len(list.Items)
	}
	waitUntil(t, "two backups are made", func() bool { return count() >= 2 })
	stopFirst()
	before := count()
	waitUntil(t, "the next leader makes three more", func() bool { return count() >= before+3 })

	list, err := admin.Backups(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for i, b := range list.Items {
		if len(b.Places) != 2 {
			t.Errorf("%s is only in %v", b.Name, b.Places)
		}
		if i == 0 {
			continue
		}
		if pause := list.Items[i-1].TakenAt.Sub(b.TakenAt); pause < every {
			t.Errorf("%s was made %s after %s, want every %s", list.Items[i-1].Name, pause, b.Name, every)
		}
	}
	if s := decrypted(t, admin, key, list.Items[0].Name); s.Rows["servers"] != 3 {
		t.Errorf("the newest backup has %v", s.Rows)
	}
	files, err := os.ReadDir(folder)
	if err != nil || len(files) < len(list.Items) {
		t.Errorf("the folder has %d files %v, want %d", len(files), err, len(list.Items))
	}
}

// Whoever can write to the bucket or the folder must not be able to make a cluster restore something
// else. An intact copy in another destination is still used.
func TestAChangedBackupIsRefusedByName(t *testing.T) {
	t.Parallel()
	store := startStore(t, t.TempDir())
	defer store.Close()
	c := withStore(t, store)
	secret := trust.NewSecret().String()
	c.ClusterSecret = secret
	s := open(t, c)
	admin, done := user(t, s)
	key, folder := backupKey(t), t.TempDir()
	if _, err := admin.ChangeBackupSchedule(t.Context(),
		api.BackupScheduleChange{Every: new("24h"), Recipients: key.Recipients(), Folder: &folder}); err != nil {
		t.Fatal(err)
	}
	var b api.Backup
	waitUntil(t, "the first backup is made", func() bool {
		list, err := admin.Backups(t.Context())
		if err == nil && list.Last != nil {
			b = *list.Last
		}
		return b.Name != ""
	})

	paths, err := filepath.Glob(filepath.Join(folder, "*"+b.Name+"*"))
	if err != nil || len(paths) != 1 {
		t.Fatalf("%v %v", paths, err)
	}
	// The attacker knows the public key, so the forgery decrypts perfectly.
	var forged bytes.Buffer
	w, err := sealed.Seal(&forged, key.Recipients())
	if err == nil {
		err = snapshot.Save(w, snapshot.Header{Index: 1}, func(io.Writer) error { return nil })
	}
	if err == nil {
		err = w.Close()
	}
	if err == nil {
		err = os.WriteFile(paths[0], forged.Bytes(), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	decrypted(t, admin, key, b.Name) // from the bucket

	objects, err := artifacts.New(store.Config())
	if err != nil {
		t.Fatal(err)
	}
	defer objects.Close()
	if _, err := objects.PutFile(t.Context(), api.BucketBackups, filepath.Base(paths[0]), paths[0]); err != nil {
		t.Fatal(err)
	}
	err = admin.DownloadBackup(t.Context(), b.Name, false, io.Discard)
	if err == nil || !strings.Contains(err.Error(), b.Name) || !strings.Contains(err.Error(), "changed") {
		t.Errorf("a forged backup: got %v, want an error that names it", err)
	}

	// After the loss of the cluster, a new one with the same secret trusts the old backups.
	intact, err := admin.MakeBackup(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	done()
	closing(t, s)()
	for given, trusted := range map[string]bool{secret: true, trust.NewSecret().String(): false} {
		c := withStore(t, store)
		c.ClusterSecret = given
		s := open(t, c)
		admin, done := user(t, s)
		list, err := admin.Backups(t.Context())
		if err != nil || len(list.Items) != 2 || list.Items[0].Name != intact.Name {
			t.Errorf("the new cluster finds %+v %v", list, err)
		}
		if err := admin.DownloadBackup(t.Context(), intact.Name, false, io.Discard); (err == nil) != trusted {
			t.Errorf("same secret %v: %v", trusted, err)
		}
		if err := admin.DownloadBackup(t.Context(), intact.Name, true, io.Discard); err != nil {
			t.Errorf("unverified: %v", err)
		}
		done()
		closing(t, s)()
	}
}

// A folder that does not exist may be a network drive that is not mounted. Nothing may be written in
// its place.
func TestAMissingFolderIsRefusedAndAFailureIsReported(t *testing.T) {
	t.Parallel()
	s := open(t, config(t, t.TempDir()))
	defer closing(t, s)()
	admin, done := user(t, s)
	defer done()
	folder := filepath.Join(t.TempDir(), "nas")
	schedule := api.BackupScheduleChange{Every: new("1s"), Recipients: backupKey(t).Recipients(), Bucket: new(false), Folder: &folder}
	if _, err := admin.ChangeBackupSchedule(t.Context(), schedule); err == nil || !strings.Contains(err.Error(), folder) {
		t.Errorf("got %v, want an error that names the folder", err)
	}
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := admin.ChangeBackupSchedule(t.Context(), schedule); err != nil {
		t.Fatal(err)
	}
	status := func() api.Status {
		got, err := admin.Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	waitUntil(t, "a backup is made", func() bool { return status().Backups.Last != nil })
	if err := os.RemoveAll(folder); err != nil {
		t.Fatal(err)
	}
	waitUntil(t, "the status names the folder", func() bool {
		for _, a := range status().Attention {
			if strings.Contains(a.Problem, folder) {
				return true
			}
		}
		return false
	})
	if _, err := os.Stat(folder); err == nil {
		t.Error("the folder was created again")
	}
}

// The status says which server does not respond, also when the others have lost their quorum.
func TestTheStatusNamesAServerThatIsDown(t *testing.T) {
	t.Parallel()
	_, second, admin := pair(t)
	var s api.Status
	var err error
	waitUntil(t, "either server leads and both respond", func() bool {
		s, err = admin.Status(t.Context())
		return err == nil && s.Leader != "" && len(s.Servers) == 2 && s.Servers[0].Error == "" && s.Servers[1].Error == ""
	})
	if s.Servers[1].Disk == nil || s.Servers[1].Version != s.Servers[0].Version {
		t.Fatalf("%+v", s)
	}
	closing(t, second)()
	waitUntil(t, "there is no leader", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		s, err = admin.Status(ctx)
		return err == nil && s.Leader == ""
	})
	var problems []string
	for _, a := range s.Attention {
		problems = append(problems, a.Problem)
	}
	if all := strings.Join(problems, "\n"); !strings.Contains(all, "no leader") ||
		!strings.Contains(all, "server second does not respond: connection refused") {
		t.Errorf("needs attention:\n%s", all)
	}
}
