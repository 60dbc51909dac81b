package main

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/tracing"
	"github.com/tunemesh/tunemesh/trainer/inference"
	"github.com/tunemesh/tunemesh/trainer/stage/dataset"
	"github.com/tunemesh/tunemesh/trainer/stage/evaluation"
	"github.com/tunemesh/tunemesh/trainer/stage/export"
	"github.com/tunemesh/tunemesh/trainer/stage/preprocessing"
	"github.com/tunemesh/tunemesh/trainer/stage/training"
	"github.com/tunemesh/tunemesh/trainer/stage/validation"
)

// stages maps the built-in stages to their functions and the agent names in their events.
var stages = map[string]struct {
	run   contract.Stage
	agent string
}{
	"dataset":       {dataset.Run, "DatasetAgent"},
	"validation":    {validation.Run, "ValidationAgent"},
	"preprocessing": {preprocessing.Run, "PreprocessingAgent"},
	"training":      {training.Run, "TrainingAgent"},
	"evaluation":    {evaluation.Run, "EvaluationAgent"},
	"export":        {export.Run, "ExportAgent"},
	"inference":     {inference.Stage, "InferenceAgent"},
}

func newTrainer() *cobra.Command {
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
			stage, ok := stages[args[0]]
			if !ok {
				return exitError{2, fmt.Errorf("unknown stage %q: choose one of %s", args[0], strings.Join(api.KindNames(), ", "))}
			}
			parent := os.Getenv(tracing.EnvParent)
			if in, err := contract.ReadInput(); err == nil {
				parent = cmp.Or(in.TraceParent, parent)
				if in.Devices.CPUCores > 0 {
					runtime.GOMAXPROCS(min(in.Devices.CPUCores, runtime.NumCPU()))
				}
			}
			stop, err := startTracing(cmd.Context(), "tunemesh-trainer")
			if err != nil {
				return err
			}
			defer stop()
			ctx, span := tracing.Begin(tracing.Under(cmd.Context(), parent), "stage "+args[0])
			if code := contract.Run(ctx, stage.run, stage.agent, os.Stdout); code != 0 {
				err = exitError{code: code}
			}
			span.End(err)
			return err
		},
	}
}
