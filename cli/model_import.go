package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/human"
)

// Importer reads a model from any supported source and writes it to OutDir in the mesh's
// format for base models.
type Importer func(ctx context.Context, r ImportRequest) (Imported, error)

// ImportRequest holds the input of an Importer.
type ImportRequest struct {
	// Source is a Hugging Face folder or a GGUF file on this machine, or a Remote source.
	Source   string
	Name     string // the source as the user wrote it, for errors
	OutDir   string // created by the Importer
	DType    string // "F32", "F16", "BF16", or "" for the default
	CacheDir string // for partial downloads; "" for the user's cache folder
	// Progress is called with the current phase, "download" or "convert".
	Progress func(phase string, done, total int64)
	// Notice is called with messages about what the import is waiting for.
	Notice func(text string)
}

// Remote reports whether a source is not a path: hf:ORG/NAME[@REVISION],
// hf:ORG/NAME/FILE.gguf, ollama:NAME[:TAG] or s3:NAME.
func Remote(source string) bool {
	for _, scheme := range []string{"hf:", "ollama:", "s3:"} {
		if strings.HasPrefix(source, scheme) {
			return true
		}
	}
	return false
}

// Imported describes an imported model.
type Imported struct {
	Architecture string          `json:"architecture"`
	Parameters   int64           `json:"parameters"`
	DType        string          `json:"dtype"`
	SourceDType  string          `json:"source_dtype"`
	Context      int             `json:"context"`
	Tokenizer    string          `json:"tokenizer"`
	Template     string          `json:"template"`
	License      string          `json:"license,omitempty"`
	Notes        []string        `json:"notes,omitempty"`
	Warnings     []string        `json:"warnings,omitempty"`
	Files        []api.ModelFile `json:"files"`
	Source       string          `json:"source,omitempty"` // of a remote source, with the commit
	// Done, if set, is called after the upload. It may delete the downloaded files.
	Done func() `json:"-"`
}

// importFlags are the flags of `model import` and `model pull`.
type importFlags struct {
	name, dtype, workDir, cacheDir string
	replace, dryRun                bool
}

func (a *app) modelImport() *cobra.Command {
	return a.importCommand(&cobra.Command{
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

func (a *app) modelPull() *cobra.Command {
	return a.importCommand(&cobra.Command{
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
func (a *app) importCommand(c *cobra.Command) *cobra.Command {
	var f importFlags
	c.Args = exactArgs("SOURCE")
	c.RunE = a.offline(func(c *call) error { return c.importModel(f) })
	flags := c.Flags()
	flags.StringVar(&f.name, "name", "", "`name` in the mesh (default: the name of SOURCE in lower case)")
	flags.StringVar(&f.dtype, "dtype", "", "number format of the weights: F32, F16 or BF16 (default: see above)")
	flags.BoolVar(&f.replace, "replace", false, "replace the model with the same name; needs the role admin")
	flags.BoolVar(&f.dryRun, "dry-run", false, "check and convert the model without uploading it; needs no server, except for s3:NAME")
	flags.StringVar(&f.workDir, "work-dir", "", "`folder` for temporary files (default: the system's temporary folder)")
	flags.StringVar(&f.cacheDir, "cache-dir", "", "`folder` for partial downloads (default: tunemesh in the user's cache folder)")
	_ = c.RegisterFlagCompletionFunc("dtype", cobra.FixedCompletions([]string{"F32", "F16", "BF16"}, cobra.ShellCompDirectiveNoFileComp))
	return c
}

func (c *call) importModel(f importFlags) error {
	source := c.args[0]
	remote := Remote(source)
	if !remote {
		if c.cmd.Name() == "pull" {
			return invalid("use hf:ORG/NAME, ollama:NAME or s3:NAME; for a local folder or file use `tunemesh model import`", "%s is not a remote source", clip(source))
		}
		if _, err := os.Stat(source); err != nil {
			return invalid("choose a Hugging Face folder, a .gguf file, or a remote source such as hf:ORG/NAME", "cannot read %s: %s", clip(source), reason(err))
		}
	}
	if f.dtype = strings.ToUpper(f.dtype); !slices.Contains([]string{"", "F32", "F16", "BF16"}, f.dtype) {
		return invalid("choose F32, F16 or BF16", "unknown --dtype %q", clip(f.dtype))
	}
	if scheme, name, _ := strings.Cut(source, ":"); remote && name == "" {
		return invalid("see `"+c.cmd.CommandPath()+" --help`", "missing model name after %s:", scheme)
	}
	if f.name == "" {
		f.name = modelName(source)
	}
	if home := c.home(); home != "" && !strings.Contains(f.name, "/") {
		f.name = home + "/" + f.name
	}
	if !validModelName.MatchString(f.name) {
		return invalid("choose another with --name: letters, digits and . _ -, at most 200 characters; a private model is WORKSPACE/NAME", "invalid model name %q", clip(f.name))
	}
	if inBucket := strings.HasPrefix(source, "s3:"); !f.dryRun || inBucket {
		if err := c.dial(); err != nil { // before the conversion, which can take minutes
			return err
		}
	}
	dir, err := os.MkdirTemp(f.workDir, "tunemesh-import-")
	if err != nil {
		return invalid("choose a folder with --work-dir", "cannot create a temporary folder: %s", reason(err))
	}
	defer os.RemoveAll(dir)
	folder := filepath.Join(dir, "model")
	if name, ok := strings.CutPrefix(source, "s3:"); ok {
		if source, err = c.fetchObjects(name, filepath.Join(dir, "source", name)); diskFull(err) {
			return c.importFault(f, fmt.Errorf("download %s: %w", c.args[0], err))
		}
		if err != nil {
			return err
		}
	}
	found, err := c.runImport(ImportRequest{Source: source, Name: c.args[0], OutDir: folder, DType: f.dtype, CacheDir: f.cacheDir})
	if err != nil {
		return c.importFault(f, err)
	}
	if remote {
		found.Source = cmp.Or(found.Source, c.args[0])
	}
	for _, w := range found.Warnings {
		fmt.Fprintln(c.err, format.Indent("Warning: ", format.Clean(w), c.Screen(c.err).Width))
	}
	if f.dryRun {
		if c.json {
			return c.printJSON(found)
		}
		c.showImported(found, "")
		return nil
	}
	m, err := c.uploadModel(f, folder, found)
	if err != nil {
		return err
	}
	if found.Done != nil {
		found.Done()
	}
	if c.json {
		return c.printJSON(m)
	}
	c.showImported(found, m.Name)
	fmt.Fprintf(c.err, "Next: tunemesh job submit --model %s --dataset FILE --watch\n", m.Name)
	return nil
}

// runImport calls the Importer and shows its progress.
func (c *call) runImport(r ImportRequest) (Imported, error) {
	defer c.follow(&r)()
	return c.Import(c.ctx, r)
}

// follow shows the progress of a request until end is called.
func (c *call) follow(r *ImportRequest) (end func()) {
	var bar *progress
	phase := ""
	end = func() {
		if bar != nil {
			bar.end()
		}
	}
	r.Progress = func(p string, done, total int64) {
		if p != phase {
			end()
			phase, bar = p, c.progress(p, -1)
		}
		bar.line.Total = total
		bar.add(done - bar.line.Done)
	}
	r.Notice = func(text string) {
		end()
		fmt.Fprintln(c.err, format.Indent("Waiting: ", format.Clean(text), c.Screen(c.err).Width))
	}
	return end
}

// importFault assigns an exit code to an Importer's error unless it already has one.
func (c *call) importFault(f importFlags, err error) error {
	var known *failure
	switch {
	case c.ctx.Err() != nil:
		return c.ctx.Err()
	case errors.As(err, &known):
		return err
	case diskFull(err):
		return DiskFull(fmt.Sprintf("free some space in %s, or choose a folder on another disk with --work-dir", cmp.Or(f.workDir, os.TempDir())), "%s", err)
	}
	return invalid("", "%s", err)
}

func (c *call) showImported(m Imported, name string) {
	f := facts{c: c}
	f.add("Model", name)
	f.add("Source", m.Source)
	f.add("Architecture", m.Architecture)
	f.add("Parameters", human.Count(m.Parameters))
	numbers := m.DType
	if m.SourceDType != m.DType {
		numbers += ", from " + m.SourceDType
	}
	f.add("Number format", numbers)
	f.add("Context", human.Count(int64(m.Context))+" tokens")
	f.add("Tokenizer", m.Tokenizer)
	f.add("Template", m.Template)
	f.add("License", m.License)
	var sum int64
	for _, file := range m.Files {
		sum += file.Size
	}
	f.add("Size", fmt.Sprintf("%s in %s", human.Bytes(sum), human.Plural(len(m.Files), "file")))
	for _, n := range m.Notes {
		f.add("Note", n)
	}
	f.print()
}

var (
	validModelName = regexp.MustCompile(`^([a-z0-9][a-z0-9-]{0,39}/)?[A-Za-z0-9_][A-Za-z0-9._-]{0,199}$`)
	notOfAName     = regexp.MustCompile(`[^a-z0-9._-]+`)
)

// modelName derives a model name from the last part of a source.
func modelName(source string) string {
	if scheme, rest, ok := strings.Cut(source, ":"); ok && Remote(source) {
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
