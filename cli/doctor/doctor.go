// Package doctor checks whether this machine can be a node, for `tunemesh doctor` and before an agent first joins a
// mesh. It reaches servers only through their API.
package doctor

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/settings"
	"github.com/tunemesh/tunemesh/nodeagent"
	"github.com/tunemesh/tunemesh/trainer/trial"
)

// finding is the result of one check.
type finding struct {
	Check  string `json:"check"`
	Status string `json:"status"` // ok, warning or failed
	Detail string `json:"detail"`
	Hint   string `json:"hint,omitempty"`
	// temporary reports whether the problem may go away by itself, such as a server that
	// is still starting.
	temporary bool
}

// diagnosis is what `tunemesh doctor --json` prints.
type diagnosis struct {
	Findings []finding `json:"findings"`
	// LoRABillions is the approximate size of the largest base model that this machine can
	// fine-tune with LoRA, in billions of parameters. It is the maximum of LoRA, which
	// lists the limit of each device.
	LoRABillions float64     `json:"lora_billions"`
	LoRA         []loraLimit `json:"lora"`
	// Step is the result of the trial training step if it succeeded.
	Step *trial.Result `json:"step,omitempty"`
	OK   bool          `json:"ok"`
}

// Command returns `tunemesh doctor`.
func Command(v api.Version) *cobra.Command {
	var dir, token, tokenFile string
	var servers []string
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Check whether this machine can be a node",
		Long: `Check this machine's disk, memory, GPU drivers and training engines, and run one
training step of the bundled model. The command also estimates the largest model
that the CPU and each GPU can fine-tune with LoRA.

With --server, or if this machine already is a node, it also checks the
connection to the server, the clock difference, and access to the object store,
by writing, reading and deleting a test object. The node agent runs the same
checks before it joins a mesh for the first time.

Each problem comes with a hint on how to solve it. The exit code is 1 if a check
failed.
With --json: {"findings": [{"check", "status", "detail", "hint"}], "lora":
[{"device", "memory_bytes", "billions", "billions_int4"}], "lora_billions",
"step", "ok"}; status is ok, warning or failed.`,
		Example: `  tunemesh doctor
  tunemesh doctor --json | jq -r '.findings[] | select(.status == "failed") | .hint'
  tunemesh doctor --server https://10.0.0.5:7700 --token-file node.token`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if tokenFile != "" {
				var err error
				if token, err = settings.ReadSecret(tokenFile); err != nil {
					return err
				}
			}
			if member, err := nodeagent.LoadMembership(dir); err == nil {
				if len(servers) == 0 {
					servers = member.Servers
				}
				token = cmp.Or(token, member.Credential)
			}
			d := newExaminer(v.Version, dir, servers, token).diagnose(cmd.Context())
			if err := cmd.Context().Err(); err != nil {
				return err
			}
			if asJSON {
				if err := app.PrintJSON(cmd.OutOrStdout(), d); err != nil {
					return err
				}
			} else {
				d.print(cmd.OutOrStdout())
			}
			if !d.OK {
				return app.Exit(app.ExitJobFailed, nil)
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVar(&dir, "data-dir", settings.AgentDir, "`FOLDER` with the agent's data")
	f.StringSliceVar(&servers, "server", nil, "base `URL` of a control-plane server")
	f.StringVar(&token, "token", "", "`TOKEN` for the server, from tunemesh token create")
	f.StringVar(&tokenFile, "token-file", "", "`FILE` with the token")
	f.BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func (d diagnosis) print(w io.Writer) {
	for _, f := range d.Findings {
		fmt.Fprintf(w, "%-8s %-8s %s\n", f.Status, f.Check, f.Detail)
		if f.Hint != "" {
			fmt.Fprintf(w, "%-17s %s\n", "", f.Hint)
		}
	}
	fmt.Fprintln(w)
	for _, l := range d.LoRA {
		fmt.Fprintln(w, l)
		if l.Hint != "" {
			fmt.Fprintf(w, "  %s\n", l.Hint)
		}
	}
}

// Preflight runs the checks before the first join and logs the findings. It returns an error if one of them keeps
// this machine from joining. Temporary problems, such as a server that is not ready yet, do not.
func Preflight(ctx context.Context, version, dir string, servers []string, token string, log *slog.Logger) error {
	d := newExaminer(version, dir, servers, token).diagnose(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return d.assess(log)
}

func (d diagnosis) assess(log *slog.Logger) error {
	var failed []string
	for _, f := range d.Findings {
		log.Info("preflight", "check", f.Check, "status", f.Status, "detail", f.Detail, "hint", f.Hint)
		if f.Status == statusFailed && !f.temporary {
			failed = append(failed, f.Check+": "+f.Detail+" ("+f.Hint+")")
		}
	}
	for _, l := range d.LoRA {
		log.Info("preflight", "device", l.Device, "lora_billions", l.Billions, "lora_billions_int4", l.Int4, "hint", l.Hint)
	}
	if len(failed) > 0 {
		return fmt.Errorf("this machine cannot be a node: %s; use --skip-preflight to join anyway", strings.Join(failed, "; "))
	}
	return nil
}
