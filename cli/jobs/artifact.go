package jobs

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/disk"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

// ArtifactCommand returns `tunemesh artifact`.
func ArtifactCommand(a *app.App) *cobra.Command {
	group := &cobra.Command{
		Use: "artifact", Aliases: []string{"artifacts"},
		Short: "List and download the artifacts of a job",
		Long:  "An artifact is a file that a stage of a job produced: an adapter, a merged model, a report.",
		Example: `  tunemesh artifact list job_01JDCK3V5W8M2N4P6Q7R8S9T0V
  tunemesh artifact get job_01JDCK3V5W8M2N4P6Q7R8S9T0V adapter -o ./adapter`,
	}
	group.AddCommand(artifactList(a), artifactGet(a), artifactCat(a))
	return group
}

func artifactList(a *app.App) *cobra.Command {
	var stage string
	c := &cobra.Command{
		Use: "list JOB", Aliases: []string{"ls"},
		Short: "List a job's artifacts",
		Long:  "List a job's artifacts.\nWith --json: an array of api.StageArtifact, each with a link that works without a\ntoken for ten minutes. Files that your token may not read have none.",
		Example: `  tunemesh artifact list job_01JDCK3V5W8M2N4P6Q7R8S9T0V
  tunemesh artifact list job_01JDCK3V5W8M2N4P6Q7R8S9T0V --stage export`,
		ValidArgsFunction: a.Complete(app.Jobs),
		RunE: a.Online(func(c *app.Call) error {
			list, err := listArtifacts(c, c.Args[0], stage)
			return app.Listing[api.StageArtifact]{
				Empty: "The job has no artifacts yet.",
				Columns: []table.Column{{Title: "STAGE", Shrink: 8}, {Title: "NAME", Shrink: 16, Keep: true},
					{Title: "SIZE", Right: true}, {Title: "STORED AT", Shrink: 20, Middle: true}},
				Row: func(a api.StageArtifact) []string {
					return []string{a.Stage, a.Name, human.Bytes(a.Size), a.Bucket + "/" + a.Key}
				},
			}.Print(c, list, err)
		}, app.Jobs),
	}
	c.Flags().StringVar(&stage, "stage", "", "only artifacts of this `stage`")
	return c
}

// listArtifacts lists a job's artifacts, of one stage or all stages.
func listArtifacts(c *app.Call, job, stage string) ([]api.StageArtifact, error) {
	list, err := c.Mesh.Artifacts(c.Ctx, job)
	return slices.DeleteFunc(list, func(a api.StageArtifact) bool { return stage != "" && a.Stage != stage }), err
}

// fetch holds the flags of artifact get.
type fetch struct {
	stage  string
	output string
	all    bool
	force  bool
}

func artifactGet(a *app.App) *cobra.Command {
	var f fetch
	c := &cobra.Command{
		Use:   "get JOB NAME...",
		Short: "Download artifacts by name or by folder",
		Long: `Download artifacts. NAME is an artifact or a folder: "adapter" downloads everything under adapter/.
Sizes and SHA-256 checksums are verified. Files are written only if all downloads succeed.
With --json: an array of api.StageArtifact, the downloaded artifacts.`,
		Example: `  tunemesh artifact get job_01JDCK3V5W8M2N4P6Q7R8S9T0V metrics.json -o -
  tunemesh artifact get job_01JDCK3V5W8M2N4P6Q7R8S9T0V adapter merged -o ./out
  tunemesh artifact get job_01JDCK3V5W8M2N4P6Q7R8S9T0V --all`,
		Args: func(c *cobra.Command, args []string) error {
			switch {
			case len(args) == 0:
				return app.Usage(c, "missing JOB and NAME")
			case len(args) == 1 && !f.all:
				return app.Usage(c, "missing NAME or --all")
			case len(args) > 1 && f.all:
				return app.Usage(c, "--all cannot be combined with names")
			}
			return nil
		},
		ValidArgsFunction: a.Complete(app.Jobs, artifactNames),
		RunE:              a.Online(func(c *app.Call) error { return getArtifacts(c, f) }, app.Jobs),
	}
	c.Flags().StringVar(&f.stage, "stage", "", "only artifacts of this `stage`")
	c.Flags().StringVarP(&f.output, "output", "o", "", "`path` of the output file or folder, or - for standard output (default: the current folder)")
	c.Flags().BoolVar(&f.all, "all", false, "download all artifacts of the job")
	c.Flags().BoolVar(&f.force, "force", false, "replace existing files")
	return c
}

func artifactCat(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "cat JOB NAME",
		Short: "Print an artifact",
		Long: `Print an artifact. Its bytes come from the server, so this also works where the object store
cannot be reached. For large files, "tunemesh artifact get" is faster.
With --json: the same.`,
		Example:           `  tunemesh artifact cat job_01JDCK3V5W8M2N4P6Q7R8S9T0V metrics.json | jq .`,
		ValidArgsFunction: a.Complete(app.Jobs, artifactNames),
		RunE:              a.Online(func(c *app.Call) error { return c.Mesh.JobFile(c.Ctx, c.Args[0], c.Args[1], c.Out) }, app.Jobs),
	}
}

func getArtifacts(c *app.Call, f fetch) error {
	all, err := listArtifacts(c, c.Args[0], f.stage)
	if err != nil {
		return err
	}
	wanted, err := choose(all, c.Args[1:], c.Args[0])
	if err != nil {
		return err
	}
	if f.output == "-" {
		if len(wanted) != 1 {
			return app.Invalid("name a single artifact, or write to a folder with -o", "cannot write %d artifacts to standard output", len(wanted))
		}
		return c.Mesh.Download(c.Ctx, wanted[0].Artifact, c.Out)
	}
	paths, err := f.paths(wanted)
	if err != nil {
		return err
	}
	err = disk.FetchAll(c, wanted, paths)
	return c.Result(wanted, err, func() {
		for i, a := range wanted {
			c.Printf("%s  %s\n", paths[i], human.Bytes(a.Size))
		}
	})
}

// choose returns the artifacts that match the names, or all without names.
func choose(all []api.StageArtifact, names []string, job string) ([]api.StageArtifact, error) {
	if len(names) == 0 {
		if len(all) == 0 {
			return nil, &app.Error{Code: app.ExitRefused, Title: "the job has no artifacts",
				Hint: "see its progress with `tunemesh job show " + job + "`"}
		}
		return all, nil
	}
	var out []api.StageArtifact
	for _, name := range names {
		name = strings.TrimSuffix(name, "/")
		before := len(out)
		from := map[string]string{}
		for _, a := range all {
			if a.Name != name && !strings.HasPrefix(a.Name, name+"/") {
				continue
			}
			if other, twice := from[a.Name]; twice {
				return nil, app.Invalid("choose one with --stage", "the stages %s and %s both have an artifact %s", other, a.Stage, app.Clip(a.Name))
			}
			from[a.Name] = a.Stage
			out = append(out, a)
		}
		if len(out) == before {
			return nil, &app.Error{Code: app.ExitRefused, Title: "the job has no artifact " + app.Clip(name),
				Hint: "list them with `tunemesh artifact list " + job + "`"}
		}
	}
	return out, nil
}

// paths returns the output path of each artifact. It rejects artifact names that
// would lead outside the output folder.
func (f fetch) paths(wanted []api.StageArtifact) ([]string, error) {
	info, err := os.Stat(f.output)
	folder := f.output == "" || len(wanted) > 1 || strings.HasSuffix(f.output, "/") || (err == nil && info.IsDir())
	paths := make([]string, len(wanted))
	seen := map[string]bool{}
	for i, a := range wanted {
		name := filepath.FromSlash(a.Name)
		if f.all { // several stages may use the same name
			name = filepath.Join(a.Stage, name)
		}
		if !filepath.IsLocal(name) {
			return nil, app.Refused("download it alone with -o FILE", "the name of artifact %s leads outside the output folder", app.Clip(a.Name))
		}
		paths[i] = f.output
		if folder {
			paths[i] = filepath.Join(f.output, name)
		}
		if seen[paths[i]] {
			return nil, app.Invalid("download them separately with --stage", "two artifacts would be written to %s", app.Clip(paths[i]))
		}
		seen[paths[i]] = true
		switch info, err := os.Lstat(paths[i]); {
		case err == nil && info.IsDir():
			return nil, app.Invalid("choose another path with -o", "cannot write a file to %s: it is a folder", app.Clip(paths[i]))
		case err == nil && !f.force:
			return nil, app.Invalid("choose another path with -o, or replace it with --force", "%s already exists", app.Clip(paths[i]))
		}
	}
	return paths, nil
}

var artifactNames = app.KindIn("artifact", nil,
	func(c *app.Call) ([]api.StageArtifact, error) { return c.Mesh.Artifacts(c.Ctx, c.Args[0]) },
	func(_ *app.Call, a api.StageArtifact) app.Named {
		return app.Named{ID: a.Name, Label: a.Stage + " " + human.Bytes(a.Size)}
	})
