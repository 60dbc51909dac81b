package service

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/summary"
	"github.com/tunemesh/tunemesh/cli/watch"
	"github.com/tunemesh/tunemesh/examples"
)

// Demo returns `tunemesh demo`.
func Demo(v api.Version) *cobra.Command {
	var keep string
	var sets []string
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run the whole pipeline on sample data, about a minute",
		Long: `Fine-tune the bundled model on sample support tickets. The command starts a mesh
of one node in a temporary folder and runs the whole pipeline. It redacts the
personal data in the tickets, which a job does only if asked. It then compares
the base model with the tuned one, shows sample answers before and after
training, lists the artifacts, and stops the mesh.

The exit code is 0 only if the tuned model beats both the base model and always
giving the most common answer: the 95 % confidence intervals of both differences
must exclude zero.`,
		Example: `  tunemesh demo
  tunemesh demo --keep ./demo --set training.epochs=1`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runDemo(cmd, v, keep, sets) },
	}
	cmd.Flags().StringVar(&keep, "keep", "", "keep the data in this `FOLDER`, to use later with tunemesh dev --data-dir")
	cmd.Flags().StringArrayVar(&sets, "set", nil, "config setting as `KEY=VALUE`, as in tunemesh job submit; can be repeated")
	return cmd
}

func runDemo(cmd *cobra.Command, v api.Version, keep string, sets []string) (err error) {
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	dir := keep
	if dir == "" {
		if dir, err = os.MkdirTemp("", "tunemesh-demo-"); err != nil {
			return fmt.Errorf("create a folder for the demo: %w", err)
		}
		defer os.RemoveAll(dir)
	}
	started := time.Now()
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	l, err := startLocal(ctx, localConfig{dir: dir, server: privateServer(v, log)})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	fmt.Fprintf(out, "A mesh of one node is running at %s (started in %.1f s).\n", l.server.URL(), time.Since(started).Seconds())

	tickets := filepath.Join(dir, sampleTickets)
	if err := os.WriteFile(tickets, examples.SupportTickets, 0o600); err != nil {
		return fmt.Errorf("write the sample data: %w", err)
	}
	token, err := l.server.AdminToken()
	if err != nil {
		return err
	}
	environment := map[string]string{"TUNEMESH_SERVER": l.server.URL(), "TUNEMESH_TOKEN": token}
	submit := []string{"job", "submit", "--dataset", tickets, "--name", "demo", "--set", "preprocessing.pii=redact"}
	for _, s := range sets {
		submit = append(submit, "--set", s)
	}
	for _, args := range [][]string{{"node", "list"}, submit} {
		fmt.Fprintf(out, "\n$ tunemesh %s\n", strings.Join(args, " "))
		if err := runCommand(cmd, v, environment, args); err != nil {
			return err
		}
	}

	mesh := client.New(client.Config{Servers: []string{l.server.URL()}, Token: token, UserAgent: "tunemesh-demo/" + v.Version})
	jobs, err := mesh.Jobs(ctx)
	if err != nil {
		return fmt.Errorf("find the demo's job: %w", err)
	}
	if len(jobs) == 0 { // the newest comes first: a folder that is kept may have earlier demos
		return errors.New("find the demo's job: there is none")
	}
	fmt.Fprintf(out, "\n$ tunemesh job watch %s\n", jobs[0].ID)
	job, err := watch.Job(ctx, mesh, jobs[0].ID, watch.Options{Out: out, Hint: "Ctrl-C stops the demo"})
	if err != nil {
		return err
	}
	artifacts, err := mesh.Artifacts(ctx, job.ID)
	if err != nil {
		return err
	}
	fmt.Fprintln(out)
	if err := summary.Write(out, job, artifacts, summary.Options{Ending: true}); err != nil {
		return err
	}
	if job.State != api.JobSucceeded {
		return app.Exit(app.ExitJobFailed, fmt.Errorf("the demo's job ended with state %s", job.State))
	}
	fmt.Fprintf(out, "\nThe demo took %.0f s.\n", time.Since(started).Seconds())
	if keep != "" {
		fmt.Fprintf(out, "\nTo explore the job, start its mesh again and open the link that it prints:\n\n  tunemesh dev --data-dir %s\n\n", keep)
		fmt.Fprintf(out, "The job is then at http://%s/jobs/%s\nTo talk to its model: tunemesh chat %s --base\n", devAddress, job.ID, job.ID)
	} else {
		fmt.Fprintln(out, "Its data is deleted now. To keep it: tunemesh demo --keep FOLDER")
	}
	if summary.Verdict(job).Outcome != contract.OutcomeBetter {
		return app.Exit(app.ExitJobFailed, errors.New("the tuned model does not beat the base model and the baseline"))
	}
	return nil
}

// runCommand runs a client command in this process.
func runCommand(parent *cobra.Command, v api.Version, environment map[string]string, args []string) error {
	root := &cobra.Command{Use: "tunemesh", SilenceErrors: true, SilenceUsage: true}
	root.AddCommand(cli.Commands(app.Options{Version: v, Getenv: func(key string) string {
		return cmp.Or(environment[key], os.Getenv(key))
	}})...)
	root.SetArgs(args)
	root.SetOut(parent.OutOrStdout())
	root.SetErr(parent.ErrOrStderr())
	return root.ExecuteContext(parent.Context())
}
