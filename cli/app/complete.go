package app

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/format"
)

// Completer lists the possible next words as "word\tdescription"; args are the
// arguments before the word.
type Completer func(ctx context.Context, m *client.Client, args []string) ([]string, error)

// Complete completes the first argument of a command with data from the mesh. If
// the mesh does not answer quickly, it completes nothing.
func (a *App) Complete(list Completer) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return a.Completions(cmd, args, typed, list), cobra.ShellCompDirectiveNoFileComp
	}
}

func (a *App) Completions(cmd *cobra.Command, args []string, typed string, list Completer) []string {
	target, err := a.Target()
	if err != nil {
		return nil
	}
	mesh := a.Connect(target, -1)
	ctx := cmd.Context()
	if ctx == nil {
		ctx = context.Background()
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	all, err := list(ctx, mesh, args)
	if err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	var out []string
	for _, word := range all {
		if strings.HasPrefix(word, typed) {
			out = append(out, word)
		}
	}
	return out
}

// Fixed completes from a constant list.
func Fixed(words ...string) cobra.CompletionFunc {
	return cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp)
}

func DatasetIDs(ctx context.Context, m *client.Client, _ []string) ([]string, error) {
	list, err := m.Datasets(ctx)
	var out []string
	for _, d := range list {
		out = append(out, d.ID+"\t"+format.Clean(d.Name))
	}
	return out, err
}

func JobIDs(ctx context.Context, m *client.Client, args []string) ([]string, error) {
	return JobIDsIn()(ctx, m, args)
}

// JobIDsIn completes the ids of jobs in the given states, or of all jobs without
// states.
func JobIDsIn(states ...api.JobState) Completer {
	return func(ctx context.Context, m *client.Client, _ []string) ([]string, error) {
		list, err := m.Jobs(ctx)
		var out []string
		for _, j := range list {
			if len(states) == 0 || slices.Contains(states, j.State) {
				out = append(out, j.ID+"\t"+strings.TrimSpace(string(j.State)+" "+format.Clean(j.Name)))
			}
		}
		return out, err
	}
}

func ModelNames(ctx context.Context, m *client.Client, _ []string) ([]string, error) {
	list, err := m.Models(ctx)
	var out []string
	for _, model := range list {
		out = append(out, model.Name+"\t"+format.Clean(model.Architecture))
	}
	return out, err
}

func NodeIDs(ctx context.Context, m *client.Client, _ []string) ([]string, error) {
	list, err := m.Nodes(ctx)
	var out []string
	for _, n := range list {
		out = append(out, n.ID+"\t"+format.Clean(n.Name)+" "+NodeStatus(n))
	}
	return out, err
}

func WorkspaceNames(ctx context.Context, m *client.Client, args []string) ([]string, error) {
	list, err := m.Workspaces(ctx)
	var out []string
	for _, one := range list {
		out = append(out, one.Name)
	}
	return out, err
}
