package service

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/settings"
	"github.com/tunemesh/tunemesh/cli/table"
)

// Config returns `tunemesh config`, and makes the commands read their settings from the environment and a file too.
func Config(commands ...*cobra.Command) *cobra.Command {
	all := newServices(commands...)
	cmd := &cobra.Command{
		Use:   "config",
		Short: "Show the settings of servers and nodes, and where they come from",
		Long: `The commands controlplane, nodeagent and dev take each setting from a flag, from
the environment, or from a file. These three lines mean the same:

  --data-dir /srv/tunemesh              a flag
  TUNEMESH_DATA_DIR=/srv/tunemesh       the environment
  data_dir: /srv/tunemesh               the file

A flag counts more than the environment, and the environment more than the file.
The file is /etc/tunemesh/SERVICE.yaml, such as /etc/tunemesh/nodeagent.yaml, or
SERVICE.yaml in ~/.config/tunemesh, which counts instead if it exists. --config
FILE and TUNEMESH_CONFIG name another one.

The settings of a job are something else: see "tunemesh job submit --help".`,
	}
	cmd.AddCommand(configShow(all), configExample(all))
	return cmd
}

func configShow(all services) *cobra.Command {
	var effective, asJSON bool
	var pid int
	cmd := &cobra.Command{
		Use: "show [SERVICE] [--effective] [-- FLAGS]", DisableFlagsInUseLine: true,
		Short: "Show settings and where they come from",
		Long: `Show what is set for the services controlplane, nodeagent and dev, or for one of
them, and where: a flag, a variable, or a line of the file. With --effective, show
the defaults too. Secrets are hidden.

The command reads the environment in which you run it. A service of the system has
another one: name its process with --pid. If a service does not run yet, repeat the
flags that it gets after --.
With --json: a list of {"service", "name", "value", "source", "where"}; source is
flag, environment, file or default.`,
		Example: `  tunemesh config show
  tunemesh config show nodeagent --effective
  sudo tunemesh config show --pid $(systemctl show -P MainPID tunemesh-controlplane)
  tunemesh config show controlplane -- --config /srv/lab.yaml --http-addr 10.0.0.5:7700`,
		ValidArgs: all.names(),
		RunE: func(cmd *cobra.Command, args []string) error {
			names, environ := args, os.Environ()
			if i := cmd.ArgsLenAtDash(); i >= 0 {
				names = args[:i]
			}
			flags := args[len(names):]
			if pid != 0 {
				if len(args) > 0 {
					return app.Invalid("leave out the name and the flags", "--pid already names the service")
				}
				var err error
				if names, flags, environ, err = running(pid); err != nil {
					return err
				}
			}
			switch {
			case len(names) > 1 || len(names) == 0 && len(flags) > 0:
				return app.Invalid("run `tunemesh config show nodeagent`", "want the name of one service")
			case len(names) == 1 && !slices.Contains(all.names(), names[0]):
				return app.Invalid("choose one of "+strings.Join(all.names(), ", "), "there is no service %q", names[0])
			case len(names) == 0:
				names = all.names()
			}
			shown, warnings := []settings.Setting{}, []string{}
			for _, s := range all {
				if !slices.Contains(names, s.Name) {
					continue
				}
				if err := s.Flags.Parse(flags); err != nil {
					return app.Invalid("see `tunemesh "+s.Name+" --help`", "%v", err)
				}
				applied, err := all.apply(s.Name, environ)
				if err != nil {
					return err
				}
				warnings = append(warnings, applied.Warnings...)
				for _, now := range applied.Settings {
					if effective || now.Source != settings.Default {
						shown = append(shown, now)
					}
				}
			}
			slices.Sort(warnings)
			for _, w := range slices.Compact(warnings) { // the same for several services
				fmt.Fprintln(cmd.ErrOrStderr(), "Warning:", w)
			}
			if asJSON {
				return app.PrintJSON(cmd.OutOrStdout(), shown)
			}
			return printSettings(cmd.OutOrStdout(), shown)
		},
	}
	cmd.Flags().BoolVar(&effective, "effective", false, "show all settings, also those that have their default")
	cmd.Flags().IntVar(&pid, "pid", 0, "show the settings of the running process with this `NUMBER`")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// running returns the name, the flags and the environment of a service that runs on this machine.
func running(pid int) (service, flags, environ []string, err error) {
	read := func(name string) []string {
		data, e := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, name))
		err = errors.Join(err, e)
		return strings.Split(strings.TrimSuffix(string(data), "\x00"), "\x00")
	}
	argv, environ := read("cmdline"), read("environ")
	if err != nil {
		return nil, nil, nil,
			app.Invalid("check the number, and run the command as root or as the user of the service", "cannot read the settings of process %d", pid)
	}
	if len(argv) < 2 {
		return nil, nil, nil,
			app.Invalid("name the process of `tunemesh controlplane`, `nodeagent` or `dev`", "process %d is not a service of Tunemesh", pid)
	}
	return argv[1:2], argv[2:], environ, nil
}

func printSettings(w io.Writer, list []settings.Setting) error {
	if len(list) == 0 {
		_, err := fmt.Fprintln(w, "Nothing is set: all settings have their defaults, which --effective shows.")
		return err
	}
	t := table.Table{Columns: []table.Column{{Title: "SERVICE"}, {Title: "SETTING"}, {Title: "VALUE"}, {Title: "FROM"}}}
	for _, s := range list {
		from := s.Where
		if s.Source == settings.Default {
			from = strings.TrimSuffix("default: "+s.Where, ": ")
		}
		t.Row(s.Service, s.Name, s.Value, from)
	}
	return t.Write(w, table.Unlimited, format.Style{})
}

func configExample(all services) *cobra.Command {
	return &cobra.Command{
		Use:   "example SERVICE",
		Short: "Print a file with all settings of a service",
		Long: `Print a file with all settings of controlplane, nodeagent or dev, each with an
explanation and its default. All lines are comments, so the file changes nothing
until you edit it.`,
		Example: `  tunemesh config example nodeagent > /etc/tunemesh/nodeagent.yaml
  tunemesh config example dev`,
		ValidArgs: all.names(),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				for _, s := range all {
					if s.Name == args[0] {
						return s.Example(cmd.OutOrStdout())
					}
				}
			}
			return app.Invalid("choose one of "+strings.Join(all.names(), ", "), "want the name of one service")
		},
	}
}

func (all services) names() []string {
	var out []string
	for _, s := range all {
		out = append(out, s.Name)
	}
	return out
}
