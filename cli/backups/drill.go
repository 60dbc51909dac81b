package backups

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/human"
)

// drill is the JSON output of the command.
type drill struct {
	Backup  string    `json:"backup"`
	TakenAt time.Time `json:"taken_at"`
	Works   bool      `json:"works"`
	// Seconds is how long the restore took, with the start of a new control plane.
	Seconds  float64 `json:"seconds"`
	Jobs     int     `json:"jobs"`
	Datasets int     `json:"datasets"`
	Models   int     `json:"models"`
	Nodes    int     `json:"nodes"`
	// Tokens are the names of the people's tokens.
	Tokens []string `json:"tokens"`
	// FilesChecked is the number of files that were looked up in the real object store. Missing
	// lists those that are not there.
	FilesChecked int            `json:"files_checked"`
	Missing      []api.Artifact `json:"missing"`
	// Deleted is the number of jobs and datasets that were deleted since the backup.
	Deleted int `json:"deleted_since"`
}

func backupDrill(a *app.App) *cobra.Command {
	var chosen chosenBackup
	c := &cobra.Command{
		Use:   "drill [BACKUP]",
		Short: "Test a backup by restoring it into a throw-away mesh",
		Long: `Restore a backup, by default the newest, into a new control plane on this machine, and say whether
that works. The new one uses a temporary folder and cannot be reached from outside; nothing is
written to your mesh or its object store. Then the command looks up a sample of the files that the
backup refers to in your object store.

If the backup does not work, or files are missing, the exit code is 1. With --json: {"backup",
"taken_at", "works", "seconds", "jobs", "datasets", "models", "nodes", "tokens", "files_checked",
"missing": array of api.Artifact, "deleted_since"}.`,
		Example: `  tunemesh backup drill --key-file tunemesh-backup.key
  tunemesh backup drill 20261222T020000Z --key-file tunemesh-backup.key --json | jq .works`,
		RunE: a.Online(func(c *app.Call) error { return runDrill(c, chosen) }),
	}
	chosen.define(c)
	return c
}

func runDrill(c *app.Call, chosen chosenBackup) error {
	f, name, err := openBackup(c, chosen)
	if err != nil {
		return err
	}
	out := drill{Backup: name, Tokens: []string{}, Missing: []api.Artifact{}}
	start := time.Now()
	copied, err := c.ThrowAway(c.Ctx)
	if err != nil {
		return fmt.Errorf("start a throw-away mesh: %w", err)
	}
	files, err := rehearse(c, copied.Context, f, &out)
	out.Seconds = time.Since(start).Seconds()
	if err = errors.Join(err, copied.Stop()); err != nil {
		return &app.Error{Code: app.ExitJobFailed, Title: fmt.Sprintf("backup %s does not work: %s", name, app.Explain(err).Title),
			Hint: "try an older one from `tunemesh backup list`, and make a new one with `tunemesh backup now`", Cause: err}
	}
	sample, err := stillReferred(c, files, &out)
	if err != nil {
		return err
	}
	if out.FilesChecked = len(sample); len(sample) > 0 {
		missing, err := c.Mesh.MissingFiles(c.Ctx, sample)
		if err != nil {
			return err
		}
		out.Missing = append(out.Missing, missing...)
	}
	out.Works = len(out.Missing) == 0
	return printDrill(c, out)
}

// owned are the files of a dataset, a model or a job.
type owned struct {
	owner string // kind and id
	files []api.Artifact
}

// The sample of a drill covers the newest things first.
const (
	drillOwners = 25  // of each kind
	drillFiles  = 500 // in total
)

// rehearse restores a snapshot into a new mesh, compares what it then knows with the snapshot, and
// returns a sample of the files that it refers to.
func rehearse(c *app.Call, target app.Context, f *os.File, out *drill) ([]owned, error) {
	mesh := c.Connect(target, 0)
	preview, err := mesh.PreviewRestore(c.Ctx, f, false)
	if err != nil {
		return nil, err
	}
	for _, t := range preview.Tokens {
		out.Tokens = append(out.Tokens, t.Name)
	}
	summary, err := mesh.RestoreSnapshot(c.Ctx, f, false)
	if err != nil {
		return nil, err
	}
	out.TakenAt, out.Nodes = summary.TakenAt, summary.Rows["nodes"]
	var files []owned
	datasets, err := mesh.Datasets(c.Ctx)
	if err != nil {
		return nil, err
	}
	for _, d := range datasets[:min(len(datasets), drillOwners)] {
		files = append(files,
			owned{"dataset " + d.ID, []api.Artifact{{Name: d.Name, Bucket: api.BucketDatasets, Key: d.Key, Size: d.Size, SHA256: d.SHA256}}})
	}
	models, err := mesh.Models(c.Ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range models[:min(len(models), drillOwners)] {
		files = append(files, owned{"model " + m.Name, m.Files})
	}
	jobs, err := mesh.Jobs(c.Ctx)
	if err != nil {
		return nil, err
	}
	for _, j := range jobs[:min(len(jobs), drillOwners)] {
		list, err := mesh.Artifacts(c.Ctx, j.ID)
		if err != nil {
			return nil, err
		}
		of := owned{owner: "job " + j.ID}
		for _, a := range list {
			of.files = append(of.files, a.Artifact)
		}
		files = append(files, of)
	}
	out.Jobs, out.Datasets, out.Models = len(jobs), len(datasets), len(models)
	for what, counts := range map[string][2]int{"jobs": {len(jobs), summary.Rows["jobs"]},
		"datasets": {len(datasets), summary.Rows["datasets"]}, "models": {len(models), summary.Rows["models"]}} {
		if counts[0] != counts[1] {
			return nil, fmt.Errorf("after the restore there are %d %s, want %d", counts[0], what, counts[1])
		}
	}
	return files, nil
}

// stillReferred returns the files whose owners still exist in the real mesh. The others were deleted
// on purpose.
func stillReferred(c *app.Call, files []owned, out *drill) ([]api.Artifact, error) {
	exists := map[string]bool{}
	datasets, err := c.Mesh.Datasets(c.Ctx)
	for _, d := range datasets {
		exists["dataset "+d.ID] = true
	}
	models, modelsErr := c.Mesh.Models(c.Ctx)
	for _, m := range models {
		exists["model "+m.Name] = true
	}
	jobs, jobsErr := c.Mesh.Jobs(c.Ctx)
	for _, j := range jobs {
		exists["job "+j.ID] = true
	}
	var sample []api.Artifact
	for _, o := range files {
		if !exists[o.owner] {
			out.Deleted++
			continue
		}
		for _, f := range o.files {
			if f.URL = ""; len(sample) < drillFiles {
				sample = append(sample, f)
			}
		}
	}
	return sample, cmp.Or(err, modelsErr, jobsErr)
}

func printDrill(c *app.Call, d drill) error {
	err := c.Result(d, nil, func() {
		f := c.Facts()
		f.Add("Backup", fmt.Sprintf("%s, taken %s", d.Backup, c.When(d.TakenAt)))
		f.Add("Restored", "into a throw-away mesh in "+human.Seconds(d.Seconds))
		f.Add("Found", strings.Join([]string{human.Plural(d.Jobs, "job"), human.Plural(d.Datasets, "dataset"),
			human.Plural(d.Models, "model"), human.Plural(d.Nodes, "node"), human.Plural(len(d.Tokens), "token") + tokenNames(d.Tokens)}, ", "))
		f.Add("Files", drillFilesText(d))
		f.Print()
		for _, m := range d.Missing[:min(len(d.Missing), 10)] {
			c.Printf("  missing: %s/%s\n", format.Clean(m.Bucket), format.Clean(m.Key))
		}
		if c.Println(); d.Works {
			c.Println(c.Screen.Style.Good("The backup works."))
		}
	})
	if err == nil && !d.Works {
		return &app.Error{Code: app.ExitJobFailed, Silent: c.JSON, Title: "the state can be restored, but files that it refers to are missing in the object store",
			Hint: "restore them from the copy of the buckets: see docs/cluster.md#backups"}
	}
	return err
}

func tokenNames(names []string) string {
	const most = 5
	if len(names) == 0 {
		return ""
	}
	text := strings.Join(names[:min(len(names), most)], ", ")
	if len(names) > most {
		text += ", ..."
	}
	return " (" + text + ")"
}

func drillFilesText(d drill) string {
	text := fmt.Sprintf("%d checked in the object store", d.FilesChecked)
	text += app.If(len(d.Missing) == 0, ", all are there", fmt.Sprintf(", %d missing", len(d.Missing)))
	if d.Deleted > 0 {
		text += fmt.Sprintf("; skipped those of %d jobs, datasets and models that were deleted since", d.Deleted)
	}
	return text
}
