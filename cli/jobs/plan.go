package jobs

import (
	"errors"
	"fmt"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/ai"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/datasets"
	"github.com/tunemesh/tunemesh/cli/disk"
	"github.com/tunemesh/tunemesh/cli/jobconfig"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

// dryRun shows what a job would do. It does not upload a file, but reads it here to check it and to
// estimate the time.
func dryRun(c *app.Call, spec api.JobSpec) error {
	if err := c.Dial(); err != nil {
		return err
	}
	uploaded := !disk.Exists(spec.DatasetID)
	if err := jobconfig.ResolveNames(c, &spec, uploaded); err != nil {
		return err
	}
	if err := jobconfig.ApplyPolicy(c, &spec); err != nil {
		return err
	}
	request := api.PlanRequest{JobSpec: spec}
	if !uploaded {
		request.DatasetID = ""
	}
	data, refused, err := datasets.Measure(c, spec)
	if err != nil {
		return err
	}
	request.Data = data
	p, err := c.Mesh.PlanJob(c.Ctx, request)
	if err != nil {
		return err
	}
	if c.JSON {
		return errors.Join(c.PrintJSON(p), refused)
	}
	if len(p.Stages) == 0 {
		if refused == nil {
			c.Println("The job is valid. It has no built-in training stage to plan.")
		}
		return refused
	}
	for _, s := range p.Policies {
		c.Printf("Set by the cluster: %s=%s, because %s\n\n", s.Field, s.Value, s.Reason)
	}
	for i, stage := range p.Stages {
		if i > 0 {
			c.Println()
		}
		planned(c, p.Model, stage)
	}
	if refused == nil {
		fmt.Fprintln(c.Err, "Nothing was submitted.")
	}
	return refused
}

// planned prints the plan of one stage.
func planned(c *app.Call, model string, stage api.StagePlan) {
	f := c.Facts()
	f.Add("Stage", stage.Stage)
	f.Add("Model", model)
	f.Add("Engine", stage.Engine)
	f.AddIf(stage.MemoryBytes > 0, "Memory", human.Memory(stage.MemoryBytes))
	if stage.Time != nil {
		f.Add("Time", ai.Expected(*stage.Time))
	}
	f.AddIf(stage.Waits != "", "Would wait", stage.Waits)
	f.Print()
	c.Println("\nAutomatic settings:")
	open := c.Facts()
	for _, s := range stage.Settings {
		if s.Field == "memory" && stage.Engine == "native" {
			continue // the table below shows its parts
		}
		open.Add("  "+s.Field, s.Value+": "+s.Reason)
	}
	open.Print()
	memory := table.Table{Columns: []table.Column{{Title: "MEMORY FOR"}, {Title: "SIZE", Right: true}}}
	for _, part := range stage.Memory {
		memory.Row(part.Name, human.Memory(part.Bytes))
	}
	nodes := table.Table{Columns: []table.Column{{Title: "NODE"}, {Title: "CAN RUN IT"}, {Title: "DEVICE OR REASON"}}}
	for _, n := range stage.Nodes {
		nodes.Row(n.Node, app.If(n.CanRun, "yes", "no"), n.Reason)
	}
	if len(stage.Memory) > 0 {
		c.Println()
		c.Table(&memory)
	}
	if len(stage.Nodes) > 0 {
		c.Println()
		c.Table(&nodes)
	}
}
