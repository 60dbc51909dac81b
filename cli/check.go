package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/human"
)

// checkUpload tells what a job with default settings would make of a file, and reports whether it
// can use the file. It refuses nothing, because a job can have other settings, or a pipeline that
// reads any file.
func (c *call) checkUpload(src *source) (usable bool, err error) {
	spec := api.JobSpec{}
	if err := c.applyPolicy(&spec); err != nil {
		return false, err
	}
	p, err := c.Preview(c.ctx, PreviewRequest{File: src.path, Name: src.name, Config: spec.Config})
	var refused *failure
	switch {
	case c.ctx.Err() != nil:
		return false, c.ctx.Err()
	case errors.As(err, &refused):
		c.wouldFail(refused.title, refused.hint)
	case err != nil:
		return false, err
	default:
		c.remark("Found: ", found(p))
		c.notes(p)
		if len(p.Faults) > 0 {
			c.wouldFail(p.Faults[0].Message, p.Faults[0].Hint)
		}
		return len(p.Faults) == 0, nil
	}
	return false, nil
}

func (c *call) wouldFail(message, hint string) {
	c.remark("A job with default settings would fail: ", message)
	c.remark("Hint: ", hint)
}

// applyPolicy changes a job's config as the mesh will, so that a check of the data tells the truth.
func (c *call) applyPolicy(spec *api.JobSpec) error {
	m, ok := c.mesh.(clusterMesh)
	if !ok {
		return nil
	}
	settings, err := m.ClusterSettings(c.ctx)
	if err != nil {
		return c.ctx.Err() // the mesh does it anyway
	}
	changed, err := contract.WithPolicy(spec.Config, settings.RedactPII)
	var field contract.FieldError
	if errors.As(err, &field) {
		return badConfig(field)
	}
	spec.Config = changed
	return err
}

// checkJob reads the data of a job as its stages will, and returns an error if they would refuse
// it. It checks only the default pipeline, since another one can read any file. Without a source,
// the data are in the mesh. They are then checked if that takes little time.
func (c *call) checkJob(spec api.JobSpec, src *source) error {
	if c.Preview == nil || spec.Pipeline != nil {
		return nil
	}
	if src == nil {
		_, refused, err := c.measure(spec)
		return errors.Join(err, refused)
	}
	r := PreviewRequest{File: src.path, Name: src.name, Config: spec.Config}
	config, err := contract.ParseConfig(spec.Config, false)
	if err != nil {
		return nil // the server names the field
	}
	if config.Model != "" && config.Model != bundledModel {
		dir, err := os.MkdirTemp("", "tunemesh-check-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		if r.ModelDir, err = c.previewModel(config.Model, filepath.Join(dir, "model")); err != nil {
			return err
		}
	}
	return c.reportData(c.Preview(c.ctx, r))
}

// reportData tells what a preview found, and returns an error if a job would fail on the data.
func (c *call) reportData(p *contract.Preview, err error) error {
	if err != nil {
		return err
	}
	c.remark("Data: ", found(p))
	c.submitted = &api.PlanData{Samples: p.Samples, Tokens: p.Tokens}
	c.notes(p)
	if len(p.Faults) > 0 {
		return invalid(p.Faults[0].Hint, "the job would fail on its data: %s", p.Faults[0].Message)
	}
	return nil
}

// found describes a dataset in one line.
func found(p *contract.Preview) string {
	return fmt.Sprintf("%s, %s rows, task %s (%s)", p.Format, human.Count(p.Rows), p.Task, p.TaskWhy)
}

// notes prints the warnings of a preview.
func (c *call) notes(p *contract.Preview) {
	for _, w := range p.Warnings {
		c.remark("Warning: ", w)
	}
}

// remark prints a line for people, if there is text.
func (c *call) remark(head, text string) {
	if text != "" {
		fmt.Fprintln(c.err, format.Indent(head, format.Clean(text), c.Screen(c.err).Width))
	}
}
