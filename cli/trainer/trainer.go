// Package trainer runs the trainer on this machine: the command `trainer`, and the work behind `dataset preview`,
// `dataset redact` and `model import`. It knows nothing about servers and agents.
package trainer

import (
	"cmp"
	"os"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/internal/tracing"
	"github.com/tunemesh/tunemesh/trainer/builtin"
)

// Command returns `tunemesh trainer`.
func Command(v api.Version) *cobra.Command {
	return &cobra.Command{
		Use:   "trainer STAGE",
		Short: "Run a built-in stage (used by the node agent)",
		Long: `Run one built-in stage. It reads the input document at the path in
TUNEMESH_INPUT, prints events as JSON lines, and writes its result to the path in
TUNEMESH_RESULT. Node agents use this command; docs/stage-contract.md explains
how to run a stage by hand.

Stages: ` + strings.Join(api.KindNames(), ", "),
		Example:   "  TUNEMESH_INPUT=input.json TUNEMESH_RESULT=result.json tunemesh trainer dataset",
		Args:      cobra.ExactArgs(1),
		ValidArgs: api.KindNames(),
		RunE: func(cmd *cobra.Command, args []string) error {
			stage, ok := builtin.Stages[args[0]]
			if !ok {
				return app.Invalid("", "unknown stage %q: choose one of %s", args[0], strings.Join(api.KindNames(), ", "))
			}
			parent := os.Getenv(tracing.EnvParent)
			if in, err := contract.ReadInput(); err == nil {
				parent = cmp.Or(in.TraceParent, parent)
				if in.Devices.CPUCores > 0 {
					runtime.GOMAXPROCS(min(in.Devices.CPUCores, runtime.NumCPU()))
				}
			}
			stop, err := tracing.Start(cmd.Context(), "tunemesh-trainer", v.Version)
			if err != nil {
				return app.Exit(app.ExitUsage, err)
			}
			defer stop()
			ctx, span := tracing.Begin(tracing.Under(cmd.Context(), parent), "stage "+args[0])
			if code := contract.Run(ctx, stage.Run, stage.Source, os.Stdout); code != 0 {
				err = app.Exit(code, nil)
			}
			span.End(err)
			return err
		},
	}
}
