package jobs

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/internal/wait"
)

// How often to check whether a cancelled stage has saved its checkpoint, and for how long.
const (
	savingPoll     = 250 * time.Millisecond
	savingPatience = 15 * time.Minute
)

func jobCancel(a *app.App) *cobra.Command {
	var why string
	var now bool
	c := &cobra.Command{
		Use:   "cancel JOB",
		Short: "Cancel a job; its training saves a checkpoint first",
		Long: `Cancel a job: running stages save a checkpoint and stop, waiting stages do not start. The command
waits until the checkpoint is in the mesh, so that any node can resume the job from it. With --now,
or after Ctrl-C, it does not wait; the node still saves the checkpoint.
With --json: api.JobDetail.`,
		Example: `  tunemesh job cancel job_01JDCK3V5W8M2N4P6Q7R8S9T0V
  tunemesh job cancel nightly --reason "wrong column"`,
		ValidArgsFunction: a.Complete(app.JobsIn(api.JobPending, api.JobRunning)),
		RunE: a.Online(func(c *app.Call) error {
			job, err := c.Mesh.CancelJob(c.Ctx, c.Args[0], why)
			if err != nil {
				return err
			}
			if !c.JSON {
				c.Printf("Job %s is %s.\n", job.ID, job.State)
			}
			if !now {
				job = awaitCheckpoints(c, job)
			}
			return c.Result(job, nil, func() { c.Note("Resume it: tunemesh job resume " + job.ID) })
		}, app.Jobs),
	}
	c.Flags().StringVar(&why, "reason", "", "reason, shown with the job")
	c.Flags().BoolVar(&now, "now", false, "do not wait until the checkpoint is saved")
	return c
}

// awaitCheckpoints waits until the running stages of a cancelled job that save checkpoints have done
// so. It returns the job with these checkpoints. Errors only end the waiting, because the job is
// cancelled already.
func awaitCheckpoints(c *app.Call, job api.JobDetail) api.JobDetail {
	var said bool
	done := func(a api.Attempt) bool {
		if a.State != api.AttemptCancelled || a.StartedAt == nil || a.StoppedAt != nil {
			return true
		}
		return !slices.ContainsFunc(job.Stages, func(s api.Stage) bool { return s.Fence == a.Fence && savesCheckpoints(s.Kind) })
	}
	for began := time.Now(); ; {
		attempts, err := c.Mesh.Attempts(c.Ctx, job.ID)
		stopping := slices.DeleteFunc(attempts, done)
		switch {
		case c.Ctx.Err() != nil:
			c.Note("The node still saves the checkpoint.")
			return job
		case err != nil:
			c.Note("Cannot tell whether a checkpoint was saved: " + app.Explain(err).Title)
			return job
		case len(stopping) == 0:
			if fresh, err := c.Mesh.Job(c.Ctx, job.ID); err == nil {
				job = fresh
			}
			if said {
				sayCheckpoints(c, job)
			}
			return job
		case time.Since(began) > savingPatience:
			c.Note(fmt.Sprintf("Stage %s is still saving a checkpoint; not waiting any longer.", stopping[0].Stage))
			return job
		}
		if !said {
			said = true
			c.Note(fmt.Sprintf("Stage %s saves a checkpoint and stops. Ctrl-C ends only the waiting.", stopping[0].Stage))
		}
		if node, err := c.Mesh.Node(c.Ctx, stopping[0].NodeID); err == nil && node.Status == api.NodeDisconnected {
			c.Note(fmt.Sprintf("Node %s is disconnected. Stage %s stops when the node is back.", node.Name, stopping[0].Stage))
			return job
		}
		_ = wait.Sleep(c.Ctx, savingPoll) // the next round reports Ctrl-C
	}
}

func savesCheckpoints(kind string) bool { return kind == api.KindTraining || kind == api.KindCustom }

// sayCheckpoints says from where each stopped stage would continue.
func sayCheckpoints(c *app.Call, job api.JobDetail) {
	for _, s := range job.Stages {
		switch n := len(s.Checkpoints); {
		case s.State != api.StageCancelled || s.Attempt == 0 || !savesCheckpoints(s.Kind):
		case n == 0:
			c.Note(fmt.Sprintf("Stage %s has no checkpoint and would start again.", s.Name))
		default:
			c.Note(fmt.Sprintf("Stage %s would continue from checkpoint %s.", s.Name, s.Checkpoints[n-1].Name))
		}
	}
}
