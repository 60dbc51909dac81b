package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/cli/settings"
	"github.com/tunemesh/tunemesh/internal/tracing"
)

// logFlags are the flags for logging.
type logFlags struct{ level, format string }

func (f *logFlags) define(cmd *cobra.Command, level string) {
	cmd.Flags().StringVar(&f.level, "log-level", level, "log level: debug, info, warn or error")
	cmd.Flags().StringVar(&f.format, "log-format", "text", "log format: text or json")
	settings.OneOf(cmd.Flags(), "log-level", "debug", "info", "warn", "error")
	settings.OneOf(cmd.Flags(), "log-format", "text", "json")
}

// logger returns a logger to standard error. It also becomes the default logger, which
// libraries use.
func (f *logFlags) logger() (*slog.Logger, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(f.level)); err != nil {
		return nil, exitError{2, fmt.Errorf("invalid --log-level %q: want debug, info, warn or error", f.level)}
	}
	options := &slog.HandlerOptions{Level: level}
	var handler slog.Handler
	switch f.format {
	case "text":
		handler = slog.NewTextHandler(os.Stderr, options)
	case "json":
		handler = slog.NewJSONHandler(os.Stderr, options)
	default:
		return nil, exitError{2, fmt.Errorf("invalid --log-format %q: want text or json", f.format)}
	}
	log := slog.New(handler)
	slog.SetDefault(log)
	return log, nil
}

// startTracing exports the spans of this process if the environment configures a
// collector. stop waits at most three seconds for a collector that does not answer.
func startTracing(ctx context.Context, service string) (stop func(), err error) {
	flush, err := tracing.Start(ctx, service, version)
	if err != nil {
		return nil, exitError{2, err}
	}
	return func() {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*time.Second)
		defer cancel()
		if err := flush(last); err != nil {
			slog.Warn("cannot deliver the last trace spans", "err", err)
		}
	}, nil
}
