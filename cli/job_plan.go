package cli

import (
	"errors"
	"fmt"
	"os"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

// plan shows what a job would do. It does not upload a file, but reads it here to check it and to
// estimate the time.
func (c *call) plan(spec api.JobSpec) error {
	if err := c.dial(); err != nil {
		return err
	}
	_, err := os.Stat(spec.DatasetID)
	uploaded := err != nil && spec.DatasetID != "-"
	if err := c.resolveNames(&spec, uploaded); err != nil {
		return err
	}
	if err := c.applyPolicy(&spec); err != nil {
		return err
	}
	request := api.PlanRequest{JobSpec: spec}
	if !uploaded {
		request.DatasetID = ""
	}
	data, refused, err := c.measure(spec)
	if err != nil {
		return err
	}
	request.Data = data
	p, err := c.mesh.PlanJob(c.ctx, request)
	if err != nil {
		return err
	}
	if c.json {
		return errors.Join(c.printJSON(p), refused)
	}
	if len(p.Stages) == 0 {
		if refused == nil {
			fmt.Fprintln(c.out, "The job is valid. It has no built-in training stage to plan.")
		}
		return refused
	}
	for _, s := range p.Policies {
		fmt.Fprintf(c.out, "Set by the cluster: %s=%s, because %s\n\n", s.Field, s.Value, s.Reason)
	}
	for i, stage := range p.Stages {
		if i > 0 {
			fmt.Fprintln(c.out)
		}
		if err := c.planned(p.Model, stage); err != nil {
			return err
		}
	}
	if refused == nil {
		fmt.Fprintln(c.err, "Nothing was submitted.")
	}
	return refused
}

// planned prints the plan of one stage.
func (c *call) planned(model string, stage api.StagePlan) error {
	f := facts{c: c}
	f.add("Stage", stage.Stage)
	f.add("Model", model)
	f.add("Engine", stage.Engine)
	if stage.MemoryBytes > 0 {
		f.add("Memory", human.Memory(stage.MemoryBytes))
	}
	if stage.Time != nil {
		f.add("Time", expected(*stage.Time))
	}
	if stage.Waits != "" {
		f.add("Would wait", stage.Waits)
	}
	f.print()
	fmt.Fprintln(c.out, "\nAutomatic settings:")
	open := facts{c: c}
	for _, s := range stage.Settings {
		if s.Field == "memory" && stage.Engine == "native" {
			continue // the table below shows its parts
		}
		open.add("  "+s.Field, s.Value+": "+s.Reason)
	}
	open.print()
	memory := table.Table{Columns: []table.Column{{Title: "MEMORY FOR"}, {Title: "SIZE", Right: true}}}
	for _, part := range stage.Memory {
		memory.Row(part.Name, human.Memory(part.Bytes))
	}
	nodes := table.Table{Columns: []table.Column{{Title: "NODE"}, {Title: "CAN RUN IT"}, {Title: "DEVICE OR REASON"}}}
	for _, n := range stage.Nodes {
		can := "no"
		if n.CanRun {
			can = "yes"
		}
		nodes.Row(n.Node, can, n.Reason)
	}
	for _, t := range []struct {
		rows  int
		table table.Table
	}{{len(stage.Memory), memory}, {len(stage.Nodes), nodes}} {
		if t.rows == 0 {
			continue
		}
		fmt.Fprintln(c.out)
		if err := c.table(&t.table); err != nil {
			return err
		}
	}
	return nil
}
