package talk

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/disk"
)

// ModelFinder finds models for a command outside this package, in the same way as `chat`.
type ModelFinder struct {
	app   *app.App
	flags disk.CacheFlags
}

// NewModelFinder adds the flags for the mesh to a command.
func NewModelFinder(o app.Options, c *cobra.Command) *ModelFinder {
	f := &ModelFinder{app: app.New(o)}
	f.app.MeshFlags(c.Flags())
	f.flags.AddCacheDir(c)
	return f
}

// Find returns the model of a job, a base model of the mesh, or the model in a folder. Jobs and base
// models can be named as in all commands.
func (f *ModelFinder) Find(c *cobra.Command, name string) (m app.LocalModel, err error) {
	err = f.app.Offline(func(c *app.Call) (err error) {
		m, err = findModel(c, name, f.flags)
		return err
	})(c, nil)
	return m, err
}

const modelHint = "use a job from `tunemesh job list`, the name of a model from `tunemesh model list`, or a folder with a model or an adapter"

// findModel finds the model of a job, a base model, or the model in a folder. Models of the mesh are
// downloaded to the cache unless they are already there.
func findModel(c *app.Call, word string, f disk.CacheFlags) (app.LocalModel, error) {
	if st, err := os.Stat(word); err == nil && st.IsDir() {
		return modelInFolder(c, word, f)
	} else if err == nil {
		return app.LocalModel{}, app.Invalid("import it with `tunemesh model import "+word+" --name NAME`, then use NAME",
			"%s is a file, not a folder with a model", app.Clip(word))
	}
	if f.Base != "" {
		return app.LocalModel{},
			app.Invalid("--model is for a folder with an adapter", "--model cannot be combined with the job or model %s", app.Clip(word))
	}
	if strings.ContainsAny(word, `/\`) {
		return app.LocalModel{}, app.Invalid(modelHint, "there is no folder %s", app.Clip(word))
	}
	if err := c.Dial(); err != nil {
		return app.LocalModel{}, err
	}
	unknown := app.Refused(modelHint, "no job or model is named %s", app.Clip(word))
	name, err := c.Find(app.JobsAndModels, word)
	if client.IsNotFound(err) {
		return app.LocalModel{}, unknown
	}
	if err != nil {
		return app.LocalModel{}, err
	}
	dir, err := cachedModel(c, name, f)
	if err == nil || !client.IsNotFound(err) {
		return app.LocalModel{Name: name, Base: dir}, err
	}
	job, err := c.Mesh.Job(c.Ctx, name)
	if client.IsNotFound(err) {
		return app.LocalModel{}, unknown
	}
	if err != nil {
		return app.LocalModel{}, err
	}
	return modelOfJob(c, job, f)
}

// modelInFolder returns the model in a folder, or an adapter with its base model.
func modelInFolder(c *app.Call, dir string, f disk.CacheFlags) (app.LocalModel, error) {
	full, err := filepath.Abs(dir)
	if err != nil {
		return app.LocalModel{}, err
	}
	m := app.LocalModel{Name: filepath.Base(full), Base: dir}
	data, err := os.ReadFile(filepath.Join(dir, "adapter_config.json"))
	if err != nil {
		return m, nil // the model's loader checks the folder
	}
	base := f.Base
	if base == "" {
		var config struct {
			Base string `json:"base_model_name_or_path"`
		}
		if json.Unmarshal(data, &config) != nil || config.Base == "" {
			return m, app.Invalid("choose its base model with --model", "the adapter %s does not name its base model", app.Clip(dir))
		}
		base = config.Base
	}
	m.Adapter, m.Base = dir, base
	if st, err := os.Stat(base); err == nil && st.IsDir() {
		return m, nil
	}
	if err := c.Dial(); err != nil {
		return m, err
	}
	m.Base, err = cachedModel(c, base, f)
	if client.IsNotFound(err) {
		return m, &app.Error{Code: app.ExitRefused, Title: "the mesh has no base model " + app.Clip(base) + " for the adapter",
			Hint: "choose a folder or another name with --model"}
	}
	return m, err
}

// modelOfJob downloads the tuned model of a job, and the base model.
func modelOfJob(c *app.Call, job api.JobDetail, f disk.CacheFlags) (app.LocalModel, error) {
	m := app.LocalModel{Name: cmp.Or(job.Name, job.ID)}
	all, err := c.Mesh.Artifacts(c.Ctx, job.ID)
	if err != nil {
		return m, err
	}
	for _, folder := range []string{"adapter", "full"} {
		files := inFolder(all, folder)
		if len(files) == 0 {
			continue
		}
		dir, err := disk.CacheFolder(c, f, "jobs", job.ID+"-"+fingerprint(files))
		if err != nil {
			return m, err
		}
		if err := disk.FetchFolder(c, folder, files, dir); err != nil {
			return m, err
		}
		if folder == "adapter" {
			m.Adapter = dir
		} else {
			m.Full = dir
		}
		if err := checkBase(c, job, all); err != nil {
			return m, err
		}
		if m.Base, err = cachedModel(c, job.Model, f); client.IsNotFound(err) {
			return m, app.Refused(mergedHint(job), "the mesh no longer has %s, the base model of job %s", app.Clip(job.Model), job.ID)
		}
		return m, err
	}
	if !job.State.Terminal() {
		return m, app.Refused("wait for its training: `tunemesh job watch "+job.ID+"`", "job %s has no tuned model yet", job.ID)
	}
	return m, app.Refused("see what happened with `tunemesh job show "+job.ID+"`", "job %s has no tuned model", job.ID)
}

// checkBase returns an error if the base model of a job has been replaced since. The model card, if
// there is one, has the checksum of its weights.
func checkBase(c *app.Call, job api.JobDetail, all []api.StageArtifact) error {
	i := slices.IndexFunc(all, func(a api.StageArtifact) bool { return a.Name == "model_card.json" })
	if i < 0 {
		return nil
	}
	var text bytes.Buffer
	if err := c.Mesh.Download(c.Ctx, all[i].Artifact, &text); err != nil {
		return err
	}
	var card struct {
		Base struct {
			SHA256 string `json:"weights_sha256"`
		} `json:"base_model"`
	}
	if err := json.Unmarshal(text.Bytes(), &card); err != nil {
		return fmt.Errorf("model card of job %s: %w", job.ID, err)
	}
	files, err := c.Mesh.ModelFiles(c.Ctx, job.Model)
	if err != nil {
		return nil // the caller reports a missing model
	}
	for _, f := range files {
		if f.Name == "model.safetensors" && card.Base.SHA256 != "" && f.SHA256 != card.Base.SHA256 {
			return app.Refused(mergedHint(job), "the base model %s was replaced after job %s had used it", app.Clip(job.Model), job.ID)
		}
	}
	return nil
}

func mergedHint(job api.JobDetail) string {
	return "download the merged model with `tunemesh artifact get " + job.ID + " merged`, and use its folder"
}

// inFolder returns the files below a folder among the artifacts, without its name. If several
// stages wrote such a folder, the last one counts.
func inFolder(all []api.StageArtifact, folder string) (files []api.Artifact) {
	stage := ""
	for _, a := range all {
		if name, ok := strings.CutPrefix(a.Name, folder+"/"); ok {
			if a.Stage != stage {
				stage, files = a.Stage, nil
			}
			a.Artifact.Name = name
			files = append(files, a.Artifact)
		}
	}
	return files
}

// cachedModel returns the folder of a base model in the cache and downloads it if necessary.
func cachedModel(c *app.Call, name string, f disk.CacheFlags) (string, error) {
	files, err := c.Mesh.ModelFiles(c.Ctx, name)
	if err != nil {
		return "", err
	}
	dir, err := disk.CacheFolder(c, f, "models", fingerprint(files))
	if err != nil {
		return "", err
	}
	return dir, disk.FetchFolder(c, name, files, dir)
}

// fingerprint identifies a set of files by their names and contents.
func fingerprint(files []api.Artifact) string {
	var lines []string
	for _, f := range files {
		lines = append(lines, f.SHA256+" "+f.Name+"\n")
	}
	slices.Sort(lines)
	sum := sha256.Sum256([]byte(strings.Join(lines, "")))
	return hex.EncodeToString(sum[:10])
}
