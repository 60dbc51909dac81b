package cache

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/tunemesh/tunemesh/api/transfer"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/internal/filehash"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// maxDownloads is how often a file is downloaded from the start if its hash is wrong. Another
// try may bring the right content.
const maxDownloads = 3

// fetch downloads an item into blobs and retries if the content is wrong.
func (c *Cache) fetch(ctx context.Context, it Item) error {
	for n := 1; ; n++ {
		err := c.transfer(ctx, it)
		if !errors.Is(err, ErrCorrupt) || n == maxDownloads {
			return err
		}
	}
}

// transfer downloads the missing rest of an item and seals the complete file. It deletes the
// file if the content is wrong.
func (c *Cache) transfer(ctx context.Context, it Item) error {
	path := c.partial(it.SHA256)
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o640)
	if err != nil {
		return fmt.Errorf("cache: %w", err)
	}
	defer f.Close()
	d := transfer.Download{Link: it.URL, Size: it.Size, SHA256: it.SHA256, To: f, Sum: sha256.New()}
	if d.Have, err = io.Copy(d.Sum, f); err != nil { // from an earlier request
		return fmt.Errorf("cache: %w", err)
	}
	err = c.client.Fetch(ctx, &d)
	if errors.Is(err, ErrCorrupt) {
		_ = os.Remove(path)
	}
	if err != nil {
		return fmt.Errorf("cache: %w", err)
	}
	return c.seal(f, it)
}

// seal turns a complete partial file into a blob.
func (c *Cache) seal(f *os.File, it Item) error {
	blob := c.blob(it.SHA256)
	err := os.MkdirAll(filepath.Dir(blob), 0o750)
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = atomicfile.Rename(f.Name(), blob)
	}
	// Set the time last: a blob without it is hashed before use.
	if err == nil {
		err = f.Chmod(0o440)
	}
	if err == nil {
		err = os.Chtimes(blob, sealed, sealed)
	}
	if err != nil {
		return fmt.Errorf("cache: %w", err)
	}
	return nil
}

// hasSum reports whether a file that a stage may have replaced has a SHA-256.
func hasSum(path, want string) bool {
	f, err := stagefile.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	sum, _, err := filehash.Read(context.Background(), f) // an interrupted check would discard a good file
	return err == nil && sum == want
}
