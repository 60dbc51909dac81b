package main

import (
	"context"
	"os"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/service"
	"github.com/tunemesh/tunemesh/controlplane/artifacts/s3server"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/nodeagent/launcher"
	"github.com/tunemesh/tunemesh/trainer/builtin"
	"github.com/tunemesh/tunemesh/trainer/stage/preprocessing"
	"github.com/tunemesh/tunemesh/trainer/trial"
)

// runChild runs a hidden subcommand, with which the program starts itself as a child process. ours is false if the
// arguments name none.
func runChild(args []string) (code int, ours bool) {
	if len(args) == 0 {
		return 0, false
	}
	switch args[0] {
	case service.ChildS3:
		return s3server.Main(), true
	case "shim":
		return launcher.ShimMain(args[1:]), true
	case service.ChildReader:
		return reader.Main(previewForAPI), true
	case trial.Child:
		return trial.Main(os.Stdout), true
	}
	return 0, false
}

// previewForAPI implements the previews of the API. It runs in a reader, never in the server.
func previewForAPI(ctx context.Context, r reader.PreviewRequest) (*contract.Preview, error) {
	return builtin.Preview(ctx, preprocessing.PreviewOptions{
		File: r.Path, Name: r.Name, ModelDir: r.ModelDir, Config: r.Config, Samples: r.Samples, Findings: r.Findings,
	})
}
