package main

import (
	"os"

	"github.com/tunemesh/tunemesh/controlplane/artifacts/s3server"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/nodeagent/launcher"
)

// Hidden subcommands that the program uses to start itself as a child process.
const (
	childS3   = "s3-child"
	childShim = "shim"
	childStep = "doctor-step"
	childRead = "reader"
)

// runChild runs a hidden subcommand. ours is false if the arguments name none.
func runChild(args []string) (code int, ours bool) {
	if len(args) == 0 {
		return 0, false
	}
	switch args[0] {
	case childS3:
		return s3server.Main(), true
	case childShim:
		return launcher.ShimMain(args[1:]), true
	case childRead:
		return reader.Main(previewForAPI), true
	case childStep:
		return stepMain(os.Stdout), true
	}
	return 0, false
}
