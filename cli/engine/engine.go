// Package engine has the commands that install, test and remove the training engines of this machine. It knows
// nothing about the mesh.
package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/settings"
	"github.com/tunemesh/tunemesh/nodeagent/capability"
	"github.com/tunemesh/tunemesh/trainer/engine"
	"github.com/tunemesh/tunemesh/trainer/engine/peft/install"
)

// Command returns `tunemesh engine`.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "engine",
		Short: "Manage the training engines of this machine",
		Long: `An engine runs the training. The engine "native" is part of this program and uses
the CPU. The engine "peft" uses PyTorch, Transformers and PEFT in a separate
Python environment, for CUDA, ROCm, MPS and the CPU.

These commands manage this machine only. To see the engines of other nodes, use
"tunemesh node show".`,
		Args: cobra.NoArgs,
	}
	cmd.AddCommand(listCommand(), installCommand(), downloadCommand(), verifyCommand(), removeCommand())
	return cmd
}

// agentDir returns the value of --data-dir, or else the folder of the system service if it exists.
func agentDir(dataDir string) string {
	if info, err := os.Stat(settings.AgentDir); dataDir == "" && err == nil && info.IsDir() {
		return settings.AgentDir
	}
	return dataDir
}

// enginesDir returns the folder for installed engines.
func enginesDir(dataDir string) (string, error) {
	if dataDir != "" {
		return filepath.Abs(filepath.Join(dataDir, "engines"))
	}
	if named := filepath.SplitList(os.Getenv(contract.EnvEngines)); len(named) > 0 {
		return filepath.Abs(named[0])
	}
	if dir := agentDir(""); dir != "" {
		return filepath.Join(dir, "engines"), nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("cannot find a folder for the engine: set --data-dir (%w)", err)
	}
	return filepath.Join(home, ".local", "share", "tunemesh", "engines"), nil
}

func dataDirFlag(cmd *cobra.Command, dir *string) {
	cmd.Flags().StringVar(dir, "data-dir", "", "`FOLDER` with the agent's data (default: the folder of the system service if it exists, otherwise ~/.local/share/tunemesh, which all agents of this user search)")
}

func listCommand() *cobra.Command {
	var dataDir string
	var asJSON bool
	cmd := &cobra.Command{
		Use: "list", Aliases: []string{"ls"},
		Short: "List the engines and their devices",
		Long:  "List the engines with their devices, or the reason why an engine is not available.\nWith --json: a list of api.Engine.",
		Example: `  tunemesh engine list
  tunemesh engine list --json | jq '.[] | select(.available) | .name'`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			list := capability.Detect(cmd.Context(), agentDir(dataDir)).Engines
			if asJSON {
				return app.PrintJSON(cmd.OutOrStdout(), list)
			}
			return printEngines(cmd.OutOrStdout(), list)
		},
	}
	dataDirFlag(cmd, &dataDir)
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func printEngines(w io.Writer, list []api.Engine) error {
	for _, e := range list {
		words := "not available: " + e.Reason
		if e.Available {
			words = "available on " + strings.Join(e.Devices, ", ")
			if e.Version != "" {
				words += "; " + e.Version
			}
			if e.Reason != "" {
				words += "\n          " + e.Reason
			}
		}
		if _, err := fmt.Fprintf(w, "%-8s  %s\n", e.Name, words); err != nil {
			return err
		}
	}
	return nil
}

func installCommand() *cobra.Command {
	o := install.Options{}
	var dataDir string
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "install peft",
		Short: "Install an engine",
		Long: `Install the engine peft: a Python environment with torch, transformers, peft and
their dependencies. All versions are pinned and their hashes are verified. The
command uses uv if it is installed, otherwise pip, and trains a tiny model at the
end as a test.

If the installation is interrupted, run the same command again to continue. A
running agent detects the new engine within five minutes.
With --json: the manifest of the environment. Progress goes to standard error.`,
		Example: `  tunemesh engine install peft
  tunemesh engine install peft --python python3.12 --accelerator cpu
  tunemesh engine install peft --index-url https://pypi.example.org/simple
  tunemesh engine install peft --wheels /media/usb/wheels
  tunemesh engine install peft --existing /opt/pytorch/bin/python`,
		Args:      engineArg,
		ValidArgs: []string{engine.PEFT},
		RunE: func(cmd *cobra.Command, _ []string) error {
			var err error
			if o.Dir, err = enginesDir(dataDir); err != nil {
				return err
			}
			if err := knownBuild(o.Accelerator); err != nil {
				return err
			}
			out := cmd.OutOrStdout()
			if asJSON {
				out = cmd.ErrOrStderr()
			}
			o.Progress = timed(out)
			m, err := install.Install(cmd.Context(), o)
			if errors.Is(err, context.Canceled) || cmd.Context().Err() != nil {
				return app.Exit(app.ExitInterrupted, errors.New("interrupted; run the same command again to continue"))
			}
			if err != nil {
				return app.InvalidInput(err)
			}
			if asJSON {
				return app.PrintJSON(cmd.OutOrStdout(), m)
			}
			fmt.Fprintf(out, "Installed peft in %s: torch %s on %s\n",
				filepath.Join(o.Dir, engine.PEFT), m.Packages["torch"], strings.Join(m.Devices, ", "))
			if len(m.Devices) == 1 && o.Accelerator != "cpu" && m.Accelerator != "cpu" {
				fmt.Fprintln(out, "WARNING: the GPU cannot be used, so training runs on this machine will use the CPU.")
			}
			for _, note := range m.Notes {
				fmt.Fprintln(out, "Note: "+note)
			}
			return nil
		},
	}
	f := cmd.Flags()
	dataDirFlag(cmd, &dataDir)
	packageFlags(f, &o)
	f.StringVar(&o.Python, "python", "", "Python `INTERPRETER` for the environment, version 3.10 or newer")
	f.StringVar(&o.Existing, "existing", "", "use the packages of this Python `INTERPRETER` instead of installing any")
	f.StringVar(&o.Wheels, "wheels", "", "`FOLDER` with the packages, from tunemesh engine download; no network is needed")
	f.BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// packageFlags define which packages an engine consists of, and where they come from.
func packageFlags(f *pflag.FlagSet, o *install.Options) {
	f.StringVar(&o.IndexURL, "index-url", "", "`URL` of a package index to use instead of PyPI; hashes are still verified")
	f.StringVar(&o.Accelerator, "accelerator", "auto", "build of PyTorch: auto, cpu, cuda, cuda12 (for older drivers and cards), rocm or mps")
	f.StringVar(&o.Requirements, "requirements", "", "`FILE` with your own pinned packages and hashes")
}

func knownBuild(name string) error {
	builds := append([]string{"auto"}, contract.TorchBuilds()...)
	if !slices.Contains(builds, name) {
		return app.Invalid("choose one of "+strings.Join(builds, ", "), "unknown --accelerator %q", name)
	}
	return nil
}

func downloadCommand() *cobra.Command {
	o := install.Options{}
	cmd := &cobra.Command{
		Use:   "download peft FOLDER",
		Short: "Download an engine for machines without a network",
		Long: `Download the packages of the engine peft into a folder, about 3 GB. Copy the folder
to the other machines, and install the engine there with --wheels FOLDER.

The packages fit machines with the same operating system, processor type and
version of Python as this one, and the same version of Tunemesh. If those machines
have an older NVIDIA driver or card, add --accelerator cuda12.`,
		Example: `  tunemesh engine download peft ./wheels
  tunemesh engine download peft ./wheels --python python3.12 --accelerator cuda12`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 2 || args[0] != engine.PEFT {
				return app.Invalid("run `tunemesh engine download peft FOLDER`", "want the name of the engine and a folder")
			}
			return nil
		},
		ValidArgs: []string{engine.PEFT},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := knownBuild(o.Accelerator); err != nil {
				return err
			}
			out := cmd.OutOrStdout()
			o.Progress = func(line string) { fmt.Fprintln(out, line) }
			python, err := install.Download(cmd.Context(), args[1], o)
			if cmd.Context().Err() != nil {
				return app.Exit(app.ExitInterrupted, errors.New("interrupted"))
			}
			if err != nil {
				return app.InvalidInput(err)
			}
			fmt.Fprintf(out, "\nThe packages are in %s. On each machine with Python %s:\n\n  tunemesh engine install peft --wheels FOLDER\n",
				args[1], python[:strings.LastIndexByte(python, '.')])
			return nil
		},
	}
	packageFlags(cmd.Flags(), &o)
	cmd.Flags().StringVar(&o.Python, "python", "", "Python `INTERPRETER` of the version that the other machines have")
	return cmd
}

func removeCommand() *cobra.Command {
	var dataDir string
	cmd := &cobra.Command{
		Use: "remove peft", Aliases: []string{"rm"},
		Short:     "Remove an engine",
		Long:      "Remove the engine and its Python environment. Training runs that use it fail. A running\nagent notices the change within five minutes.",
		Example:   "  tunemesh engine remove peft",
		Args:      engineArg,
		ValidArgs: []string{engine.PEFT},
		RunE: func(cmd *cobra.Command, _ []string) error {
			dir, err := enginesDir(dataDir)
			if err != nil {
				return err
			}
			if err := install.Remove(dir); err != nil {
				return app.InvalidInput(err)
			}
			fmt.Fprintf(cmd.OutOrStdout(), "Removed peft from %s\n", dir)
			return nil
		},
	}
	dataDirFlag(cmd, &dataDir)
	return cmd
}

func engineArg(cmd *cobra.Command, args []string) error {
	hint := fmt.Sprintf("run `%s peft`; the engine native is always available", cmd.CommandPath())
	switch {
	case len(args) != 1:
		return app.Invalid(hint, "want the name of one engine")
	case args[0] != engine.PEFT:
		return app.Invalid(hint, "cannot %s engine %q", cmd.Name(), args[0])
	}
	return nil
}

// timed prints each line of progress with the elapsed seconds.
func timed(w io.Writer) func(line string) {
	started := time.Now()
	return func(line string) { fmt.Fprintf(w, "%5.0f s  %s\n", time.Since(started).Seconds(), line) }
}
