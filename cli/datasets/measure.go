package datasets

import (
	"context"
	"os"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/disk"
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
	whole, uploaded := c.Ctx, !disk.Exists(spec.DatasetID)
	var r app.PreviewRequest
	if !uploaded { // waiting for a pipe does not count
		if r, err = locate(c, spec.DatasetID, ""); err != nil {
			return nil, nil, err
		}
	}
	ctx, cancel := context.WithTimeout(whole, countingTime)
	defer cancel()
	c.Ctx = ctx
	defer func() { c.Ctx = whole }()
	if uploaded {
		if r, err = locate(c, spec.DatasetID, ""); err != nil {
			return nil, nil, whole.Err() // the server knows the size
		}
	}
	size := &api.PlanData{}
	if info, err := os.Stat(r.File); err == nil {
		size.Bytes = info.Size()
	}
	r.Config = spec.Config
	config, _ := contract.ParseConfig(spec.Config, false) // the preview reports a mistake
	if r.ModelDir, err = previewModel(c, config.Model); err != nil {
		return size, nil, whole.Err()
	}
	p, err := c.Preview(ctx, r)
	if ctx.Err() != nil {
		return size, nil, whole.Err()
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
