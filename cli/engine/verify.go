package engine

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/trainer/engine"
	"github.com/tunemesh/tunemesh/trainer/engine/peft/verify"
)

func verifyCommand() *cobra.Command {
	var dataDir, device, shape string
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "verify peft",
		Short: "Test an engine on every device and measure its speed",
		Long: `Test the installed engine peft on every device that PyTorch supports. For each
precision of the base model, the command trains 20 steps and compares the losses
with the engine native. It then measures the speed and memory of LoRA training on
a larger model with random weights. It downloads nothing.

With several GPUs it tests the first one. Set CUDA_VISIBLE_DEVICES=1 to test the
second. The exit code is 1 if a test fails.
With --json: the report. Progress goes to standard error.`,
		Example: `  tunemesh engine verify peft
  tunemesh engine verify peft --device cuda --shape 1b
  tunemesh engine verify peft --shape none --json | jq '.devices[].checks'`,
		Args:      engineArg,
		ValidArgs: []string{engine.PEFT},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if _, known := verify.Shapes[shape]; !known && shape != "none" {
				return app.Invalid("choose 135m, 1b or none", "unknown --shape %q", shape)
			}
			if !slices.Contains([]string{"all", "cpu", "cuda", "mps"}, device) {
				return app.Invalid("choose all, cpu, cuda or mps", "unknown --device %q", device)
			}
			folders := contract.EngineFolders(agentDir(dataDir))
			if dataDir != "" { // search only this folder
				dir, err := enginesDir(dataDir)
				if err != nil {
					return err
				}
				folders = []string{dir}
			}
			m, err := contract.FindEngine(folders, engine.PEFT)
			if errors.Is(err, contract.ErrNoEngine) {
				return app.Invalid("install it with `tunemesh engine install peft`, or set --data-dir to the folder of another agent", "the engine peft is not installed")
			}
			if err != nil {
				return fmt.Errorf("engine verify: peft: %w", err)
			}
			scratch, err := verify.Scratch()
			if err != nil {
				return fmt.Errorf("engine verify: %w", err)
			}
			defer os.RemoveAll(scratch)
			o := verify.Options{Engine: m, Shape: shape, Scratch: scratch, Progress: timed(cmd.ErrOrStderr())}
			if device != "all" {
				o.Devices = []string{device}
			}
			report, err := verify.Run(cmd.Context(), o)
			if cmd.Context().Err() != nil {
				return cmd.Context().Err() // hides the error of the interrupted Python process
			}
			if err != nil {
				return err
			}
			if asJSON {
				if err := app.PrintJSON(cmd.OutOrStdout(), report); err != nil {
					return err
				}
			} else {
				report.Print(cmd.OutOrStdout())
			}
			if !report.OK() {
				return app.Exit(app.ExitJobFailed, errors.New("the engine peft failed a test on this machine"))
			}
			return nil
		},
	}
	dataDirFlag(cmd, &dataDir)
	cmd.Flags().StringVar(&device, "device", "all", "device to test: all, cpu, cuda or mps")
	cmd.Flags().StringVar(&shape, "shape", "135m", "size of the model to measure: 135m, 1b or none")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}
