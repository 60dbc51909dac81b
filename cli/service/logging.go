package service

import (
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/settings"
	"github.com/tunemesh/tunemesh/internal/tracing"
)

func logFlags(cmd *cobra.Command, level string) {
	f := cmd.Flags()
	f.String("log-level", level, "log level: debug, info, warn or error")
	f.String("log-format", "text", "log format: text or json")
	settings.OneOf(f, "log-level", "debug", "info", "warn", "error")
	settings.OneOf(f, "log-format", "text", "json")
}

// startLogging sets up the default logger from logFlags. It writes to standard error, and libraries use it too.
func startLogging(cmd *cobra.Command) error {
	var level slog.Level
	if text := cmd.Flag("log-level").Value.String(); level.UnmarshalText([]byte(text)) != nil {
		return app.Invalid("", "invalid --log-level %q: want debug, info, warn or error", text)
	}
	options := &slog.HandlerOptions{Level: level}
	switch format := cmd.Flag("log-format").Value.String(); format {
	case "text":
		slog.SetDefault(slog.New(slog.NewTextHandler(os.Stderr, options)))
	case "json":
		slog.SetDefault(slog.New(slog.NewJSONHandler(os.Stderr, options)))
	default:
		return app.Invalid("", "invalid --log-format %q: want text or json", format)
	}
	return nil
}

// traced runs a service, and exports its spans if the environment names a collector.
func traced(service string, v api.Version, run func(*cobra.Command) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		stop, err := tracing.Start(cmd.Context(), service, v.Version)
		if err != nil {
			return app.Exit(app.ExitUsage, err)
		}
		defer stop()
		return run(cmd)
	}
}
