package inference

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/trainer/inference"
	"github.com/tunemesh/tunemesh/trainer/inference/inferencepb"
)

// generateFlags holds the flags of `inference generate`.
type generateFlags struct {
	addr, keyFile, system string
	raw, json             bool
	in                    inferencepb.GenerateRequest
}

func generateCommand() *cobra.Command {
	var a generateFlags
	cmd := &cobra.Command{
		Use:   "generate TEXT",
		Short: "Send a prompt to a served model",
		Long: `Send a prompt to a served model and print the answer as it is generated. Ctrl-C
stops it.
With --json: an object with the text, the finish reason, token counts and times.`,
		Example: `  tunemesh inference generate "Why is the sky blue?"
  tunemesh inference generate --raw --max-tokens 20 "Once upon a time"
  tunemesh inference generate --json --temperature 0.7 --seed 1 "Hello"`,
		Args: app.ExactArgs("TEXT"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if a.raw {
				a.in.Prompt = args[0]
			} else {
				if a.system != "" {
					a.in.Messages = append(a.in.Messages, &inferencepb.Message{Role: "system", Content: a.system})
				}
				a.in.Messages = append(a.in.Messages, &inferencepb.Message{Role: "user", Content: args[0]})
			}
			if err := a.check(); err != nil {
				return err
			}
			return a.generate(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := cmd.Flags()
	serviceFlags(cmd, &a.addr, &a.keyFile)
	f.StringVar(&a.system, "system", "", "system message")
	f.BoolVar(&a.raw, "raw", false, "complete TEXT without using the chat template")
	f.BoolVar(&a.json, "json", false, "print JSON after the answer is complete")
	f.Int32Var(&a.in.MaxTokens, "max-tokens", 256, "maximum number of generated tokens")
	f.Float32Var(&a.in.Temperature, "temperature", 0, "sampling temperature; 0 always selects the most likely token")
	f.Int32Var(&a.in.TopK, "top-k", 0, "sample from this many of the most likely tokens; 0 for all")
	f.Float32Var(&a.in.TopP, "top-p", 1, "sample from the most likely tokens with this total probability")
	f.Uint64Var(&a.in.Seed, "seed", 0, "random seed; the same request with the same seed returns the same text")
	f.StringArrayVar(&a.in.Stop, "stop", nil, "stop generating at this `TEXT`; can be repeated")
	return cmd
}

func serviceFlags(cmd *cobra.Command, addr, keyFile *string) {
	cmd.Flags().StringVar(addr, "addr", "127.0.0.1:8001", "`ADDRESS` of the service")
	cmd.Flags().StringVar(keyFile, "key-file", "", "`FILE` with the key of the service (default: that of your own service at this address)")
}

// check validates the request before it is sent, so that errors name the flags. In the
// API, zero means the default; as a flag value, it means zero.
func (a *generateFlags) check() error {
	const hint = "see `tunemesh inference generate --help`"
	switch {
	case a.in.MaxTokens < 1:
		return app.Invalid(hint, "invalid --max-tokens %d: want 1 or more", a.in.MaxTokens)
	case !(a.in.TopP > 0):
		return app.Invalid(hint, "invalid --top-p %v: want more than 0, at most 1", a.in.TopP)
	case a.raw && a.system != "":
		return app.Invalid("use only one of the flags", "--raw cannot be combined with --system")
	}
	var fault contract.FieldError
	switch err := inference.Check(&a.in); {
	case !errors.As(err, &fault):
		return err
	case fault.Field == "prompt", fault.Field == "messages":
		return app.Invalid("", "the text %s", fault.Message)
	}
	return app.Invalid(hint, "--%s %s", strings.ReplaceAll(fault.Field, "_", "-"), fault.Message)
}

// generate prints the answer of a service as it arrives.
func (a *generateFlags) generate(ctx context.Context, out, note io.Writer) error {
	client, err := dialService(a.addr, a.keyFile)
	if err != nil {
		return err
	}
	defer client.Close()
	var text strings.Builder
	finish, err := client.Generate(ctx, &a.in, func(piece string) {
		text.WriteString(piece)
		if !a.json {
			fmt.Fprint(out, piece)
		}
	})
	if err != nil {
		if text.Len() > 0 && !a.json {
			fmt.Fprintln(out)
		}
		return serviceError(ctx, a.addr, err)
	}
	if a.json {
		return json.NewEncoder(out).Encode(map[string]any{
			"text": text.String(), "finish_reason": finish.GetReason(), "prompt_tokens": finish.GetPromptTokens(),
			"completion_tokens": finish.GetCompletionTokens(), "queue_seconds": finish.GetQueueSeconds(),
			"prompt_seconds": finish.GetPromptSeconds(), "decode_seconds": finish.GetDecodeSeconds(),
			"tokens_per_second": finish.GetTokensPerSecond(),
		})
	}
	fmt.Fprintln(out)
	fmt.Fprintf(note, "%s, %.1f per second, first after %.2f s, finish reason: %s\n",
		human.Plural(finish.GetCompletionTokens(), "token"), finish.GetTokensPerSecond(), finish.GetPromptSeconds(), finish.GetReason())
	return nil
}

// dialService connects to a service. It rejects an invalid address immediately; host names
// are resolved later.
func dialService(addr, keyFile string) (*inference.Client, error) {
	if _, port, err := net.SplitHostPort(addr); err != nil || port == "" {
		return nil, app.Invalid("write the address as HOST:PORT, such as 127.0.0.1:8001; `tunemesh inference serve` prints it", "invalid --addr %q", addr)
	}
	key, err := clientKey(keyFile, addr)
	if err != nil {
		return nil, err
	}
	return inference.Dial(addr, key)
}

// serviceError converts an error of an inference service to one for the user.
func serviceError(ctx context.Context, addr string, err error) error {
	const start = "start one with `tunemesh inference serve --model FOLDER`, or set its address with --addr"
	var call *inference.CallError
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, inference.ErrNoResponse) && !listens(ctx, addr):
		return app.Unreachable(start, "no service is running at %s", addr)
	case errors.Is(err, inference.ErrNoResponse):
		return app.Unreachable("if the service is still loading a large model, try again later; otherwise "+start,
			"the program at %s does not respond like an inference service", addr)
	case errors.Is(err, inference.ErrNoService):
		return app.Unreachable(start, "the program at %s is not an inference service", addr)
	case errors.Is(err, inference.ErrWrongKey):
		return app.Refused("name the file with its key: --key-file FILE",
			"the service at %s refused the request: the key is missing or wrong", addr)
	case errors.Is(err, inference.ErrStopped):
		return app.Unreachable("try again after it has restarted, or use another replica", "the service at %s is shutting down", addr)
	case errors.Is(err, inference.ErrBroken):
		return app.Unreachable("try again, or use another replica",
			"the service at %s closed the connection before the answer was complete", addr)
	case errors.Is(err, inference.ErrBusy):
		return app.Refused("try again later, or use another replica", "the service at %s has too many waiting requests", addr)
	case errors.As(err, &call) && errors.Is(err, inference.ErrInvalid):
		return app.Refused("see the model's limits with `tunemesh inference show`", "%s", call.Message)
	case errors.As(err, &call):
		return fmt.Errorf("the service at %s failed: %s", addr, call.Message)
	}
	return err
}

// listens reports whether a program accepts connections at an address.
func listens(ctx context.Context, addr string) bool {
	conn, err := (&net.Dialer{Timeout: 2 * time.Second}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return false
	}
	conn.Close()
	return true
}
