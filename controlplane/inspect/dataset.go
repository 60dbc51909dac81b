package rest

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"sync"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/reader"
)

const (
	// checkedRows is how many rows with findings a check lists on all its pages.
	checkedRows = 10_000
	// keptChecks is how many checks are kept for their next pages.
	keptChecks = 4
	// checkPage is the default number of rows per page.
	checkPage = 100
)

// checkRoutes registers the check of a dataset.
func (s *Server) checkRoutes() {
	if !s.Reader.Previews() {
		return
	}
	add(s, api.RoleUser, op("POST", "/api/v1/datasets/{id}/checks", tagDatasets, "check-dataset", "Check what a job would find in a dataset", func(o *huma.Operation) {
		o.Description = "Reads the whole file with the code of the validation and the preprocessing, which takes seconds for a million rows. Lists the rows that a job would leave out or change, each with the reasons. Further pages of the same check are fast."
	}), s.checkDataset)
}

type checkIn struct {
	ID   string `path:"id" maxLength:"256"`
	Body api.DatasetCheckRequest
}

func (s *Server) checkDataset(ctx context.Context, in *checkIn) (*one[api.DatasetCheck], error) {
	from := 0
	if in.Body.Cursor != "" {
		var err error
		if from, err = strconv.Atoi(in.Body.Cursor); err != nil || from < 0 {
			return nil, problem.Field("cursor", "is %q, want the next of an earlier page", in.Body.Cursor)
		}
	}
	if _, err := s.view(ctx).Dataset(in.ID); err != nil {
		return nil, err
	}
	p, err := s.checks.get(in.ID, in.Body.Config, func() (*contract.Preview, error) {
		p, _, err := s.preview(ctx, in.ID, reader.Options{Config: in.Body.Config, Findings: checkedRows})
		return p, err
	})
	if err != nil {
		return nil, err
	}
	out := checkOf(p)
	out.DatasetID = in.ID
	limit := in.Body.Limit
	if limit == 0 {
		limit = checkPage
	}
	from = min(from, len(p.FoundRows))
	to := min(from+limit, len(p.FoundRows))
	for _, r := range p.FoundRows[from:to] {
		row := api.CheckedRow{Row: r.Row, LeftOut: r.LeftOut, Input: r.Input, Target: r.Target}
		for _, f := range r.Findings {
			row.Findings = append(row.Findings, api.RowFinding(f))
		}
		out.Items = append(out.Items, row)
	}
	if to < len(p.FoundRows) {
		out.Next = strconv.Itoa(to)
	}
	return &one[api.DatasetCheck]{out}, nil
}

func checkOf(p *contract.Preview) api.DatasetCheck {
	out := api.DatasetCheck{
		OK: len(p.Faults) == 0, Format: p.Format, Task: p.Task, TaskReason: p.TaskWhy, InputColumn: p.InputColumn, LabelColumn: p.LabelColumn, ContextColumn: p.ContextColumn,
		Labels: p.Labels, Rows: p.Rows, Samples: p.Samples, Tokens: p.Tokens, Warnings: p.Warnings, Findings: p.Findings,
		Faults: []api.DatasetFault{}, Items: []api.CheckedRow{},
	}
	if out.Warnings == nil {
		out.Warnings = []string{}
	}
	if out.Findings == nil {
		out.Findings = map[string]int64{}
	}
	for _, f := range p.Faults {
		out.Faults = append(out.Faults, api.DatasetFault(f))
	}
	return out
}

// checkCache keeps the newest checks, so that further pages need not read the file again.
type checkCache struct {
	mu   sync.Mutex
	kept []keptCheck // newest first
}

type keptCheck struct {
	dataset string
	config  []byte
	preview *contract.Preview
}

func (c *checkCache) get(dataset string, config json.RawMessage, read func() (*contract.Preview, error)) (*contract.Preview, error) {
	same := func(k keptCheck) bool { return k.dataset == dataset && bytes.Equal(k.config, config) }
	c.mu.Lock()
	i := slices.IndexFunc(c.kept, same)
	if i >= 0 {
		defer c.mu.Unlock()
		return c.kept[i].preview, nil
	}
	c.mu.Unlock()
	p, err := read()
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kept = append([]keptCheck{{dataset, slices.Clone(config), p}}, slices.DeleteFunc(c.kept, same)...)
	c.kept = c.kept[:min(len(c.kept), keptChecks)]
	return p, nil
}
