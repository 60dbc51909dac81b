package main

import (
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/trainer/lm/memory"
)

// readerFlags are the limits of the processes in which a server reads datasets.
type readerFlags struct {
	memoryMiB int64
	cpu       time.Duration
}

func (f *readerFlags) define(cmd *cobra.Command) {
	cmd.Flags().Int64Var(&f.memoryMiB, "preview-memory-mib", 0,
		"memory in `MiB` for one preview or check of a dataset (0: 1 to 8 GiB, by file size and free memory)")
	cmd.Flags().DurationVar(&f.cpu, "preview-cpu-time", 0,
		"processor `TIME` for one preview or check of a dataset (0: 15s, and 20s for each MiB)")
}

// pool returns a server's readers. self is the path of this program.
func (f readerFlags) pool(self string, log *slog.Logger) *reader.Pool {
	return reader.New(reader.Config{
		Command: []string{self, childRead}, FreeMemory: memory.FreeMemory(), Log: log,
		Limits: reader.Limits{Memory: max(f.memoryMiB, 0) << 20, CPU: max(f.cpu, 0)},
	})
}
