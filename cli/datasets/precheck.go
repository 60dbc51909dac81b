package datasets

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/disk"
	"github.com/tunemesh/tunemesh/cli/jobconfig"
	"github.com/tunemesh/tunemesh/internal/human"
)

// checkUpload tells what a job with default settings would make of a file, and reports whether it
// can use the file. It refuses nothing, because a job can have other settings, or a pipeline that
// reads any file.
func checkUpload(c *app.Call, src *disk.Source) (usable bool, err error) {
	spec := api.JobSpec{}
	if err := jobconfig.ApplyPolicy(c, &spec); err != nil {
		return false, err
	}
	p, err := c.Preview(c.Ctx, app.PreviewRequest{File: src.Path, Name: src.Name, Config: spec.Config})
	var refused *app.Error
	switch {
	case c.Ctx.Err() != nil:
		return false, c.Ctx.Err()
	case errors.As(err, &refused):
		wouldFail(c, refused.Title, refused.Hint)
	case err != nil:
		return false, err
	default:
		c.Remark("Found: ", found(p))
		printWarnings(c, p)
		if len(p.Faults) > 0 {
			wouldFail(c, p.Faults[0].Message, p.Faults[0].Hint)
		}
		return len(p.Faults) == 0, nil
	}
	return false, nil
}

func wouldFail(c *app.Call, message, hint string) {
	c.Remark("A job with default settings would fail: ", message)
	c.Remark("Hint: ", hint)
}

// CheckJob reads the data of a job as its stages will. It returns their size if it could count it, and an error
// if the stages would refuse them. It checks only the default pipeline, since another one can read any file.
// Without a source, the data are in the mesh. They are then checked if that takes little time.
func CheckJob(c *app.Call, spec api.JobSpec, src *disk.Source) (*api.PlanData, error) {
	if c.Preview == nil || spec.Pipeline != nil {
		return nil, nil
	}
	if src == nil {
		size, refused, err := Measure(c, spec)
		return size, errors.Join(err, refused)
	}
	config, err := contract.ParseConfig(spec.Config, false)
	if err != nil {
		return nil, nil // the server names the field
	}
	dir, err := previewModel(c, config.Model)
	if err != nil {
		return nil, err
	}
	p, err := c.Preview(c.Ctx, app.PreviewRequest{File: src.Path, Name: src.Name, Config: spec.Config, ModelDir: dir})
	if err := reportData(c, p, err); err != nil {
		return nil, err
	}
	return &api.PlanData{Samples: p.Samples, Tokens: p.Tokens}, nil
}

// reportData tells what a preview found, and returns an error if a job would fail on the data.
func reportData(c *app.Call, p *contract.Preview, err error) error {
	if err != nil {
		return err
	}
	c.Remark("Data: ", found(p))
	printWarnings(c, p)
	if len(p.Faults) > 0 {
		return app.Invalid(p.Faults[0].Hint, "the job would fail on its data: %s", p.Faults[0].Message)
	}
	return nil
}

// found describes a dataset in one line.
func found(p *contract.Preview) string {
	return fmt.Sprintf("%s, %s rows, task %s (%s)", p.Format, human.Count(p.Rows), p.Task, p.TaskWhy)
}

// printWarnings prints the warnings of a preview.
func printWarnings(c *app.Call, p *contract.Preview) {
	for _, w := range p.Warnings {
		c.Remark("Warning: ", w)
	}
}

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
