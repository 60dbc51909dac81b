package main

import (
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/settings"
	"github.com/tunemesh/tunemesh/nodeagent"
)

// stageFlags defines what the stages of a node may touch besides their own files.
func stageFlags(cmd *cobra.Command, c *nodeagent.Config) {
	f := cmd.Flags()
	f.StringArrayVar(&c.StageRead, "stage-read", nil, "`FOLDER` that stages may read, besides system folders such as /usr and /opt; can be repeated")
	f.StringArrayVar(&c.StageWrite, "stage-write", nil, "`FOLDER` that stages may change, besides their own; can be repeated")
	f.StringArrayVar(&c.StageEnv, "stage-env", nil, "environment variable for all stages, as `NAME=VALUE`; can be repeated")
	settings.HideValues(f, "stage-env")
	f.IntVar(&c.StageQuota.Processes, "stage-max-processes", 0,
		"maximum `NUMBER` of processes and threads of a stage; 0 means 256 per core, and at least 4096")
	f.Int64Var(&c.StageQuota.FileBytes, "stage-max-file-bytes", 1<<40, "maximum `BYTES` of each file that a stage writes")
	f.BoolVar(&c.ShareAll, "no-stage-isolation", false, "let stages read and change everything that the agent can, also keys and tokens")
}

// loginFolder returns the folder with this user's logins, which no stage may read.
func loginFolder() []string {
	path, err := app.ContextPath(nil)
	if err != nil {
		return nil
	}
	return []string{filepath.Dir(path)}
}
