package worker

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path"
	"slices"
	"strconv"
	"sync"

	"github.com/tunemesh/tunemesh/internal/filehash"
	"github.com/tunemesh/tunemesh/nodeagent/launcher"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/remote"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// checkpoints tracks which entries of the checkpoint folder the agent has. It compares names, sizes
// and times, because hashing large files takes long.
type checkpoints struct {
	part string
	dir  string

	mu   sync.Mutex
	have map[string]string // fingerprints by name
}

// fingerprint describes the files of an entry.
func (c *checkpoints) fingerprint(ctx context.Context, name string) (string, error) {
	h := sha256.New()
	err := eachFile(ctx, c.dir, name, func(_ *os.Root, f stagefile.File) error {
		fmt.Fprintf(h, "%s\x00%d\x00%d\x00", f.Path, f.Size, f.Modified.UnixNano())
		return nil
	})
	return hex.EncodeToString(h.Sum(nil)), err
}

// eachFile calls visit for the regular files at or below name in a folder, unless they are refused.
// Links may lead to files of the machine, so only those that stay within the folder are followed.
func eachFile(ctx context.Context, dir, name string, visit func(*os.Root, stagefile.File) error) error {
	root, err := stagefile.OpenFolder(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	if _, err := root.Stat(name); err != nil {
		return errors.Join(fs.ErrNotExist, err) // also a link that leads out of the folder
	}
	list := stagefile.Listing{Root: root, SkipBrokenLinks: true}
	files, err := list.Add(ctx, name)
	if err == nil {
		err = list.Check()
	}
	for i := 0; err == nil && i < len(files); i++ {
		err = visit(root, files[i])
	}
	return err
}

// remember records that the agent has the entries that lie in the folder now.
func (c *checkpoints) remember(ctx context.Context) error {
	entries, err := os.ReadDir(c.dir)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range entries {
		if c.have[e.Name()], err = c.fingerprint(ctx, e.Name()); err != nil {
			return err
		}
	}
	return nil
}

func (c *checkpoints) names() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var names []string
	for name := range c.have {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// forget deletes a checkpoint that the agent has deleted, unless it has changed since.
func (c *checkpoints) forget(ctx context.Context, name string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	now, err := c.fingerprint(ctx, name)
	known := c.have[name]
	delete(c.have, name)
	if err != nil || now != known {
		return nil // the command has deleted or replaced it
	}
	return stagefile.RemoveAll(path.Join(c.dir, name))
}

// sendCheckpoint sends an entry of the checkpoint folder, unless the agent has it. An entry that has
// disappeared is no error: the stage has deleted it.
func (w *worker) sendCheckpoint(ctx context.Context, name string) error {
	c := w.checkpoints
	if c == nil {
		return nil
	}
	now, err := c.fingerprint(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if errors.Is(err, stagefile.ErrExcessive) {
		w.log.Warn("refusing checkpoint", "checkpoint", name, "error", err)
		return nil
	}
	if err != nil {
		return err
	}
	c.mu.Lock()
	known := c.have[name] == now
	c.mu.Unlock()
	if known {
		return nil
	}
	err = w.sendTree(ctx, c.part, c.dir, name)
	if err == nil {
		err = w.agent.call(ctx, http.MethodPost, "commit", url.Values{"part": {c.part}, "name": {name}}, nil, &struct{}{})
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	c.mu.Lock()
	c.have[name] = now
	c.mu.Unlock()
	return nil
}

// sendRest sends everything that the command has written, after it has ended.
func (w *worker) sendRest(ctx context.Context, parts []launcher.Part) error {
	if c := w.checkpoints; c != nil {
		entries, err := os.ReadDir(c.dir)
		if err != nil {
			return err
		}
		// Many entries must not get around the limits for one.
		if _, err := c.fingerprint(ctx, "."); errors.Is(err, stagefile.ErrExcessive) {
			w.log.Warn("refusing the remaining checkpoints", "error", err)
			entries = nil
		}
		for _, e := range entries {
			if err := w.sendCheckpoint(ctx, e.Name()); err != nil {
				return err
			}
		}
	}
	for _, part := range parts { // in the agent's order: the result comes last
		if part.Use != launcher.UseWrite {
			continue
		}
		if err := w.sendTree(ctx, part.Name, w.paths.part(part.Name), "."); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// sendTree sends the regular files at or below name in a folder.
func (w *worker) sendTree(ctx context.Context, part, dir, name string) error {
	return eachFile(ctx, dir, name, func(root *os.Root, listed stagefile.File) error {
		f, err := stagefile.OpenIn(root, listed.Path)
		if err != nil {
			return err
		}
		defer f.Close()
		return w.sendFile(ctx, part, listed.Path, f, listed.Size)
	})
}

// sendFile sends a file in pieces. The agent says what it has, also after either side has restarted.
func (w *worker) sendFile(ctx context.Context, part, name string, f *os.File, size int64) error {
	sum, size, err := filehash.Read(ctx, io.NewSectionReader(f, 0, size))
	if err != nil {
		return err
	}
	query := url.Values{"part": {part}, "name": {name}, "size": {strconv.FormatInt(size, 10)}, "sha256": {sum}}
	buf := make([]byte, min(size, remote.PieceSize))
	for at, resends := int64(0), 0; ; {
		n, err := f.ReadAt(buf[:min(size-at, int64(len(buf)))], at)
		if err == io.EOF {
			return fmt.Errorf("%s shrinks while it is sent", name)
		}
		if err != nil {
			return err
		}
		query.Set("offset", strconv.FormatInt(at, 10))
		var have remote.Have
		if err := w.agent.call(ctx, http.MethodPut, "file", query, buf[:n], &have); err != nil {
			return err
		}
		if have.Bytes == size {
			return nil
		}
		if have.Bytes == 0 && at > 0 { // the agent has dropped it: it had another hash
			if resends++; resends == 3 {
				return fmt.Errorf("%s changes while it is sent", name)
			}
		}
		at = have.Bytes
	}
}
