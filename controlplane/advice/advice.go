// Package advice gathers the facts about a dataset or a job, and applies the rules of internal/assistant to them.
//
// It reads the view of one caller and changes nothing. It knows nothing about routes, callers or language
// models: the text of its advice comes from the rules. Invalid requests are refused with a problem.
package advice

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/planning"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/internal/assistant"
)

// Data reads people's files, in a process with limits.
type Data interface {
	// Preview reads a dataset of the mesh as a job would.
	Preview(ctx context.Context, dataset string, o reader.Options) (*contract.Preview, api.TaskAdvice, error)
	// Detect reads the beginning of a file.
	Detect(ctx context.Context, name string, data []byte) (api.TaskAdvice, error)
}

// Advisor advises one caller. All fields are required.
type Advisor struct {
	// Planner holds the caller's view of the state. Nothing outside that view is read.
	planning.Planner
	Data Data
	// Previews says whether Data can read whole datasets.
	Previews bool
	// Curves returns the named curves of a job, thinned to the given number of points, and the events that have an
	// error code.
	Curves func(ctx context.Context, job string, names []string, points int) ([]api.Curve, []api.Event, error)
	// LastEvents returns the last n events of the attempt with a fence.
	LastEvents func(ctx context.Context, job string, fence uint64, n int) ([]api.Event, error)
}

// DetectTask finds the task that a dataset, some rows or the beginning of a file are for.
func (a Advisor) DetectTask(ctx context.Context, r api.TaskRequest) (api.TaskAdvice, error) {
	switch {
	case r.DatasetID != "" && a.Previews:
		_, out, err := a.Data.Preview(ctx, r.DatasetID, reader.Options{Samples: 20, Findings: 200, Advise: true, Compare: true})
		return out, err
	case len(r.Samples) > 0:
		var lines bytes.Buffer
		for i, row := range r.Samples {
			if json.Compact(&lines, row) != nil || !bytes.HasPrefix(bytes.TrimSpace(row), []byte("{")) {
				return api.TaskAdvice{}, problem.Field(fmt.Sprintf("samples[%d]", i), "is not a JSON object")
			}
			lines.WriteByte('\n')
		}
		return a.Data.Detect(ctx, "samples.jsonl", lines.Bytes())
	case r.Text != "":
		return a.Data.Detect(ctx, cmp.Or(r.Name, "data"), []byte(r.Text))
	}
	return api.TaskAdvice{}, problem.Field("samples", "is missing: send some rows, the beginning of a file as text, or a dataset_id")
}

// worded returns findings with their text. The list is never null in JSON.
func worded(findings []api.AdviceFinding) api.Advice {
	return api.Advice{Text: assistant.Plain(findings), Findings: append([]api.AdviceFinding{}, findings...)}
}
