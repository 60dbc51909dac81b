package talk

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/disk"
	"github.com/tunemesh/tunemesh/cli/format"
)

// chatFlags are the flags of `chat`.
type chatFlags struct {
	local             disk.CacheFlags
	system, precision string
	withBase          bool
	temperature       float32
	maxTokens         int
}

// ChatCommand returns `tunemesh chat`.
func ChatCommand(a *app.App) *cobra.Command {
	var f chatFlags
	c := &cobra.Command{
		Use:   "chat JOB|MODEL|FOLDER [QUESTION]",
		Short: "Talk to a tuned model or a base model",
		Long: `Talk to a model in the terminal. It runs on this machine. The tuned model of a job and base models
of the mesh are downloaded once and verified.

The model is asked in the same way as in its training: the instruction and the chat template are
added for you. Ctrl-C stops an answer, Ctrl-D ends the conversation, and /clear starts a new one.
With QUESTION, or if the input is not a terminal, only the answers are printed.
With --json: an object for each answer.`,
		Example: `  tunemesh chat job_01JDCK3V5W8M2N4P6Q7R8S9T0V --base
  tunemesh chat smollm2 --system "Answer in one sentence." --temperature 0.7
  tunemesh chat ./tuned/adapter "My printer does not answer"`,
		ValidArgsFunction: a.Complete(app.JobsAndModels),
		RunE:              a.Offline(func(c *app.Call) error { return runChat(c, f) }),
	}
	flags := c.Flags()
	flags.BoolVar(&f.withBase, "base", false, "also show the answers of the base model")
	flags.StringVar(&f.system, "system", "", "system message")
	flags.Float32Var(&f.temperature, "temperature", 0, "sampling temperature; 0 always selects the most likely token")
	flags.IntVar(&f.maxTokens, "max-tokens", 1024, "maximum number of tokens of an answer")
	flags.StringVar(&f.precision, "precision", "auto", "precision of the weights: "+strings.Join(contract.ServedPrecisions, ", "))
	flags.StringVar(&f.local.Base, "model", "", "base model of an adapter folder: a folder, or a `name` in the mesh (default: as the adapter says)")
	f.local.AddCacheDir(c)
	return c
}

func runChat(c *app.Call, f chatFlags) error {
	switch {
	case !(f.temperature >= 0 && f.temperature <= 100):
		return app.Usage(c.Cmd, "invalid --temperature %v: want 0 to 100", f.temperature)
	case f.maxTokens < 1:
		return app.Usage(c.Cmd, "invalid --max-tokens %d: want 1 or more", f.maxTokens)
	case !slices.Contains(contract.ServedPrecisions, f.precision):
		return app.Invalid("choose one of "+strings.Join(contract.ServedPrecisions, ", "), "unknown --precision %q", app.Clip(f.precision))
	}
	m, err := findModel(c, c.Args[0], f.local)
	if err != nil {
		return err
	}
	if f.withBase && !m.Tuned() {
		return app.Invalid("leave --base out, or choose the tuned model of a job", "%s is a base model itself", app.Clip(c.Args[0]))
	}
	if c.ScreenOf(c.Err).Terminal {
		fmt.Fprint(c.Err, "Loading "+format.Clean(m.Name)+" ...")
	}
	models, err := c.Load(c.Ctx, app.LoadRequest{LocalModel: m, Precision: f.precision, WithBase: f.withBase})
	if c.ScreenOf(c.Err).Terminal {
		fmt.Fprint(c.Err, "\r"+app.ClearRight)
	}
	if err != nil {
		return err
	}
	defer func() {
		for _, t := range models {
			_ = t.Close()
		}
	}()
	t := &conversation{c: c, f: f, models: models}
	t.clear()
	if len(c.Args) > 1 {
		return t.ask(c.Ctx, c.Args[1])
	}
	return t.run(m.Name)
}
