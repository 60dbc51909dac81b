// Package inference runs models on this machine: the commands of `tunemesh inference`, and the models behind
// `tunemesh chat`. It knows nothing about servers and agents.
package inference

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/talk"
	"github.com/tunemesh/tunemesh/trainer/inference"
	"github.com/tunemesh/tunemesh/trainer/lm/memory"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// Command returns `tunemesh inference`.
func Command(v api.Version) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "inference",
		Short: "Serve a model over gRPC, or send requests to it",
		Long: `Serve a model to try it out or to run benchmarks, and send requests to it. To
serve a model in the mesh, add a stage of kind inference to a pipeline, as in
examples/inference.json.`,
	}
	cmd.AddCommand(serveCommand(v), showCommand(), generateCommand(), keyCommand())
	return cmd
}

// serveFlags holds the flags of `inference serve`.
type serveFlags struct {
	files                           tuned.Files
	addr, name, template, precision string
	keyFile                         string
	limits                          inference.Limits
	finder                          *talk.ModelFinder
}

func serveCommand(v api.Version) *cobra.Command {
	var s serveFlags
	cmd := &cobra.Command{
		Use:   "serve JOB|MODEL|FOLDER",
		Short: "Serve a tuned model or a base model",
		Long: `Load a model and serve it over gRPC until Ctrl-C. Running requests then have five
seconds to finish. The tuned model of a job and base models of the mesh are
downloaded once and verified. Instead of an argument, the flags --model, --adapter
and --full can name folders.

Clients must send a key. Without --key-file, the service makes a new one and saves
it where your own "inference generate" and "inference show" find it.`,
		Example: `  tunemesh inference serve job_01JDCK3V5W8M2N4P6Q7R8S9T0V
  tunemesh inference serve smollm2 --precision q8 --addr 127.0.0.1:8002
  tunemesh inference serve --model ./SmolLM2-135M-Instruct --adapter ./artifacts/adapter`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return s.run(cmd, args) },
	}
	s.finder = talk.NewModelFinder(app.Options{Version: v}, cmd)
	f := cmd.Flags()
	f.StringVar(&s.files.Base, "model", "", "`FOLDER` of the base model in Hugging Face format")
	f.StringVar(&s.files.Adapter, "adapter", "", "`FOLDER` of a LoRA adapter in PEFT format")
	f.StringVar(&s.files.Full, "full", "", "`FOLDER` with the weights of a fully fine-tuned model")
	f.StringVar(&s.name, "name", "", "`name` of the model (default: the name of its folder)")
	f.StringVar(&s.template, "template", "", "chat template: auto or a built-in template (default: the model's own)")
	f.StringVar(&s.precision, "precision", "auto", "precision of the weights: auto, stored, f32, bf16 or q8 (8 bits, faster but less exact); auto keeps the stored precision if it fits into memory")
	f.StringVar(&s.addr, "addr", "127.0.0.1:8001", "`ADDRESS` on which to serve gRPC")
	f.StringVar(&s.keyFile, "key-file", "", "`FILE` with the key that clients must send; it is created if it does not exist")
	f.IntVar(&s.limits.Concurrent, "concurrent", 4, "maximum number of requests processed at the same time")
	f.IntVar(&s.limits.Waiting, "waiting", 64, "maximum number of waiting requests; more are rejected")
	return cmd
}

// check validates the command line.
func (s *serveFlags) check(args []string) error {
	templates := template.Names()
	switch {
	case len(args) == 0 && s.files.Base == "":
		return app.Invalid("run `tunemesh inference serve` with the id of a job, the name of a base model, or a folder", "missing JOB, MODEL or FOLDER")
	case len(args) > 0 && s.files != (tuned.Files{}):
		return app.Invalid("use either the argument or the flags", "%s cannot be combined with --model, --adapter or --full", args[0])
	case s.files.Adapter != "" && s.files.Full != "":
		return app.Invalid("a fully fine-tuned model has no adapter: use only one of the flags", "--adapter cannot be combined with --full")
	case s.limits.Concurrent < 1:
		return app.Invalid("the default is 4; each request needs additional memory",
			"invalid --concurrent %d: want 1 or more", s.limits.Concurrent)
	case s.limits.Waiting < 1:
		return app.Invalid("the default is 64", "invalid --waiting %d: want 1 or more", s.limits.Waiting)
	case !slices.Contains(contract.ServedPrecisions, s.precision):
		return app.Invalid("choose one of "+strings.Join(contract.ServedPrecisions, ", "), "unknown --precision %q", s.precision)
	case s.template != "" && s.template != "auto" && !slices.Contains(templates, s.template):
		return app.Invalid("choose one of auto, "+strings.Join(templates, ", "), "unknown --template %q", s.template)
	}
	return nil
}

// find finds the folders of the model and checks them.
func (s *serveFlags) find(cmd *cobra.Command, args []string) error {
	name := filepath.Base(s.files.Base)
	if folder, err := filepath.Abs(s.files.Base); err == nil {
		name = filepath.Base(folder)
	}
	if len(args) > 0 {
		m, err := s.finder.Find(cmd, args[0])
		if err != nil {
			return err
		}
		name, s.files = m.Name, tuned.Files{Base: m.Base, Adapter: m.Adapter, Full: m.Full}
	}
	s.name = cmp.Or(s.name, name)
	return app.InvalidInput(inference.CheckFolders(s.files))
}

func (s *serveFlags) run(cmd *cobra.Command, args []string) error {
	if err := s.check(args); err != nil {
		return err
	}
	if err := s.find(cmd, args); err != nil {
		return err
	}
	l, err := app.Listen("--addr", s.addr)
	if err != nil {
		return err
	}
	defer l.Close()
	key, keyFile, err := serviceKey(s.keyFile, l.Addr().String())
	if err != nil {
		return err
	}
	try := l.Addr().String() + " --key-file " + keyFile
	if s.keyFile == "" {
		try = l.Addr().String()
		defer os.Remove(keyFile)
	}
	precision, err := inference.ChoosePrecision(s.files, s.precision, s.limits.Concurrent, memory.FreeMemory())
	if err != nil {
		return app.InvalidInput(err)
	}
	fmt.Fprintln(cmd.OutOrStdout(), precision)
	loaded, err := inference.Load(s.name, s.files, s.template, precision)
	if err != nil {
		return app.InvalidInput(forAdapter(err))
	}
	defer loaded.Close()
	server := inference.NewServer(loaded, s.limits)
	fmt.Fprintf(cmd.OutOrStdout(), "Clients need the key in %s\n", keyFile)
	fmt.Fprintf(cmd.OutOrStdout(), "Serving %s at %s (loaded in %.1f s). Try: tunemesh inference generate --addr %s \"Hello\"\n",
		s.name, l.Addr(), loaded.Took.Seconds(), try)
	return server.Run(cmd.Context(), l, inference.KeySum(key))
}

// forAdapter replaces the hint for an adapter that does not match the base model. In a
// stage, the hint is to train the adapter again; here, the user should choose the right
// base model.
func forAdapter(err error) error {
	var e *contract.Error
	if !errors.As(err, &e) || e.Code != "BAD_ADAPTER" {
		return err
	}
	own := *e
	own.Hint = "set --model to the base model that the adapter was trained on, see base_model_name_or_path in its adapter_config.json"
	return &own
}
