package cli

import (
	"context"
	"errors"
	"fmt"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/summary"
	"github.com/tunemesh/tunemesh/cli/view"
	"github.com/tunemesh/tunemesh/internal/human"
)

func (a *app) jobWatch() *cobra.Command {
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
		Args:              exactArgs("JOB"),
		ValidArgsFunction: a.complete(jobIDs),
		RunE:              a.online(naming(func(c *call) error { return c.watch(c.args[0]) }, jobKind)),
	}
}

// watch shows a job until it ends and derives the exit code from its state.
func (c *call) watch(id string) error {
	ctx, stop := signal.NotifyContext(c.ctx, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	back := "tunemesh job watch " + id
	job, err := Watch(ctx, c.mesh, id, WatchOptions{
		Out: c.out, Screen: &c.scr, JSON: c.json, Now: c.Now,
		Hint: "Ctrl-C stops watching, not the job. To watch again: " + back,
	})
	switch {
	case errors.Is(err, context.Canceled):
		fmt.Fprintf(c.err, "The job is still running. Watch it again: %s\nStop it: tunemesh job cancel %s\n", back, id)
		return &failure{code: ExitInterrupted, silent: true, cause: err}
	case errors.Is(err, syscall.EPIPE): // the reader, such as head, has stopped reading
		return &failure{code: ExitOK, silent: true}
	case err != nil:
		return err
	}
	if !c.json {
		if err := c.verdict(job); err != nil {
			return err
		}
	}
	if job.State != api.JobSucceeded {
		return &failure{code: ExitJobFailed, silent: true}
	}
	return nil
}

// verdict prints the result of a job: its summary, or what went wrong and what to do
// next.
func (c *call) verdict(job api.JobDetail) error {
	fmt.Fprintln(c.out)
	if job.State == api.JobSucceeded {
		return c.summary(job)
	}
	explained := false
	next := []string{"Details: tunemesh job show " + job.ID}
	for _, s := range job.Stages {
		if s.Error != nil && s.State == api.StageFailed {
			fmt.Fprintf(c.out, "Stage %s failed after %s:\n", s.Name, human.Plural(max(s.Tries, 1), "attempt"))
			c.lines(view.ErrorLines(*s.Error, c.scr.Width, c.scr.Style))
			next = append(next, nextSteps(*s.Error, job.ID)...)
			explained = true
		}
	}
	if job.Reason != "" && !explained {
		fmt.Fprintln(c.out, format.Indent("", format.Clean(job.Reason), c.scr.Width))
	}
	if job.State == api.JobCancelled {
		next = append(next, "Resume it: tunemesh job resume "+job.ID)
	}
	c.lines(next)
	return nil
}

// summary prints the results of a finished job. If the artifacts cannot be listed, it
// prints those that the stages reported.
func (c *call) summary(job api.JobDetail) error {
	artifacts, err := c.mesh.Artifacts(c.ctx, job.ID)
	if err != nil {
		artifacts = nil
	}
	return summary.Write(c.out, job, artifacts, summary.Options{Width: c.scr.Width, TableWidth: c.scr.tableWidth(), Style: c.scr.Style})
}
