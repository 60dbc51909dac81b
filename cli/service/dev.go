package service

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/examples"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/nodeagent/capability"
)

// Dev returns `tunemesh dev`.
func Dev(v api.Version) *cobra.Command {
	c := localConfig{server: privateServer(v, nil)}
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Start a mesh of one node on this machine",
		Long: `Start a mesh of one node on this machine and run it until Ctrl-C: a control
plane with an object store, and a node agent. All data is in one folder. The next
start with the same folder continues unfinished jobs.

The command also saves a login, so that commands such as "tunemesh job" use this
mesh. If you have logged in to another mesh with "tunemesh login", they keep
using that one, unless you add --server with the address of this mesh.`,
		Example: `  tunemesh dev
  tunemesh dev --data-dir /tmp/try --http-addr 127.0.0.1:8800`,
		Args: cobra.NoArgs,
		RunE: traced("tunemesh", v, func(cmd *cobra.Command) error { return runDev(cmd, c) }),
	}
	f := cmd.Flags()
	f.StringVar(&c.dir, "data-dir", "", "`FOLDER` for all data (default ~/.local/share/tunemesh/dev, or /var/lib/tunemesh/dev for root)")
	f.StringVar(&c.server.HTTPAddr, "http-addr", devAddress, "`ADDRESS` on which to serve the API")
	f.StringVar(&c.server.RaftAddr, "raft-addr", "127.0.0.1:7701", "`ADDRESS` on which to serve Raft")
	f.StringVar(&c.server.GossipAddr, "gossip-addr", anyPort, "`ADDRESS` on which to listen for gossip")
	c.server.define(f)
	c.node.define(f)
	f.StringVar(&c.node.metricsAddr, "metrics-addr", "", "`ADDRESS` on which to serve the agent's /metrics (default: not served)")
	logFlags(cmd, "warn")
	return cmd
}

// devFolder returns the default data folder. Stages of root run as other users, which usually cannot
// reach its home folder.
func devFolder() (string, error) {
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("cannot find a folder for the data: set --data-dir (%w)", err)
	}
	dir := filepath.Join(home, ".local", "share", "tunemesh", "dev")
	if _, err := os.Stat(dir); err == nil || os.Geteuid() != 0 {
		return dir, nil
	}
	if info, err := os.Stat(home); err == nil && info.Mode()&0o001 != 0 {
		return dir, nil
	}
	return "/var/lib/tunemesh/dev", nil
}

// devAddress is where `tunemesh dev` serves its API and the web UI by default.
const devAddress = "127.0.0.1:7700"

// sampleTickets is the name of the file with the sample data, in the data folder.
const sampleTickets = "support-tickets.csv"

func runDev(cmd *cobra.Command, c localConfig) (err error) {
	if c.dir == "" {
		if c.dir, err = devFolder(); err != nil {
			return err
		}
	}
	c.server.Log = slog.Default()
	// Another host name is the sign of a proxy, through which others reach loopback too.
	c.server.PublicMetrics = onLoopback("http://"+c.server.HTTPAddr) && len(c.server.AllowedHosts) == 0
	l, err := startLocal(cmd.Context(), c)
	if err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	fmt.Fprintf(out, "A mesh of one node is running.\n\n")
	token, err := l.server.AdminToken()
	admin := client.New(client.Config{Servers: []string{l.server.URL()}, Token: token, UserAgent: "tunemesh-dev/" + c.server.Version.Version})
	defer admin.Close()
	if code, err := admin.CreateSignInCode(cmd.Context()); err == nil {
		link := api.SignInLink(l.server.URL(), code)
		fmt.Fprintf(out, "  web UI    %s\n            This link signs you in, once. Get another one with: tunemesh open\n", link)
	}
	fmt.Fprintf(out, "  API       %s/docs\n", l.server.URL())
	fmt.Fprintf(out, "  data      %s\n", c.dir)
	if gpu := capability.Detect(cmd.Context(), c.dir).IdleGPU(); gpu != "" {
		fmt.Fprintf(out, "  GPU       To train on the %s, run: tunemesh engine install peft\n", gpu)
	}
	flag := ""
	path, pathErr := app.ContextPath(nil)
	dir, dirErr := filepath.Abs(c.dir)
	if err = errors.Join(pathErr, dirErr, err); err == nil {
		flag, err = saveLogin(out, path, app.Context{Server: l.server.URL(), Token: token, Dev: dir})
	}
	if err != nil {
		slog.Warn("cannot save the login", "error", err)
	}
	fmt.Fprintf(out, "            for other users: tunemesh login %s < %s\n", l.server.URL(), l.server.AdminTokenPath())
	// An installed program has no copy of the repository, so the sample data come with it.
	tickets := filepath.Join(c.dir, sampleTickets)
	if err := atomicfile.WriteFile(tickets, examples.SupportTickets, 0o644); err != nil {
		return errors.Join(fmt.Errorf("write the sample data: %w", err), l.Close())
	}
	fmt.Fprintf(out, "\nNext, in another terminal, with sample data or a file of your own:\n\n  tunemesh job submit%s --watch --dataset %s\n\nCtrl-C stops the mesh. The next start continues unfinished jobs.\n", flag, tickets)
	<-cmd.Context().Done()
	fmt.Fprintln(out, "\nStopping: running stages save a checkpoint. Ctrl-C again stops them at once.")
	err = l.Close()
	if pathErr == nil && dirErr == nil {
		err = errors.Join(err, app.LeaveContext(path, dir))
	}
	return err
}

// saveLogin saves the login for this mesh and says how to use it. It returns the flag that commands
// need if they use another mesh by default.
func saveLogin(out io.Writer, path string, login app.Context) (flag string, err error) {
	current, err := app.AddContext(path, login)
	if err != nil {
		return "", err
	}
	fmt.Fprintf(out, "  login     saved in %s\n", path)
	if current == login {
		return "", nil
	}
	fmt.Fprintf(out, "            Commands still use %s, where you are logged in.\n", current.Server)
	fmt.Fprintf(out, "            To use this mesh, add --server %s, or run: tunemesh login %s\n", login.Server, login.Server)
	return " --server " + login.Server, nil
}
