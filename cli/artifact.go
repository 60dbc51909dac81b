package cli

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

func (a *app) artifactCommand() *cobra.Command {
	group := &cobra.Command{
		Use: "artifact", Aliases: []string{"artifacts"},
		Short: "List and download the artifacts of a job",
		Long:  "An artifact is a file that a stage of a job produced: an adapter, a merged model, a report.",
		Example: `  tunemesh artifact list job_01JDCK3V5W8M2N4P6Q7R8S9T0V
  tunemesh artifact get job_01JDCK3V5W8M2N4P6Q7R8S9T0V adapter -o ./adapter`,
	}
	group.AddCommand(a.artifactList(), a.artifactGet(), a.artifactCat())
	return group
}

func (a *app) artifactList() *cobra.Command {
	var stage string
	c := &cobra.Command{
		Use: "list JOB", Aliases: []string{"ls"},
		Short: "List a job's artifacts",
		Long:  "List a job's artifacts.\nWith --json: an array of api.StageArtifact, each with a link that works without a\ntoken for ten minutes. Files that your token may not read have none.",
		Example: `  tunemesh artifact list job_01JDCK3V5W8M2N4P6Q7R8S9T0V
  tunemesh artifact list job_01JDCK3V5W8M2N4P6Q7R8S9T0V --stage export`,
		Args:              exactArgs("JOB"),
		ValidArgsFunction: a.complete(jobIDs),
		RunE: a.online(naming(func(c *call) error {
			list, err := c.artifacts(c.args[0], stage)
			return listing[api.StageArtifact]{
				empty:   "The job has no artifacts yet.",
				columns: []table.Column{{Title: "STAGE", Shrink: 8}, {Title: "NAME", Shrink: 16, Keep: true}, {Title: "SIZE", Right: true}, {Title: "STORED AT", Shrink: 20, Middle: true}},
				row: func(a api.StageArtifact) []string {
					return []string{a.Stage, a.Name, human.Bytes(a.Size), a.Bucket + "/" + a.Key}
				},
			}.print(c, list, err)
		}, jobKind)),
	}
	c.Flags().StringVar(&stage, "stage", "", "only artifacts of this `stage`")
	return c
}

// artifacts lists a job's artifacts, of one stage or all stages.
func (c *call) artifacts(job, stage string) ([]api.StageArtifact, error) {
	list, err := c.mesh.Artifacts(c.ctx, job)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(list, func(a api.StageArtifact) bool { return stage != "" && a.Stage != stage }), nil
}

// fetch holds the flags of artifact get.
type fetch struct {
	stage  string
	output string
	all    bool
	force  bool
}

func (a *app) artifactGet() *cobra.Command {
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
				return usage(c, "missing JOB and NAME")
			case len(args) == 1 && !f.all:
				return usage(c, "missing NAME or --all")
			case len(args) > 1 && f.all:
				return usage(c, "--all cannot be combined with names")
			}
			return nil
		},
		ValidArgsFunction: a.completeArtifacts(),
		RunE:              a.online(naming(func(c *call) error { return c.fetch(f) }, jobKind)),
	}
	c.Flags().StringVar(&f.stage, "stage", "", "only artifacts of this `stage`")
	c.Flags().StringVarP(&f.output, "output", "o", "", "`path` of the output file or folder, or - for standard output (default: the current folder)")
	c.Flags().BoolVar(&f.all, "all", false, "download all artifacts of the job")
	c.Flags().BoolVar(&f.force, "force", false, "replace existing files")
	return c
}

func (a *app) artifactCat() *cobra.Command {
	return &cobra.Command{
		Use:   "cat JOB NAME",
		Short: "Print an artifact",
		Long: `Print an artifact. Its bytes come from the server, so this also works where the object store
cannot be reached. For large files, "tunemesh artifact get" is faster.
With --json: the same.`,
		Example: `  tunemesh artifact cat job_01JDCK3V5W8M2N4P6Q7R8S9T0V metrics.json | jq .`,
		Args:    exactArgs("JOB", "NAME"), ValidArgsFunction: a.completeArtifacts(),
		RunE: a.online(naming(func(c *call) error { return c.mesh.JobFile(c.ctx, c.args[0], c.args[1], c.out) }, jobKind)),
	}
}

func (c *call) fetch(f fetch) error {
	all, err := c.artifacts(c.args[0], f.stage)
	if err != nil {
		return err
	}
	wanted, err := choose(all, c.args[1:], c.args[0])
	if err != nil {
		return err
	}
	if f.output == "-" {
		if len(wanted) != 1 {
			return invalid("name a single artifact, or write to a folder with -o", "cannot write %d artifacts to standard output", len(wanted))
		}
		return c.mesh.Download(c.ctx, wanted[0].Artifact, c.out)
	}
	paths, err := f.paths(wanted)
	if err != nil {
		return err
	}
	if err := c.fetchAll(wanted, paths); err != nil {
		return err
	}
	if c.json {
		return printList(c, wanted)
	}
	for i, a := range wanted {
		fmt.Fprintf(c.out, "%s  %s\n", paths[i], human.Bytes(a.Size))
	}
	return nil
}

// choose returns the artifacts that match the names, or all without names.
func choose(all []api.StageArtifact, names []string, job string) ([]api.StageArtifact, error) {
	if len(names) == 0 {
		if len(all) == 0 {
			return nil, &failure{code: ExitRefused, title: "the job has no artifacts", hint: "see its progress with `tunemesh job show " + job + "`"}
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
				return nil, invalid("choose one with --stage", "the stages %s and %s both have an artifact %s", other, a.Stage, clip(a.Name))
			}
			from[a.Name] = a.Stage
			out = append(out, a)
		}
		if len(out) == before {
			return nil, &failure{code: ExitRefused, title: "the job has no artifact " + clip(name), hint: "list them with `tunemesh artifact list " + job + "`"}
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
			return nil, &failure{code: ExitRefused, title: fmt.Sprintf("the name of artifact %s leads outside the output folder", clip(a.Name)), hint: "download it alone with -o FILE"}
		}
		paths[i] = f.output
		if folder {
			paths[i] = filepath.Join(f.output, name)
		}
		if seen[paths[i]] {
			return nil, invalid("download them separately with --stage", "two artifacts would be written to %s", clip(paths[i]))
		}
		seen[paths[i]] = true
		switch info, err := os.Lstat(paths[i]); {
		case err == nil && info.IsDir():
			return nil, invalid("choose another path with -o", "cannot write a file to %s: it is a folder", clip(paths[i]))
		case err == nil && !f.force:
			return nil, invalid("choose another path with -o, or replace it with --force", "%s already exists", clip(paths[i]))
		}
	}
	return paths, nil
}

func (a *app) completeArtifacts() cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return a.completions(cmd, args, typed, jobIDs), cobra.ShellCompDirectiveNoFileComp
		}
		names := func(ctx context.Context, m Mesh, args []string) ([]string, error) {
			list, err := m.Artifacts(ctx, args[0])
			var out []string
			for _, a := range list {
				out = append(out, a.Name+"\t"+a.Stage+" "+human.Bytes(a.Size))
			}
			return out, err
		}
		return a.completions(cmd, args, typed, names), cobra.ShellCompDirectiveNoFileComp
	}
}

// readAll reads a small file, or standard input for "-".
func (c *call) readAll(path string) ([]byte, error) {
	const most = 1 << 20
	var r io.Reader = c.cmd.InOrStdin()
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return nil, fileFault(path, err)
		}
		defer f.Close()
		r = f
	}
	data, err := io.ReadAll(io.LimitReader(r, most+1))
	if err != nil {
		return nil, fileFault(path, err)
	}
	if len(data) > most {
		return nil, invalid("", "%s is larger than 1 MiB", clip(path))
	}
	return bytes.TrimPrefix(data, []byte("\xef\xbb\xbf")), nil
}
