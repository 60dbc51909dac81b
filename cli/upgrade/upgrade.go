// Package upgrade has the command that replaces this program with a newer release. It drains the node, if this
// machine is one, and leaves the files and the services to internal/release.
package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/mod/semver"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/settings"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/internal/release"
)

// upgrade replaces the program on this machine.
type upgrade struct {
	release.Installation
	version      string // of this program
	key, dir     string
	check, older bool
	timeout      time.Duration
	node         *ownNode // nil if no agent runs as a service here
}

// Command returns `tunemesh upgrade`. releaseKey is the public key that releases must be signed with, or "".
func Command(v api.Version, releaseKey string) *cobra.Command {
	u := upgrade{version: v.Version}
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
			u.Out = cmd.OutOrStdout()
			err := u.run(cmd.Context())
			if errors.Is(err, release.ErrRolledBack) {
				return app.Exit(app.ExitJobFailed, err)
			}
			return err
		},
	}
	f := cmd.Flags()
	f.BoolVar(&u.check, "check", false, "only say what would happen")
	f.BoolVar(&u.older, "allow-older", false, "install the release even if it is older than this program")
	f.DurationVar(&u.timeout, "timeout", 2*time.Hour, "give up if attempts still run on the node after this `duration`")
	f.StringVar(&u.Services.Command, "restart", "", "`COMMAND` that restarts the services (default: systemctl restart, for those that run)")
	f.StringVar(&u.key, "release-key", releaseKey, "public `KEY` of minisign that the release must be signed with")
	f.StringVar(&u.dir, "data-dir", settings.AgentDir, "`FOLDER` with the agent's data")
	f.Lookup("release-key").DefValue = "" // it would fill the help text
	return cmd
}

func (u *upgrade) run(ctx context.Context) error {
	if err := u.prepare(); err != nil {
		return err
	}
	from := cmp.Or(os.Getenv(release.Variable), release.URL)
	r, err := release.Open(ctx, from, u.key)
	if failed, ok := errors.AsType[*url.Error](err); ok && ctx.Err() == nil {
		return app.Unreachable("if this machine needs a proxy, set HTTPS_PROXY; to use a copy of a release, set "+release.Variable+" to the address of its folder",
			"cannot reach the releases at %s: %v", from, failed.Err)
	}
	if err != nil {
		return err
	}
	switch {
	case r.Version == u.version:
		fmt.Fprintf(u.Out, "This is the newest version already: %s\n", u.version)
		if u.check {
			return nil
		}
		return u.finish(ctx)
	case semver.Compare(r.Version, u.version) < 0 && !u.older:
		return app.Refused("to go back, add --allow-older", "the release %s is older than this program, which is %s", r.Version, u.version)
	}
	fmt.Fprintf(u.Out, "Upgrade %s from %s to %s\n", u.Program, u.version, r.Version)
	if u.check {
		return u.explain(ctx)
	}
	fresh, err := u.Download(ctx, r)
	if errors.Is(err, release.ErrReadOnly) {
		return app.Invalid("run the command with sudo", "cannot write to %s", filepath.Dir(u.Program))
	}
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
	return u.Replace(ctx, fresh, r.Version)
}

// finish completes an upgrade to this version that was killed: the services may still run the old
// program, and the node may still be drained.
func (u *upgrade) finish(ctx context.Context) error {
	halfway := u.Interrupted()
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
	fmt.Fprintln(u.Out, "The last upgrade was interrupted. Finish it now.")
	return u.Settle(ctx, u.version)
}

// prepare finds out what is installed on this machine.
func (u *upgrade) prepare() (err error) {
	if runtime.GOOS == "windows" {
		return app.Invalid("download the new release and replace tunemesh.exe yourself",
			"upgrade does not work on Windows, which protects running programs")
	}
	if u.key == "" {
		return app.Invalid("add --release-key with the public key of the releases",
			"this program was built without the key that releases are signed with")
	}
	if u.Program, err = os.Executable(); err != nil {
		return err
	}
	if u.Program, err = filepath.EvalSymlinks(u.Program); err != nil {
		return err
	}
	if manager := release.PackageManager(u.Program); manager != "" {
		return app.Invalid("install the new package with "+manager, "%s belongs to a package", u.Program)
	}
	if u.Services.Command == "" {
		u.Services.Units = release.RunningUnits()
	}
	if u.Services.Any() {
		u.node, err = openOwnNode(u.dir, u.version, u.Out)
	}
	if u.node != nil {
		u.Started = u.node.awaitVersion
	}
	return err
}

func (u *upgrade) explain(ctx context.Context) error {
	if u.node != nil {
		n, err := u.node.get(ctx)
		if err != nil {
			return err
		}
		fmt.Fprintf(u.Out, "  drain the node %s, which now runs %s\n", n.Name, human.Plural(n.Running, "attempt"))
	}
	if u.Services.Any() {
		fmt.Fprintf(u.Out, "  restart: %s\n", u.Services)
	} else {
		fmt.Fprintln(u.Out, "  no service runs here, so nothing is restarted")
	}
	fmt.Fprintln(u.Out, "Nothing was changed.")
	return nil
}
