package cli

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/human"
)

// countingTime is how long a dry run may count tokens. Beyond that, the number is estimated from
// the size of the data.
const countingTime = 15 * time.Second

// measure counts the samples and tokens of a job's data by the stages' own code. It returns nil if
// only the server knows the data, and its size in bytes if the counting fails or takes too long.
// refused is the reason why the job would fail on its data.
func (c *call) measure(spec api.JobSpec) (data *api.PlanData, refused, err error) {
	if spec.DatasetID == "" || c.Preview == nil {
		return nil, nil, nil
	}
	dir, err := os.MkdirTemp("", "tunemesh-plan-")
	if err != nil {
		return nil, nil, err
	}
	defer os.RemoveAll(dir)
	conf, err := parseConfig(spec.Config, "the config")
	if len(spec.Config) > 0 && err != nil {
		return nil, nil, err
	}
	r := PreviewRequest{File: spec.DatasetID, Config: spec.Config}
	uploaded, err := c.previewSource(&r, "", dir)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(c.ctx, countingTime)
	defer cancel()
	timed := *c
	timed.ctx = ctx
	if uploaded {
		if err := timed.previewDataset(&r, "", dir); err != nil {
			return nil, nil, c.ctx.Err() // the server knows the size
		}
	}
	size := &api.PlanData{}
	if info, err := os.Stat(r.File); err == nil {
		size.Bytes = info.Size()
	}
	if model, _ := conf["model"].(string); model != "" && model != bundledModel {
		if r.ModelDir, err = timed.previewModel(model, filepath.Join(dir, "model")); err != nil {
			return size, nil, c.ctx.Err()
		}
	}
	p, err := c.Preview(ctx, r)
	if ctx.Err() != nil {
		return size, nil, c.ctx.Err()
	}
	if spec.Pipeline == nil { // another pipeline can read any file
		refused = c.reportData(p, err)
	}
	if err != nil || p.Samples == 0 {
		return size, refused, nil
	}
	size.Samples, size.Tokens, size.Task = p.Samples, p.Tokens, p.Task
	return size, refused, nil
}

// expected describes the expected duration of a training and how sure it is.
func expected(t api.PlanTime) string {
	span := func(seconds float64) string { return human.Duration(time.Duration(seconds * float64(time.Second))) }
	cost := ""
	if t.GPUHours > 0 {
		cost = fmt.Sprintf(", %.1f GPU-hours", max(t.GPUHours, 0.1))
	}
	return fmt.Sprintf("about %s of training (%s to %s)%s: %s tokens at %s a second, %s", span(t.Seconds), span(t.AtLeast), span(t.AtMost), cost,
		human.Count(t.Tokens), human.Count(int64(t.TokensPerSec)), t.Basis)
}
