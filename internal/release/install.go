package release

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
)

var (
	// ErrReadOnly means that this user cannot write to the folder of the program.
	ErrReadOnly = errors.New("cannot write to the folder of the program")
	// ErrRolledBack means that the new version did not start.
	ErrRolledBack = errors.New("the old version runs again")
)

// Installation is the program on this machine and the services that run it.
type Installation struct {
	Program  string // its path
	Services Services
	// Started, if set, is called after the services have restarted. It returns an error if the version does not work.
	Started func(ctx context.Context, version string) error
	Out     io.Writer // for progress
}

// old returns where the old program waits until the new one has started.
func (i Installation) old() string { return i.Program + ".old" }

// Interrupted reports whether an upgrade was killed between Replace and the end of Settle.
func (i Installation) Interrupted() bool {
	_, err := os.Lstat(i.old())
	return err == nil
}

// Download puts the program of a release next to the installed one and checks that it runs on this machine.
func (i Installation) Download(ctx context.Context, r *Release) (path string, err error) {
	path = i.Program + ".new"
	archive := path + ".tar.gz"
	defer os.Remove(archive)
	if err := r.Fetch(ctx, Archive(runtime.GOOS, runtime.GOARCH), archive); errors.Is(err, os.ErrPermission) {
		return "", ErrReadOnly
	} else if err != nil {
		return "", err
	}
	if err := Extract(archive, path); err != nil {
		return "", errors.Join(err, os.Remove(path))
	}
	if out, err := exec.CommandContext(ctx, path, "version", "--client").CombinedOutput(); err != nil {
		return "", errors.Join(fmt.Errorf("%s does not run on this machine: %w: %s", r.Version, err, out), os.Remove(path))
	}
	return path, nil
}

// Replace installs the program that Download has returned, and calls Settle.
func (i Installation) Replace(ctx context.Context, fresh, version string) error {
	_ = os.Remove(i.old()) // of an upgrade that was killed
	if err := os.Link(i.Program, i.old()); err != nil {
		return err
	}
	if err := os.Rename(fresh, i.Program); err != nil {
		return errors.Join(err, os.Remove(i.old()))
	}
	return i.Settle(ctx, version)
}

// Settle restarts the services with the new program and removes the old one. If they do not start, it goes back to
// the old one and returns ErrRolledBack.
func (i Installation) Settle(ctx context.Context, version string) error {
	if !i.Services.Any() {
		fmt.Fprintf(i.Out, "Installed %s. Restart the servers and agents that run here.\n", version)
		return os.Remove(i.old())
	}
	fmt.Fprintf(i.Out, "Restart: %s\n", i.Services)
	err := i.Services.restart(ctx)
	if err == nil && i.Started != nil {
		err = i.Started(ctx, version)
	}
	if err == nil {
		fmt.Fprintf(i.Out, "%s runs.\n", version)
		return os.Remove(i.old())
	}
	fmt.Fprintf(i.Out, "%s does not start: %v\nThe old version returns.\n", version, err)
	if err := errors.Join(os.Rename(i.old(), i.Program), i.Services.restart(context.WithoutCancel(ctx))); err != nil {
		return fmt.Errorf("the old version does not start either: %w", err)
	}
	return fmt.Errorf("the upgrade to %s failed; %w", version, ErrRolledBack)
}

// PackageManager returns the program that installed a file, or "".
func PackageManager(path string) string {
	rpm := exec.Command("rpm", "-qf", path)
	rpm.Env = append(os.Environ(), "HOME=/dev/null") // on Debian, it creates a database in the home folder
	switch {
	case strings.Contains(path, "/Cellar/"):
		return "brew"
	case exec.Command("dpkg", "-S", path).Run() == nil:
		return "apt"
	case rpm.Run() == nil:
		return "dnf"
	case exec.Command("apk", "info", "--who-owns", path).Run() == nil:
		return "apk"
	}
	return ""
}
