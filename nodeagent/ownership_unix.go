//go:build unix

package nodeagent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/tunemesh/tunemesh/nodeagent/sandbox"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// If stages have users of their own, the folders of an attempt belong to these:
//
//	attempts/FENCE/     agent, and the stage's group may pass: no other stage gets in
//	  in/ input.json    agent, readable for the stage
//	  events.log        agent, writable for the stage
//	  out/ result/ scratch/, and the checkpoints    the stage
//	  everything else   agent only

// handOver gives the files of an attempt to the stage's user.
func (c Config) handOver(p paths, user int) error {
	for _, dir := range []string{c.Dir, filepath.Dir(p.root)} {
		if err := letPass(dir); err != nil {
			return err
		}
	}
	type change struct {
		path  string
		owner int // -1: stays with the agent
		mode  fs.FileMode
	}
	for _, ch := range []change{
		{p.root, -1, 0o710}, {p.input(), -1, 0o640}, {p.events(), -1, 0o620},
		{p.out(), user, 0o700}, {p.results(), user, 0o700}, {p.scratch(), user, 0o700},
	} {
		err := os.Chmod(ch.path, ch.mode) // before the owner changes, which may end the right to do it
		if err == nil {
			err = os.Chown(ch.path, ch.owner, user)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return filepath.WalkDir(p.in(), func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		// The files are links into the cache, whose folder is closed to the stage.
		if d.IsDir() {
			return os.Chmod(path, 0o755)
		}
		return os.Chmod(path, 0o444)
	})
}

// closedTo returns an error if other users cannot reach a folder of the agent, whatever its own mode.
func closedTo(dir string) error {
	for parent := filepath.Dir(dir); ; parent = filepath.Dir(parent) {
		info, err := os.Stat(parent)
		if err != nil {
			return err
		}
		if info.Mode()&0o001 == 0 {
			return fmt.Errorf("other users cannot pass through %s", parent)
		}
		if parent == filepath.Dir(parent) {
			return nil
		}
	}
}

// letPass lets other users pass through a folder of the agent, but not list it.
func letPass(dir string) error {
	info, err := os.Stat(dir)
	if err != nil || info.Mode()&0o011 == 0o011 {
		return err
	}
	return os.Chmod(dir, info.Mode().Perm()|0o011)
}

// handOverCheckpoints gives a stage's checkpoint folder, which may contain files of earlier
// attempts, to the attempt's user.
func (c Config) handOverCheckpoints(ctx context.Context, dir string, user int) error {
	for parent := filepath.Dir(dir); within(parent, c.Dir); parent = filepath.Dir(parent) {
		if err := letPass(parent); err != nil {
			return err
		}
	}
	root, err := stagefile.OpenFolder(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	return stagefile.Walk(ctx, root, ".", func(path string, kind fs.FileMode) error {
		if !kind.IsDir() && !kind.IsRegular() {
			return nil
		}
		f, err := root.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
		if err != nil {
			return err
		}
		defer f.Close()
		info, err := f.Stat()
		if err != nil {
			return err
		}
		owner, links := ownerOf(info)
		if owner == user {
			return nil
		}
		if links > 1 && !info.IsDir() {
			// An earlier attempt may have linked somebody else's file.
			return root.Remove(path)
		}
		return f.Chown(user, user)
	})
}

// takeBack closes the files of an attempt whose process has ended. What it may have left running
// cannot change them any more, and neither can a later stage with the same user id.
func (c Config) takeBack(p paths, checkpoints string, user int) error {
	if user == 0 {
		return nil
	}
	err := os.Chmod(p.root, 0o700)
	info, statErr := os.Lstat(checkpoints)
	if errors.Is(statErr, fs.ErrNotExist) {
		return err
	}
	if err = errors.Join(err, statErr); err != nil {
		return err
	}
	if owner, _ := ownerOf(info); owner != user {
		return nil
	}
	return os.Chown(checkpoints, os.Geteuid(), os.Getegid())
}

// belongsTo reports whether a stage with this user id made a file or could read it anyway. The agent
// must not upload others, which the stage may have linked into its folder. 0 means that the stage
// has the agent's user id.
func belongsTo(info fs.FileInfo, user int) bool {
	owner, _ := ownerOf(info)
	return user == 0 || owner == user || info.Mode()&0o004 != 0
}

func ownerOf(info fs.FileInfo) (user int, links uint64) {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return int(st.Uid), uint64(st.Nlink)
	}
	return -1, 0
}

// deviceGroups returns the groups that may use the machine's GPUs, such as render.
func deviceGroups() []int {
	var groups []int
	for _, path := range gpuFiles() {
		info, err := os.Stat(path)
		if err != nil {
			continue
		}
		st, ok := info.Sys().(*syscall.Stat_t)
		if ok && st.Gid != 0 && info.Mode()&0o060 == 0o060 && !slices.Contains(groups, int(st.Gid)) && !sandbox.IsUser(int(st.Gid)) {
			groups = append(groups, int(st.Gid))
		}
	}
	return groups
}
