//go:build linux

package chaos

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/tunemesh/tunemesh/internal/failpoint"
)

// orders is the folder that tells the test build what to do at a failpoint.
func (m *mesh) orders() string { return filepath.Join(m.shared(), "failpoints") }

// order tells the next process that reaches a failpoint what to do there.
func (m *mesh) order(p failpoint.Point, what string) error {
	path := filepath.Join(m.orders(), string(p))
	if err := errors.Join(os.MkdirAll(m.orders(), 0o755), os.WriteFile(path+".new", []byte(what), 0o644)); err != nil {
		return err
	}
	_ = os.Remove(path + ".done") // from the round before
	return os.Rename(path+".new", path)
}

// obeyed waits until a process has reached the failpoint.
func (m *mesh) obeyed(p failpoint.Point, limit time.Duration) error {
	return m.eventually(limit, func() error {
		_, err := os.Stat(filepath.Join(m.orders(), string(p)+".done"))
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("no process reached %s", p)
		}
		return err
	})
}

// remains lists files that a crash left behind and that nothing removes.
func (m *mesh) remains() []string {
	var out []string
	for _, s := range m.servers {
		for _, pattern := range []string{"raft/restore-*", "tmp/*", "raft/snapshots/*.tmp"} {
			found, _ := filepath.Glob(filepath.Join(s.dir, pattern))
			out = append(out, found...)
		}
	}
	for _, a := range m.agents {
		for _, pattern := range []string{"attempts/*", "jobs/*/checkpoints/.restore-*", "jobs/*/checkpoints/*/.tmp-*", "cache/partial/*"} {
			found, _ := filepath.Glob(filepath.Join(a.dir, pattern))
			out = append(out, found...)
		}
	}
	return out
}
