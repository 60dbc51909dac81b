package jobs

import (
	"context"
	"errors"
	"fmt"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/summary"
	"github.com/tunemesh/tunemesh/cli/view"
	"github.com/tunemesh/tunemesh/cli/watch"
	"github.com/tunemesh/tunemesh/internal/human"
)

func jobWatch(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "watch JOB",
		Short: "Watch a job until it ends",
		Long: `Watch a job until it ends: a live view in a terminal, plain lines in a pipe. If the server is
unreachable for a while, the command waits for it. Ctrl-C stops the command, not the job.
The exit code is 0 if the job succeeded and 1 if it failed or was cancelled.
With --json: one object per line, {"event": api.Event} for each event and {"job": api.JobDetail} at
the end.`,
		Example: `  tunemesh job watch job_01JDCK3V5W8M2N4P6Q7R8S9T0V
  tunemesh job watch job_01JDCK3V5W8M2N4P6Q7R8S9T0V | tee job.log
  tunemesh job watch job_01JDCK3V5W8M2N4P6Q7R8S9T0V --json | jq -c .event.loss`,
		ValidArgsFunction: a.Complete(app.Jobs),
		RunE:              a.Online(func(c *app.Call) error { return watchJob(c, c.Args[0]) }, app.Jobs),
	}
}

// watchJob shows a job until it ends and derives the exit code from its state.
func watchJob(c *app.Call, id string) error {
	ctx, stop := signal.NotifyContext(c.Ctx, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	back := "tunemesh job watch " + id
	job, err := watch.Job(ctx, c.Mesh, id, watch.Options{
		Out: c.Out, Screen: &c.Screen, JSON: c.JSON, Now: c.Now,
		Hint: "Ctrl-C stops watching, not the job. To watch again: " + back,
	})
	switch {
	case errors.Is(err, context.Canceled):
		fmt.Fprintf(c.Err, "The job is still running. Watch it again: %s\nStop it: tunemesh job cancel %s\n", back, id)
		return &app.Error{Code: app.ExitInterrupted, Silent: true, Cause: err}
	case errors.Is(err, syscall.EPIPE): // the reader, such as head, has stopped reading
		return &app.Error{Code: app.ExitOK, Silent: true}
	case err != nil:
		return err
	}
	if !c.JSON {
		if err := verdict(c, job); err != nil {
			return err
		}
	}
	if job.State != api.JobSucceeded {
		return &app.Error{Code: app.ExitJobFailed, Silent: true}
	}
	return nil
}

// verdict prints the result of a job: its summary, or what went wrong and what to do
// next.
func verdict(c *app.Call, job api.JobDetail) error {
	c.Println()
	if job.State == api.JobSucceeded {
		return printSummary(c, job)
	}
	explained := false
	next := []string{"Details: tunemesh job show " + job.ID}
	for _, s := range job.Stages {
		if s.Error != nil && s.State == api.StageFailed {
			c.Printf("Stage %s failed after %s:\n", s.Name, human.Plural(max(s.Tries, 1), "attempt"))
			c.Lines(view.ErrorLines(*s.Error, c.Screen.Width, c.Screen.Style))
			next = append(next, nextSteps(*s.Error, job.ID)...)
			explained = true
		}
	}
	if job.Reason != "" && !explained {
		c.Paragraph("", job.Reason)
	}
	if job.State == api.JobCancelled {
		next = append(next, "Resume it: tunemesh job resume "+job.ID)
	}
	c.Lines(next)
	return nil
}

// printSummary prints the results of a finished job. If the artifacts cannot be listed, it
// prints those that the stages reported.
func printSummary(c *app.Call, job api.JobDetail) error {
	artifacts, _ := c.Mesh.Artifacts(c.Ctx, job.ID)
	return summary.Write(c.Out, job, artifacts,
		summary.Options{Width: c.Screen.Width, TableWidth: c.Screen.TableWidth(), Style: c.Screen.Style})
}
