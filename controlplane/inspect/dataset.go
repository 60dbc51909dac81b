package inspect

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

const (
	// checkedRows is how many rows with findings a check lists on all its pages.
	checkedRows = 10_000
	// keptChecks is how many checks are kept for their next pages.
	keptChecks = 4
	// checkPage is the default number of rows per page.
	checkPage = 100
)

// Preview reads a dataset with the code of the stages. If a job could not use it, the preview has the reason
// in its faults. An invalid config is a problem.
func (in Inspector) Preview(ctx context.Context, dataset string, o reader.Options) (_ *contract.Preview, advice api.TaskAdvice, _ error) {
	config, err := contract.ParseConfig(o.Config, true)
	if err != nil {
		return nil, advice, problem.Field("config", "%s", err)
	}
	d, err := in.view.Dataset(dataset)
	if err != nil {
		return nil, advice, err
	}
	model := reader.Model{Name: config.Model}
	if model.Name != "" {
		m, err := in.view.Model(model.Name)
		if err != nil {
			return nil, advice, problem.Field("config.model", "there is no model %q", model.Name)
		}
		for _, f := range m.Files {
			if slices.Contains(contract.PreviewModelFiles, f.Name) {
				model.Files = append(model.Files, in.files.file(f))
			}
		}
	}
	data := in.files.file(api.Artifact{Name: d.Name, Size: d.Size, Bucket: api.BucketDatasets, Key: d.Key})
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(in.files.Closing, cancel)()
	p, advice, err := in.files.Reader.Preview(ctx, in.asker(state.HomeOf(d.Workspace)), data, model, o)
	if e, ok := errors.AsType[*contract.Error](err); ok && (e.Class == contract.ClassConfig || e.Class == contract.ClassUnsupported) {
		return nil, advice, problem.Field("config."+e.Field, "%s", e.Message)
	} else if err != nil {
		return nil, advice, err
	}
	if p.Shown == nil { // lists are empty, not null
		p.Shown = []contract.PreviewSample{}
	}
	if p.Dropped == nil {
		p.Dropped = map[string]int64{}
	}
	return p, advice, nil
}

// Check returns one page of the rows of a dataset that a job would leave out or change.
func (in Inspector) Check(ctx context.Context, dataset string, r api.DatasetCheckRequest) (api.DatasetCheck, error) {
	from, err := strconv.Atoi(cmp.Or(r.Cursor, "0"))
	if err != nil || from < 0 {
		return api.DatasetCheck{}, problem.Field("cursor", "is %q, want the next of an earlier page", r.Cursor)
	}
	if _, err := in.view.Dataset(dataset); err != nil { // the cache has the checks of all workspaces
		return api.DatasetCheck{}, err
	}
	p := in.files.checks.get(dataset, r.Config)
	if p == nil {
		if p, _, err = in.Preview(ctx, dataset, reader.Options{Config: r.Config, Findings: checkedRows}); err != nil {
			return api.DatasetCheck{}, err
		}
		in.files.checks.put(keptCheck{dataset, slices.Clone(r.Config), p})
	}
	out := api.DatasetCheck{
		DatasetID: dataset, OK: len(p.Faults) == 0, Format: p.Format, Task: p.Task, TaskReason: p.TaskWhy, Labels: p.Labels,
		InputColumn: p.InputColumn, LabelColumn: p.LabelColumn, ContextColumn: p.ContextColumn,
		Rows: p.Rows, Samples: p.Samples, Tokens: p.Tokens,
		Warnings: append([]string{}, p.Warnings...), Findings: map[string]int64{}, Faults: []api.DatasetFault{}, Items: []api.CheckedRow{},
	}
	maps.Copy(out.Findings, p.Findings)
	for _, f := range p.Faults {
		out.Faults = append(out.Faults, api.DatasetFault(f))
	}
	from = min(from, len(p.FoundRows))
	to := min(from+cmp.Or(r.Limit, checkPage), len(p.FoundRows))
	for _, found := range p.FoundRows[from:to] {
		row := api.CheckedRow{Row: found.Row, LeftOut: found.LeftOut, Input: found.Input, Target: found.Target}
		for _, f := range found.Findings {
			row.Findings = append(row.Findings, api.RowFinding(f))
		}
		out.Items = append(out.Items, row)
	}
	if to < len(p.FoundRows) {
		out.Next = strconv.Itoa(to)
	}
	return out, nil
}

// checkCache keeps the newest checks, so that further pages need not read the file again.
type checkCache struct {
	mu   sync.Mutex
	kept []keptCheck // newest first
}

type keptCheck struct {
	dataset string
	config  json.RawMessage
	preview *contract.Preview
}

func (k keptCheck) same(other keptCheck) bool {
	return k.dataset == other.dataset && bytes.Equal(k.config, other.config)
}

func (c *checkCache) get(dataset string, config json.RawMessage) *contract.Preview {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.IndexFunc(c.kept, keptCheck{dataset: dataset, config: config}.same); i >= 0 {
		return c.kept[i].preview
	}
	return nil
}

func (c *checkCache) put(k keptCheck) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kept = append([]keptCheck{k}, slices.DeleteFunc(c.kept, k.same)...)
	c.kept = c.kept[:min(len(c.kept), keptChecks)]
}
