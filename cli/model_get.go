package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/internal/human"
)

func (a *app) modelGet() *cobra.Command {
	return &cobra.Command{
		Use:   "get NAME [FOLDER]",
		Short: "Download a base model",
		Long: `Download a base model in Hugging Face format. FOLDER is created; by default it is NAME in the
current folder. Sizes and SHA-256 checksums are verified. Run the same command again to continue an
interrupted download. For the tuned model of a job, see "tunemesh artifact get --help".
With --json: an array of api.Artifact, the files.`,
		Example: `  tunemesh model get smollm2
  tunemesh model get smollm2 ./models/smollm2`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return usage(c, "missing NAME")
			}
			return surplus(c, args, 2)
		},
		ValidArgsFunction: a.complete(modelNames),
		RunE: a.online(naming(func(c *call) error {
			name := c.args[0]
			files, err := c.mesh.ModelFiles(c.ctx, name)
			if err != nil {
				return err
			}
			dir := filepath.Base(name)
			if len(c.args) > 1 {
				dir = c.args[1]
			}
			if err := c.fetchFolder(name, files, dir); err != nil {
				return err
			}
			if c.json {
				return printList(c, files)
			}
			fmt.Fprintf(c.out, "%s  %s in %s\n", dir, human.Bytes(size(files)), human.Plural(len(files), "file"))
			return nil
		}, modelKind)),
	}
}

// fetchFolder downloads files to a new folder, which appears when it is complete. Until then,
// finished files are kept beside it, and the next call continues with the others. If the folder
// already has all files, fetchFolder does nothing.
func (c *call) fetchFolder(name string, files []api.Artifact, dir string) error {
	entries, err := os.ReadDir(dir)
	switch {
	case err == nil && len(entries) > 0 && hasAll(dir, files):
		return nil
	case err == nil && len(entries) > 0:
		return invalid("choose a folder that does not exist yet", "%s already exists and has other files", clip(dir))
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return invalid("choose another folder", "cannot read %s: %s", clip(dir), reason(err))
	}
	part := filepath.Clean(dir) + ".part"
	bar := c.progress("download "+name, size(files))
	err = c.fetchParts(bar, files, part)
	bar.end()
	if diskFull(err) {
		return &failure{code: ExitInternal, cause: err, title: fmt.Sprintf("the disk is full: %s needs %s", clip(name), human.Bytes(size(files))),
			hint: fmt.Sprintf("free some space and run the command again, which continues; the finished files are in %s", part)}
	}
	if err != nil {
		return err
	}
	if err := os.Remove(dir); err != nil && !errors.Is(err, fs.ErrNotExist) { // an empty folder
		return unwritable(dir, err)
	}
	if err := os.Rename(part, dir); err != nil && !hasAll(dir, files) { // another process can be faster
		return unwritable(dir, err)
	}
	return nil
}

func (c *call) fetchParts(bar *progress, files []api.Artifact, part string) error {
	for _, f := range files {
		if !filepath.IsLocal(filepath.FromSlash(f.Name)) {
			return &failure{code: ExitRefused, title: fmt.Sprintf("the name of the file %s leads outside the folder", clip(f.Name))}
		}
		path := filepath.Join(part, filepath.FromSlash(f.Name))
		if hasAll(part, []api.Artifact{f}) { // complete, since files are renamed after their check
			bar.add(f.Size)
			continue
		}
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return unwritable(path, err)
		}
		tmp, err := os.CreateTemp(filepath.Dir(path), ".part-*")
		if err != nil {
			return unwritable(path, err)
		}
		err = c.download(f, tmp, bar)
		if err == nil {
			err = tmp.Chmod(0o644)
		}
		if err = errors.Join(err, tmp.Close()); err == nil {
			err = atomicfile.Rename(tmp.Name(), path)
		}
		if err != nil {
			_ = os.Remove(tmp.Name())
			return err
		}
	}
	return nil
}

// hasAll reports whether a folder has files with these names and sizes.
func hasAll(dir string, files []api.Artifact) bool {
	for _, f := range files {
		if st, err := os.Stat(filepath.Join(dir, filepath.FromSlash(f.Name))); err != nil || st.Size() != f.Size {
			return false
		}
	}
	return true
}
