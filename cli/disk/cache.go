package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/internal/human"
)

// downloadsKeptFor is how long downloads stay on this machine after their last use.
const downloadsKeptFor = 24 * time.Hour

// downloads are the folders of the cache, with a reason to remove what is in them.
var downloads = []struct{ folder, reason string }{
	{"models", "a downloaded copy of a base model"},
	{"jobs", "a downloaded copy of a tuned model"},
	{"hub", "a download from a model hub"},
}

// OldDownloads returns what was downloaded to this machine for commands such as chat, and not used
// for a day. With remove set, it removes the files.
func OldDownloads(c *app.Call, f CacheFlags, remove bool) (items []api.GarbageItem, err error) {
	for _, d := range downloads {
		dir, err := CacheFolder(c, f, d.folder, "")
		if err != nil {
			return nil, err
		}
		entries, err := os.ReadDir(dir)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			path := filepath.Join(dir, e.Name())
			item := api.GarbageItem{Kind: "download", Reason: d.reason}
			used, err := lastChange(path, &item)
			if err != nil {
				return nil, err
			}
			idle := c.Now().Sub(used)
			if idle < downloadsKeptFor || item.Files == 0 {
				continue
			}
			switch d.folder {
			case "jobs":
				item.ID, _, _ = strings.Cut(e.Name(), "-")
			case "hub":
				item.ID = strings.ReplaceAll(e.Name(), "--", "/")
			}
			item.Reason += ", not used for " + human.Plural(idle/(24*time.Hour), "day")
			if remove {
				if err := os.RemoveAll(path); err != nil {
					return items, err
				}
			}
			items = append(items, item)
		}
	}
	return items, nil
}

// lastChange adds the files of a folder to an item, and returns when one of them or the folder was last
// changed.
func lastChange(dir string, item *api.GarbageItem) (last time.Time, err error) {
	err = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		if info.ModTime().After(last) {
			last = info.ModTime()
		}
		if info.Mode().IsRegular() {
			item.Files++
			item.Bytes += info.Size()
		}
		return nil
	})
	return last, err
}

// CacheFlags are the flags of commands that load a model.
type CacheFlags struct{ Base, cacheDir string }

// AddCacheDir defines --cache-dir.
func (f *CacheFlags) AddCacheDir(c *cobra.Command) {
	c.Flags().StringVar(&f.cacheDir, "cache-dir", "", "`folder` for downloaded models (default: tunemesh in the user's cache folder)")
}

// CacheFolder returns the path of a download in the cache, or without a name that of all of its kind.
func CacheFolder(c *app.Call, f CacheFlags, kind, name string) (string, error) {
	cache := f.cacheDir
	if cache == "" {
		user, err := os.UserCacheDir()
		if err != nil {
			return "", app.Invalid("choose a folder with --cache-dir", "cannot find a folder for downloaded models: %s", err)
		}
		cache = filepath.Join(user, "tunemesh")
	}
	dir := filepath.Join(cache, kind, name)
	if name != "" {
		_ = os.Chtimes(dir, time.Time{}, c.Now()) // tells gc that it is in use; it may not exist yet
	}
	return dir, nil
}
