package ai

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/modelcontextprotocol/go-sdk/mcp"
	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/jobconfig"
)

// MCPCommand returns `tunemesh mcp`.
func MCPCommand(a *app.App) *cobra.Command {
	changes := false
	c := &cobra.Command{
		Use:   "mcp",
		Short: "Let other assistants look at the mesh (MCP server)",
		Long: `Run an MCP server on standard input and output. Programs such as Claude Desktop or
an editor start it and can then look at jobs, data, models and nodes, and ask the
assistant.

It only reads. With --allow-changes, it can also submit and cancel jobs, but each
time you must confirm the change in a dialog of that program. A model cannot confirm
for you: without your answer, or if the program has no such dialogs, nothing is
changed.

The protocol is JSON, with and without --json.`,
		Example: `  tunemesh mcp
  claude mcp add tunemesh -- tunemesh mcp --allow-changes`,
		RunE: a.Online(func(c *app.Call) error {
			in, ok := c.Cmd.InOrStdin().(io.ReadCloser)
			if !ok {
				in = io.NopCloser(c.Cmd.InOrStdin())
			}
			err := mcpServer(c, changes).Run(c.Ctx, &mcp.IOTransport{Reader: in, Writer: keptOpen{c.Out}})
			if errors.Is(err, io.EOF) || c.Ctx.Err() != nil {
				return nil
			}
			return err
		}),
	}
	c.Flags().BoolVar(&changes, "allow-changes", false, "also submit and cancel jobs, each after your confirmation")
	return c
}

// keptOpen is an output that the server does not close.
type keptOpen struct{ io.Writer }

func (keptOpen) Close() error { return nil }

type (
	nothing struct{}
	oneJob  struct {
		Job string `json:"job" jsonschema:"id or name of the job"`
	}
	oneLog struct {
		Job string `json:"job,omitempty" jsonschema:"id or name of a failed job"`
		Log string `json:"log,omitempty" jsonschema:"lines of a log, instead of a job"`
	}
	oneDataset struct {
		Dataset    string `json:"dataset" jsonschema:"id or name of the dataset"`
		MaxMinutes int    `json:"max_minutes,omitempty" jsonschema:"how long a training run may take"`
	}
	newJob struct {
		Dataset string         `json:"dataset" jsonschema:"id or name of the dataset"`
		Name    string         `json:"name,omitempty"`
		Config  map[string]any `json:"config,omitempty" jsonschema:"settings, such as the config_patch of a suggestion"`
	}
)

// mcpServer returns a server with the tools of the assistant.
func mcpServer(c *app.Call, changes bool) *mcp.Server {
	s := mcp.NewServer(&mcp.Implementation{Name: "tunemesh", Version: c.Version.Version}, &mcp.ServerOptions{
		Instructions: "Tunemesh fine-tunes language models on the user's own machines. Findings have the rule, the evidence and a config_patch; quote their numbers as they are.",
	})
	about := func(k app.Kind, word string, request func(id string) (any, error)) (any, error) {
		id, err := c.Find(k, word)
		if err != nil {
			return nil, err
		}
		return request(id)
	}
	read(s, "list_jobs", "List jobs with their state, newest first",
		func(ctx context.Context, _ nothing) (any, error) { return c.Mesh.Jobs(ctx) })
	read(s, "show_job", "Show a job with its stages, errors and metrics", func(ctx context.Context, in oneJob) (any, error) {
		return about(app.Jobs, in.Job, func(id string) (any, error) { return c.Mesh.Job(ctx, id) })
	})
	read(s, "list_datasets", "List the datasets", func(ctx context.Context, _ nothing) (any, error) { return c.Mesh.Datasets(ctx) })
	read(s, "list_models", "List the base models", func(ctx context.Context, _ nothing) (any, error) { return c.Mesh.Models(ctx) })
	read(s, "list_nodes", "List the nodes with their hardware and load",
		func(ctx context.Context, _ nothing) (any, error) { return c.Mesh.Nodes(ctx) })
	read(s, "detect_task", "Find the task that a dataset is for, and problems in its rows",
		func(ctx context.Context, in oneDataset) (any, error) {
			return about(app.Datasets, in.Dataset, func(id string) (any, error) { return c.Mesh.DetectTask(ctx, api.TaskRequest{DatasetID: id}) })
		})
	read(s, "suggest_config", "Suggest a base model and settings for a dataset, with the expected time and memory",
		func(ctx context.Context, in oneDataset) (any, error) {
			return about(app.Datasets, in.Dataset, func(id string) (any, error) {
				return c.Mesh.SuggestConfig(ctx, api.ConfigRequest{DatasetID: id, MaxMinutes: in.MaxMinutes})
			})
		})
	read(s, "explain_metrics", "Explain the loss curve of a job's training", func(ctx context.Context, in oneJob) (any, error) {
		return about(app.Jobs, in.Job, func(id string) (any, error) { return c.Mesh.ExplainMetrics(ctx, api.MetricsRequest{JobID: id}) })
	})
	read(s, "diagnose_errors", "Find out why a job or a program failed", func(ctx context.Context, in oneLog) (any, error) {
		if in.Job == "" {
			return c.Mesh.DiagnoseErrors(ctx, api.ErrorsRequest{Log: in.Log})
		}
		return about(app.Jobs, in.Job, func(id string) (any, error) { return c.Mesh.DiagnoseErrors(ctx, api.ErrorsRequest{JobID: id}) })
	})
	if changes {
		changingTools(c, s)
	}
	return s
}

// changingTools adds the tools that change something, each after the user's confirmation.
func changingTools(c *app.Call, s *mcp.Server) {
	asked := new(sync.Map) // the changes that the user has not yet decided, by the id of the question
	change(s, asked, "submit_job", "Submit a job that tunes a model on a dataset. The user must confirm it.",
		func(ctx context.Context, in newJob) (string, func() (any, error), error) {
			id, err := c.Find(app.Datasets, in.Dataset)
			if err != nil {
				return "", nil, err
			}
			spec := api.JobSpec{Name: in.Name, DatasetID: id}
			if len(in.Config) > 0 {
				if spec.Config, err = json.Marshal(in.Config); err != nil {
					return "", nil, err
				}
			}
			if err := jobconfig.CheckConfig(spec); err != nil {
				return "", nil, err
			}
			what := fmt.Sprintf("Submit a job on the dataset %s with these settings: %s", id, spec.Config)
			if len(spec.Config) == 0 {
				what = fmt.Sprintf("Submit a job on the dataset %s with automatic settings", id)
			}
			return what, func() (any, error) { return c.Mesh.SubmitJob(ctx, spec) }, nil
		})
	change(s, asked, "cancel_job", "Cancel a job. The user must confirm it.",
		func(ctx context.Context, in oneJob) (string, func() (any, error), error) {
			id, err := c.Find(app.Jobs, in.Job)
			if err != nil {
				return "", nil, err
			}
			return "Cancel the job " + id, func() (any, error) { return c.Mesh.CancelJob(ctx, id, "cancelled through MCP") }, nil
		})
}

// read adds a tool that changes nothing.
func read[In any](s *mcp.Server, name, description string, run func(context.Context, In) (any, error)) {
	mcp.AddTool(s, &mcp.Tool{Name: name, Description: description, Annotations: &mcp.ToolAnnotations{ReadOnlyHint: true}},
		func(ctx context.Context, _ *mcp.CallToolRequest, in In) (*mcp.CallToolResult, any, error) {
			return document(run(ctx, in))
		})
}

// change adds a tool that changes something. prepare says what, in words, and returns how. It is done only
// if the user accepts exactly that in a dialog of the client. The model has no part in it: it chooses the
// arguments of a call, but the client asks the user and then calls again with the answer.
func change[In any](s *mcp.Server, asked *sync.Map, name, description string,
	prepare func(context.Context, In) (string, func() (any, error), error)) {
	const question = "confirm"
	mcp.AddTool(s, &mcp.Tool{Name: name, Description: description},
		func(ctx context.Context, r *mcp.CallToolRequest, in In) (*mcp.CallToolResult, any, error) {
			what, do, err := prepare(ctx, in)
			if err != nil {
				return nil, nil, plainError(err)
			}
			if r.Params.RequestState == "" {
				id := rand.Text()
				asked.Store(id, what)
				return &mcp.CallToolResult{RequestState: id, InputRequests: mcp.InputRequestMap{
					question: &mcp.ElicitParams{Message: what + "?", RequestedSchema: json.RawMessage(`{"type":"object","properties":{}}`)},
				}}, nil, nil
			}
			if about, _ := asked.LoadAndDelete(r.Params.RequestState); about != what { // an answer counts once
				return nil, nil, errors.New("nothing was changed, because the user was not asked about this change")
			}
			answer, ok := r.Params.InputResponses[question].(*mcp.ElicitResult)
			if !ok || answer.Action != "accept" {
				return nil, nil, errors.New("nothing was changed, because the user did not accept it")
			}
			return document(do())
		})
}

// document returns the outcome of a tool as JSON.
func document(v any, err error) (*mcp.CallToolResult, any, error) {
	if err != nil {
		return nil, nil, plainError(err)
	}
	data, err := json.Marshal(v)
	return &mcp.CallToolResult{Content: []mcp.Content{&mcp.TextContent{Text: string(data)}}}, nil, err
}

// plainError returns an error with its hint, as a person would see it.
func plainError(err error) error {
	f := app.Explain(err)
	if f.Hint != "" {
		return fmt.Errorf("%s (%s)", f.Title, f.Hint)
	}
	return errors.New(f.Title)
}
