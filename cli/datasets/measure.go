package datasets

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/jobconfig"
)

// countingTime is how long a dry run may count tokens. Beyond that, the number is estimated from
// the size of the data.
const countingTime = 15 * time.Second

// Measure counts the samples and tokens of a job's data by the stages' own code. It returns nil if
// only the server knows the data, and its size in bytes if the counting fails or takes too long.
// refused is the reason why the job would fail on its data.
func Measure(c *app.Call, spec api.JobSpec) (data *api.PlanData, refused, err error) {
	if spec.DatasetID == "" || c.Preview == nil {
		return nil, nil, nil
	}
	dir, err := os.MkdirTemp("", "tunemesh-plan-")
	if err != nil {
		return nil, nil, err
	}
	defer os.RemoveAll(dir)
	conf, err := jobconfig.ParseConfig(spec.Config, "the config")
	if len(spec.Config) > 0 && err != nil {
		return nil, nil, err
	}
	r := app.PreviewRequest{File: spec.DatasetID, Config: spec.Config}
	uploaded, err := previewSource(c, &r, "", dir)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(c.Ctx, countingTime)
	defer cancel()
	timed := *c
	timed.Ctx = ctx
	if uploaded {
		if err := previewDataset(&timed, &r, "", dir); err != nil {
			return nil, nil, c.Ctx.Err() // the server knows the size
		}
	}
	size := &api.PlanData{}
	if info, err := os.Stat(r.File); err == nil {
		size.Bytes = info.Size()
	}
	if model, _ := conf["model"].(string); model != "" && model != bundledModel {
		if r.ModelDir, err = previewModel(&timed, model, filepath.Join(dir, "model")); err != nil {
			return size, nil, c.Ctx.Err()
		}
	}
	p, err := c.Preview(ctx, r)
	if ctx.Err() != nil {
		return size, nil, c.Ctx.Err()
	}
	if spec.Pipeline == nil { // another pipeline can read any file
		refused = reportData(c, p, err)
	}
	if err != nil || p.Samples == 0 {
		return size, refused, nil
	}
	size.Samples, size.Tokens, size.Task = p.Samples, p.Tokens, p.Task
	return size, refused, nil
}
