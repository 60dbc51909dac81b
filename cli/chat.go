package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/format"
)

// Loader loads a model into this process, and with LoadRequest.WithBase also its base model, which
// is then asked in the same way.
type Loader func(ctx context.Context, r LoadRequest) ([]Talker, error)

// LoadRequest is the input of a Loader.
type LoadRequest struct {
	LocalModel
	Precision string // one of contract.ServedPrecisions
	WithBase  bool
}

// Talker is a loaded model.
type Talker interface {
	// Answer answers the last message of a conversation and calls piece with each part of the
	// text. Its error is context.Canceled if ctx ends.
	Answer(ctx context.Context, q Conversation, piece func(string)) (Answer, error)
	// SingleQuestions reports whether the model was trained on single questions. Earlier
	// ones would confuse it.
	SingleQuestions() bool
	Close() error
}

// Conversation is a conversation to continue.
type Conversation struct {
	Messages    []ChatMessage
	Temperature float32
	MaxTokens   int
}

// ChatMessage is a message of the role system, user or assistant.
type ChatMessage struct{ Role, Content string }

// Answer says how an answer ended.
type Answer struct {
	Tokens    int
	CutOff    bool // there was no room for more tokens
	Forgotten int  // number of messages at the beginning that did not fit into the context
}

// chatFlags are the flags of `chat`.
type chatFlags struct {
	local             localFlags
	system, precision string
	withBase          bool
	temperature       float32
	maxTokens         int
}

func (a *app) chatCommand() *cobra.Command {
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
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return usage(c, "missing JOB, MODEL or FOLDER")
			}
			return surplus(c, args, 2)
		},
		ValidArgsFunction: a.complete(func(ctx context.Context, m Mesh, args []string) ([]string, error) {
			models, err1 := modelNames(ctx, m, args)
			jobs, err2 := jobIDs(ctx, m, args)
			return append(jobs, models...), errors.Join(err1, err2)
		}),
		RunE: a.offline(func(c *call) error { return c.chat(f) }),
	}
	flags := c.Flags()
	flags.BoolVar(&f.withBase, "base", false, "also show the answers of the base model")
	flags.StringVar(&f.system, "system", "", "system message")
	flags.Float32Var(&f.temperature, "temperature", 0, "sampling temperature; 0 always selects the most likely token")
	flags.IntVar(&f.maxTokens, "max-tokens", 1024, "maximum number of tokens of an answer")
	flags.StringVar(&f.precision, "precision", "auto", "precision of the weights: "+strings.Join(contract.ServedPrecisions, ", "))
	flags.StringVar(&f.local.base, "model", "", "base model of an adapter folder: a folder, or a `name` in the mesh (default: as the adapter says)")
	f.local.addCacheDir(c)
	return c
}

func (c *call) chat(f chatFlags) error {
	switch {
	case !(f.temperature >= 0 && f.temperature <= 100):
		return usage(c.cmd, "invalid --temperature %v: want 0 to 100", f.temperature)
	case f.maxTokens < 1:
		return usage(c.cmd, "invalid --max-tokens %d: want 1 or more", f.maxTokens)
	case !slices.Contains(contract.ServedPrecisions, f.precision):
		return invalid("choose one of "+strings.Join(contract.ServedPrecisions, ", "), "unknown --precision %q", clip(f.precision))
	}
	m, err := c.localModel(c.args[0], f.local)
	if err != nil {
		return err
	}
	if f.withBase && !m.Tuned() {
		return invalid("leave --base out, or choose the tuned model of a job", "%s is a base model itself", clip(c.args[0]))
	}
	if c.Screen(c.err).Terminal {
		fmt.Fprint(c.err, "Loading "+format.Clean(m.Name)+" ...")
	}
	models, err := c.Load(c.ctx, LoadRequest{LocalModel: m, Precision: f.precision, WithBase: f.withBase})
	if c.Screen(c.err).Terminal {
		fmt.Fprint(c.err, "\r"+clearRight)
	}
	if err != nil {
		return err
	}
	defer func() {
		for _, t := range models {
			_ = t.Close()
		}
	}()
	t := &talk{c: c, f: f, models: models}
	t.clear()
	if len(c.args) > 1 {
		return t.ask(c.ctx, c.args[1])
	}
	return t.run(m.Name)
}
