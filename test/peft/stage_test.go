package peft_test

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/stage/training"
)

// stage does the same as `tunemesh trainer training`.
func stage() int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return contract.Run(ctx, training.Run, "TrainingAgent", os.Stdout)
}
