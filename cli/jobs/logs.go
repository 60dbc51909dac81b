package jobs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/view"
)

// logLevels are in ascending order of severity. State changes count as info.
var logLevels = []string{"metric", "info", "warn", "error"}

// logFilter selects events.
type logFilter struct {
	stage  string
	level  string
	follow bool
	tail   int
}

func jobLogs(a *app.App) *cobra.Command {
	var f logFilter
	c := &cobra.Command{
		Use: "logs JOB", Aliases: []string{"log", "events"},
		Short: "Print a job's events",
		Long: `Print a job's events in order: log messages, metrics and state changes. In a pipe, each event is one
line.
With --json: one api.Event per line.`,
		Example: `  tunemesh job logs job_01JDCK3V5W8M2N4P6Q7R8S9T0V --level warn
  tunemesh job logs job_01JDCK3V5W8M2N4P6Q7R8S9T0V -f --stage training
  tunemesh job logs job_01JDCK3V5W8M2N4P6Q7R8S9T0V --json | jq -c 'select(.loss) | [.step, .loss]'`,
		ValidArgsFunction: a.Complete(app.Jobs),
		RunE: a.Online(func(c *app.Call) error {
			if err := app.OneOf(c, "level", strings.ToLower(f.level), logLevels); err != nil {
				return err
			}
			if f.tail > 0 && f.follow {
				return app.Usage(c.Cmd, "--tail cannot be combined with --follow")
			}
			return printLogs(c, f)
		}, app.Jobs),
	}
	c.Flags().BoolVarP(&f.follow, "follow", "f", false, "wait for new events until the job ends")
	c.Flags().StringVar(&f.stage, "stage", "", "only events of this `stage`")
	c.Flags().StringVar(&f.level, "level", "metric", "minimum `level`: metric, info, warn or error")
	app.NaturalVar(c, &f.tail, "tail", 0, "only the last `n` events")
	app.Choices(c, "level", logLevels...)
	return c
}

func (f logFilter) wants(e api.Event) bool {
	if f.stage != "" && e.Stage != f.stage {
		return false
	}
	level := e.Level
	if e.Type == api.EventMetric {
		level = string(e.Type)
	}
	weight := slices.Index(logLevels, level)
	if weight < 0 { // a level of a newer version
		weight = slices.Index(logLevels, "info")
	}
	return weight >= slices.Index(logLevels, strings.ToLower(f.level))
}

func printLogs(c *app.Call, f logFilter) error {
	ctx, stop := signal.NotifyContext(c.Ctx, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	var kept []api.Event
	err := c.Mesh.Events(ctx, c.Args[0], 0, f.follow, func(e api.Event) error {
		switch {
		case !f.wants(e):
			return nil
		case f.tail > 0:
			if kept = append(kept, e); len(kept) > f.tail {
				kept = kept[1:]
			}
			return nil
		}
		return logLine(c, e)
	})
	for _, e := range kept {
		if lineErr := logLine(c, e); lineErr != nil {
			err = lineErr
			break
		}
	}
	switch {
	case errors.Is(err, context.Canceled):
		return &app.Error{Code: app.ExitInterrupted, Silent: true, Cause: err}
	case errors.Is(err, syscall.EPIPE):
		return &app.Error{Code: app.ExitOK, Silent: true}
	}
	return err
}

func logLine(c *app.Call, e api.Event) error {
	if c.JSON {
		return json.NewEncoder(c.Out).Encode(e)
	}
	if c.Screen.Terminal {
		c.Lines(view.LogLines(e, c.Screen.Style, c.Location(), c.Screen.Width, true))
		return nil
	}
	_, err := fmt.Fprintln(c.Out, strings.TrimRight(view.LogLine(e, c.Screen.Style, c.Location()), " "))
	return err
}
