package models

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/internal/human"
)

// isRemote reports whether a source is not a path: hf:ORG/NAME[@REVISION],
// hf:ORG/NAME/FILE.gguf, ollama:NAME[:TAG] or s3:NAME.
func isRemote(source string) bool {
	for _, scheme := range []string{"hf:", "ollama:", "s3:"} {
		if strings.HasPrefix(source, scheme) {
			return true
		}
	}
	return false
}

// importFlags are the flags of `model import` and `model pull`.
type importFlags struct {
	name, dtype, workDir, cacheDir string
	replace, dryRun                bool
}

func modelImport(a *app.App) *cobra.Command {
	return importCommand(a, &cobra.Command{
		Use:   "import SOURCE",
		Short: "Import a base model from a folder or a GGUF file",
		Long: `Import a base model into the mesh. Jobs then select it with --model. All workspaces share it, unless
you choose one with --workspace: the model is then private, with the name WORKSPACE/NAME.

SOURCE is one of:
  - a Hugging Face model folder with config.json, safetensors files, and tokenizer.json or
    tokenizer.model
  - a GGUF file in F32, F16, BF16, Q8_0, Q4_0, Q4_1, Q5_0, Q5_1, Q4_K, Q5_K or Q6_K
  - a remote source, see "tunemesh model pull --help"

The model is checked and converted on this machine, then uploaded. A model that cannot be trained
exactly is rejected with the reason. Files that the mesh already has are not uploaded again, so an
interrupted upload can be repeated.

Weights keep their number format. Quantized GGUF files are converted to F32, which is exact, or to
BF16 for models with more than a billion parameters. --dtype overrides this.
With --json: api.Model; with --dry-run, a description of the converted model.`,
		Example: `  tunemesh model import ./SmolLM2-135M-Instruct --name smollm2
  tunemesh model import tinyllama.Q4_K_M.gguf --name tinyllama --dtype BF16
  tunemesh model import model.gguf --dry-run --json`,
	})
}

func modelPull(a *app.App) *cobra.Command {
	return importCommand(a, &cobra.Command{
		Use:   "pull SOURCE",
		Short: "Import a base model from Hugging Face, Ollama or the mesh's bucket",
		Long: `Download a base model and import it into the mesh. SOURCE is one of:

  hf:ORG/NAME[@REVISION]            a model on Hugging Face. HF_ENDPOINT selects another hub. Gated
                                    and private models need HF_TOKEN.
  hf:ORG/NAME/FILE.gguf[@REVISION]  one GGUF file of such a model
  ollama:NAME[:TAG]                 a model of the Ollama on this machine, from OLLAMA_MODELS,
                                    ~/.ollama/models or the folder of its Linux service
  s3:NAME                           the files under models/base/NAME/ in the mesh's bucket

Only the necessary files are downloaded, and their checksums are verified. Run the same command
again to continue an interrupted download. An unsupported architecture is reported before the
weights are downloaded.
With --json: api.Model; with --dry-run, a description of the converted model.`,
		Example: `  tunemesh model pull hf:HuggingFaceTB/SmolLM2-135M-Instruct
  HF_TOKEN=$(cat token) tunemesh model pull hf:google/gemma-3-270m-it@main --name gemma
  tunemesh model pull ollama:smollm2:135m`,
	})
}

// importCommand adds the arguments and flags that pull and import share.
func importCommand(a *app.App, c *cobra.Command) *cobra.Command {
	var f importFlags
	c.RunE = a.Offline(func(c *app.Call) error { return importModel(c, f) })
	flags := c.Flags()
	flags.StringVar(&f.name, "name", "", "`name` in the mesh (default: the name of SOURCE in lower case)")
	flags.StringVar(&f.dtype, "dtype", "", "number format of the weights: F32, F16 or BF16 (default: see above)")
	flags.BoolVar(&f.replace, "replace", false, "replace the model with the same name; needs the role admin")
	flags.BoolVar(&f.dryRun, "dry-run", false, "check and convert the model without uploading it; needs no server, except for s3:NAME")
	flags.StringVar(&f.workDir, "work-dir", "", "`folder` for temporary files (default: the system's temporary folder)")
	flags.StringVar(&f.cacheDir, "cache-dir", "", "`folder` for partial downloads (default: tunemesh in the user's cache folder)")
	app.Choices(c, "dtype", "F32", "F16", "BF16")
	return c
}

func importModel(c *app.Call, f importFlags) error {
	source := c.Args[0]
	remote := isRemote(source)
	if !remote {
		if c.Cmd.Name() == "pull" {
			return app.Invalid("use hf:ORG/NAME, ollama:NAME or s3:NAME; for a local folder or file use `tunemesh model import`", "%s is not a remote source", app.Clip(source))
		}
		if _, err := os.Stat(source); err != nil {
			return app.Invalid("choose a Hugging Face folder, a .gguf file, or a remote source such as hf:ORG/NAME", "cannot read %s: %s", app.Clip(source), app.Reason(err))
		}
	}
	if f.dtype = strings.ToUpper(f.dtype); !slices.Contains([]string{"", "F32", "F16", "BF16"}, f.dtype) {
		return app.Invalid("choose F32, F16 or BF16", "unknown --dtype %q", app.Clip(f.dtype))
	}
	if scheme, name, _ := strings.Cut(source, ":"); remote && name == "" {
		return app.Invalid("see `"+c.Cmd.CommandPath()+" --help`", "missing model name after %s:", scheme)
	}
	if f.name == "" {
		f.name = modelName(source)
	}
	if home := c.Home(); home != "" && !strings.Contains(f.name, "/") {
		f.name = home + "/" + f.name
	}
	if !validModelName.MatchString(f.name) {
		return app.Invalid("choose another with --name: letters, digits and . _ -, at most 200 characters; a private model is WORKSPACE/NAME", "invalid model name %q", app.Clip(f.name))
	}
	if inBucket := strings.HasPrefix(source, "s3:"); !f.dryRun || inBucket {
		if err := c.Dial(); err != nil { // before the conversion, which can take minutes
			return err
		}
	}
	dir, err := os.MkdirTemp(f.workDir, "tunemesh-import-")
	if err != nil {
		return app.Invalid("choose a folder with --work-dir", "cannot create a temporary folder: %s", app.Reason(err))
	}
	defer os.RemoveAll(dir)
	folder := filepath.Join(dir, "model")
	if name, ok := strings.CutPrefix(source, "s3:"); ok {
		if source, err = fetchObjects(c, name, filepath.Join(dir, "source", name)); app.IsDiskFull(err) {
			return importFault(c, f, fmt.Errorf("download %s: %w", c.Args[0], err))
		}
		if err != nil {
			return err
		}
	}
	r := app.ImportRequest{Source: source, Name: c.Args[0], OutDir: folder, DType: f.dtype, CacheDir: f.cacheDir}
	end := c.Follow(&r)
	found, err := c.Import(c.Ctx, r)
	end()
	if err != nil {
		return importFault(c, f, err)
	}
	if remote {
		found.Source = cmp.Or(found.Source, c.Args[0])
	}
	for _, w := range found.Warnings {
		c.Remark("Warning: ", w)
	}
	if f.dryRun {
		return c.Result(found, nil, func() { showImported(c, found, "") })
	}
	m, err := uploadModel(c, f, folder, found)
	if err != nil {
		return err
	}
	if found.Done != nil {
		found.Done()
	}
	return c.Result(m, nil, func() {
		showImported(c, found, m.Name)
		fmt.Fprintf(c.Err, "Next: tunemesh job submit --model %s --dataset FILE --watch\n", m.Name)
	})
}

// importFault assigns an exit code to an Importer's error unless it already has one.
func importFault(c *app.Call, f importFlags, err error) error {
	var known *app.Error
	switch {
	case c.Ctx.Err() != nil:
		return c.Ctx.Err()
	case errors.As(err, &known):
		return err
	case app.IsDiskFull(err):
		return app.DiskFull(fmt.Sprintf("free some space in %s, or choose a folder on another disk with --work-dir",
			cmp.Or(f.workDir, os.TempDir())), "%s", err)
	}
	return app.Invalid("", "%s", err)
}

func showImported(c *app.Call, m app.Imported, name string) {
	f := c.Facts()
	f.Add("Model", name)
	f.Add("Source", m.Source)
	f.Add("Architecture", m.Architecture)
	f.Add("Parameters", human.Count(m.Parameters))
	numbers := m.DType
	if m.SourceDType != m.DType {
		numbers += ", from " + m.SourceDType
	}
	f.Add("Number format", numbers)
	f.Add("Context", human.Count(m.Context)+" tokens")
	f.Add("Tokenizer", m.Tokenizer)
	f.Add("Template", m.Template)
	f.Add("License", m.License)
	var sum int64
	for _, file := range m.Files {
		sum += file.Size
	}
	f.Add("Size", fmt.Sprintf("%s in %s", human.Bytes(sum), human.Plural(len(m.Files), "file")))
	for _, n := range m.Notes {
		f.Add("Note", n)
	}
	f.Print()
}

var (
	validModelName = regexp.MustCompile(`^([a-z0-9][a-z0-9-]{0,39}/)?[A-Za-z0-9_][A-Za-z0-9._-]{0,199}$`)
	notOfAName     = regexp.MustCompile(`[^a-z0-9._-]+`)
)

// modelName derives a model name from the last part of a source.
func modelName(source string) string {
	if scheme, rest, ok := strings.Cut(source, ":"); ok && isRemote(source) {
		switch scheme {
		case "hf":
			rest, _, _ = strings.Cut(rest, "@")
		case "ollama":
			rest = strings.TrimSuffix(rest, ":latest")
		}
		source = rest
	} else if abs, err := filepath.Abs(source); err == nil {
		source = abs
	}
	name := strings.ToLower(filepath.Base(source))
	name = strings.TrimSuffix(name, ".gguf")
	name = notOfAName.ReplaceAllString(name, "-")
	return strings.Trim(strings.NewReplacer("-.", ".", ".-", ".").Replace(name), "-._")
}
