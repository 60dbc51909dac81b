package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/mod/semver"

	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/internal/release"
)

// releaseKey is the public key that releases must be signed with. The linker sets it.
var releaseKey string

// upgrade replaces the program on this machine.
type upgrade struct {
	key, dir, restart string
	check, older      bool
	timeout           time.Duration
	out               io.Writer
	program           string // path of the program to replace
	services          daemons
	node              *ownNode // nil if no agent runs as a service here
}

func newUpgrade() *cobra.Command {
	u := upgrade{}
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Replace this program by the newest release, and restart its services",
		Long: `Download the newest release, check its signature and checksum, and replace this
program. If this machine is a node, it is drained first: the command waits until no
attempt runs here any more. Then it restarts the services and puts the node back to work.
If the new version does not start, the old one returns.

The release comes from ` + release.Variable + `, the URL of a folder that holds its
files, or else from the address that was built in. An older release is refused.`,
		Example: `  tunemesh upgrade --check
  sudo tunemesh upgrade
  TUNEMESH_RELEASES=https://mirror.lab/tunemesh sudo -E tunemesh upgrade --timeout 8h`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			u.out = cmd.OutOrStdout()
			return u.run(cmd.Context())
		},
	}
	f := cmd.Flags()
	f.BoolVar(&u.check, "check", false, "only say what would happen")
	f.BoolVar(&u.older, "allow-older", false, "install the release even if it is older than this program")
	f.DurationVar(&u.timeout, "timeout", 2*time.Hour, "give up if attempts still run on the node after this `duration`")
	f.StringVar(&u.restart, "restart", "", "`COMMAND` that restarts the services (default: systemctl restart, for those that run)")
	f.StringVar(&u.key, "release-key", releaseKey, "public `KEY` of minisign that the release must be signed with")
	f.StringVar(&u.dir, "data-dir", serviceDir, "`FOLDER` with the agent's data")
	f.Lookup("release-key").DefValue = "" // it would fill the help text
	return cmd
}

func (u *upgrade) run(ctx context.Context) error {
	if err := u.prepare(); err != nil {
		return err
	}
	from := cmp.Or(os.Getenv(release.Variable), release.URL)
	r, err := release.Open(ctx, from, u.key)
	var unanswered *url.Error
	if errors.As(err, &unanswered) && ctx.Err() == nil {
		return app.Unreachable("if this machine needs a proxy, set HTTPS_PROXY; to use a copy of a release, set "+release.Variable+" to the address of its folder",
			"cannot reach the releases at %s: %v", from, unanswered.Err)
	}
	if err != nil {
		return err
	}
	switch {
	case r.Version == version:
		fmt.Fprintf(u.out, "This is the newest version already: %s\n", version)
		if u.check {
			return nil
		}
		return u.finish(ctx)
	case semver.Compare(r.Version, version) < 0 && !u.older:
		return app.Refused("to go back, add --allow-older", "the release %s is older than this program, which is %s", r.Version, version)
	}
	fmt.Fprintf(u.out, "Upgrade %s from %s to %s\n", u.program, version, r.Version)
	if u.check {
		return u.explain(ctx)
	}
	fresh, err := u.download(ctx, r)
	if err != nil {
		return err
	}
	defer os.Remove(fresh)
	if u.node != nil {
		if err := u.node.drain(ctx, u.timeout); err != nil {
			return err
		}
		defer u.node.undrain()
	}
	return u.replace(ctx, fresh, r.Version)
}

// finish completes an upgrade to this version that was killed: the services may still run the old
// program, and the node may still be drained.
func (u *upgrade) finish(ctx context.Context) error {
	_, err := os.Lstat(u.old())
	halfway := err == nil
	if u.node != nil {
		if node, err := u.node.get(ctx); !halfway && (err != nil || !node.OwnDrain) {
			return nil
		}
		if err := u.node.drain(ctx, u.timeout); err != nil {
			return err
		}
		defer u.node.undrain()
	}
	if !halfway {
		return nil
	}
	fmt.Fprintln(u.out, "The last upgrade was interrupted. Finish it now.")
	return u.settle(ctx, version)
}

// old returns where the old program waits until the new one has started.
func (u *upgrade) old() string { return u.program + ".old" }

// prepare finds out what is installed on this machine.
func (u *upgrade) prepare() (err error) {
	if runtime.GOOS == "windows" {
		return app.Invalid("download the new release and replace tunemesh.exe yourself", "upgrade does not work on Windows, which protects running programs")
	}
	if u.key == "" {
		return app.Invalid("add --release-key with the public key of the releases", "this program was built without the key that releases are signed with")
	}
	if u.program, err = os.Executable(); err != nil {
		return err
	}
	if u.program, err = filepath.EvalSymlinks(u.program); err != nil {
		return err
	}
	if manager := packageManager(u.program); manager != "" {
		return app.Invalid("install the new package with "+manager, "%s belongs to a package", u.program)
	}
	u.services = daemons{command: u.restart}
	if u.restart == "" {
		u.services.units = runningUnits()
	}
	if u.services.any() {
		u.node, err = openOwnNode(u.dir, u.out)
	}
	return err
}

// packageManager returns the program that installed a file, or "".
func packageManager(path string) string {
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

func (u *upgrade) explain(ctx context.Context) error {
	if u.node != nil {
		n, err := u.node.get(ctx)
		if err != nil {
			return err
		}
		fmt.Fprintf(u.out, "  drain the node %s, which now runs %s\n", n.Name, human.Plural(n.Running, "attempt"))
	}
	if u.services.any() {
		fmt.Fprintf(u.out, "  restart: %s\n", u.services)
	} else {
		fmt.Fprintln(u.out, "  no service runs here, so nothing is restarted")
	}
	fmt.Fprintln(u.out, "Nothing was changed.")
	return nil
}

// download puts the new program next to the old one and checks that it runs on this machine.
func (u *upgrade) download(ctx context.Context, r *release.Release) (path string, err error) {
	path = u.program + ".new"
	archive := path + ".tar.gz"
	defer os.Remove(archive)
	if err := r.Fetch(ctx, release.Archive(runtime.GOOS, runtime.GOARCH), archive); err != nil {
		if errors.Is(err, os.ErrPermission) {
			return "", app.Invalid("run the command with sudo", "cannot write to %s", filepath.Dir(u.program))
		}
		return "", err
	}
	if err := release.Extract(archive, path); err != nil {
		return "", errors.Join(err, os.Remove(path))
	}
	if out, err := exec.CommandContext(ctx, path, "version", "--client").CombinedOutput(); err != nil {
		return "", errors.Join(fmt.Errorf("%s does not run on this machine: %w: %s", r.Version, err, out), os.Remove(path))
	}
	return path, nil
}

// replace puts the new program into the place of the old one and restarts the services.
func (u *upgrade) replace(ctx context.Context, fresh, version string) error {
	old := u.old()
	_ = os.Remove(old) // of an upgrade that was killed
	if err := os.Link(u.program, old); err != nil {
		return err
	}
	if err := os.Rename(fresh, u.program); err != nil {
		return errors.Join(err, os.Remove(old))
	}
	return u.settle(ctx, version)
}

// settle restarts the services with the new program, and removes the old one or returns to it.
func (u *upgrade) settle(ctx context.Context, version string) error {
	old := u.old()
	if !u.services.any() {
		fmt.Fprintf(u.out, "Installed %s. Restart the servers and agents that run here.\n", version)
		return os.Remove(old)
	}
	fmt.Fprintf(u.out, "Restart: %s\n", u.services)
	err := u.start(ctx, version)
	if err == nil {
		fmt.Fprintf(u.out, "%s runs.\n", version)
		return os.Remove(old)
	}
	fmt.Fprintf(u.out, "%s does not start: %v\nThe old version returns.\n", version, err)
	back := context.WithoutCancel(ctx)
	if failed := errors.Join(os.Rename(old, u.program), u.services.start(back)); failed != nil {
		return fmt.Errorf("the old version does not start either: %w", failed)
	}
	return exitError{1, fmt.Errorf("the upgrade to %s failed; the old version runs again", version)}
}

func (u *upgrade) start(ctx context.Context, version string) error {
	if err := u.services.start(ctx); err != nil {
		return err
	}
	if u.node == nil {
		return nil
	}
	return u.node.awaitVersion(ctx, version)
}
