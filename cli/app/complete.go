package app

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/cli/format"
)

// Complete completes the first argument of a command with things of a kind. With a second kind, it completes
// all further arguments with those.
func (a *App) Complete(kinds ...Kind) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if at := min(len(args), 1); at < len(kinds) {
			return a.Completions(cmd, args, typed, kinds[at]), cobra.ShellCompDirectiveNoFileComp
		}
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
}

// CompleteFlag completes the value of a flag with things of a kind.
func (a *App) CompleteFlag(c *cobra.Command, flag string, k Kind) {
	_ = c.RegisterFlagCompletionFunc(flag, a.Complete(k, k))
}

// Completions returns the ids that start with what was typed, and none if the mesh does not respond quickly.
func (a *App) Completions(cmd *cobra.Command, args []string, typed string, k Kind) (words []string) {
	target, err := a.Target()
	if err != nil {
		return nil
	}
	c := a.newCall(cmd, args)
	ctx, cancel := context.WithTimeout(c.Ctx, 2*time.Second)
	defer cancel()
	c.Ctx, c.Mesh = ctx, a.Connect(target, -1)
	all, _ := k.list(c) // the shell has no place for an error
	for _, n := range all {
		if strings.HasPrefix(n.ID, typed) {
			words = append(words, strings.TrimSpace(n.ID+"\t"+format.Clean(n.Label)))
		}
	}
	return words
}

// Choices completes the value of a flag from a constant list.
func Choices(c *cobra.Command, flag string, words ...string) {
	_ = c.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp))
}
