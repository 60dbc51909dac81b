package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tunemesh/tunemesh/api/contract"
)

// Prepare sets what all commands share: errors are returned instead of printed,
// and a wrong command line is a usage error. It can be called repeatedly.
func Prepare(c *cobra.Command) {
	c.SilenceErrors, c.SilenceUsage = true, true
	c.SuggestionsMinimumDistance = 2
	// Wrap flag descriptions at the same width as other texts.
	c.SetUsageTemplate(strings.ReplaceAll(c.UsageTemplate(), ".FlagUsages |", ".FlagUsagesWrapped 100 |"))
	c.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		if words := c.Flags().Args(); c.HasSubCommands() && len(words) > 0 { // the flag belongs to a mistyped subcommand
			return noCommand(c, words[0])
		}
		if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok && c.Flags().Lookup("set") != nil {
			name := strings.ReplaceAll(unknown.GetSpecifiedName(), "-", "_")
			if near := contract.Suggest(name); len(near) > 0 && len(name) > 1 {
				return Invalid("settings of the job are written as --set "+near[0]+"=VALUE", "%s", err)
			}
		}
		return Usage(c, "%s", err)
	})
	if check := c.Args; check != nil {
		c.Args = func(c *cobra.Command, args []string) error { return asUsage(c, check(c, args)) }
	}
	if c.HasSubCommands() && c.RunE == nil {
		c.Args = cobra.ArbitraryArgs
		c.RunE = func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return c.Help()
			}
			return noCommand(c, args[0])
		}
	}
	for _, child := range c.Commands() {
		Prepare(child)
	}
}

// noCommand reports an unknown command and suggests similar ones.
func noCommand(group *cobra.Command, word string) error {
	message := fmt.Sprintf("unknown command %q", strings.TrimSpace(group.CommandPath()+" "+Clip(word)))
	if near := group.SuggestionsFor(word); len(near) > 0 {
		message += "; did you mean " + strings.Join(near, " or ") + "?"
	}
	return Usage(group, "%s", message)
}

// asUsage turns cobra's argument errors into usage errors.
func asUsage(c *cobra.Command, err error) error {
	var f *Error
	if err == nil || errors.As(err, &f) {
		return err
	}
	return Usage(c, "%s", err)
}

// Run runs a command line and returns the exit code. It prints errors to w, usually
// standard error. With --json, every error is a problem document like the server's,
// usage errors included.
func Run(ctx context.Context, root *cobra.Command, args []string, w io.Writer) int {
	Prepare(root)
	root.SetArgs(args)
	return report(w, root.ExecuteContext(ctx), wantsJSON(args))
}

// wantsJSON reports whether --json is given. It also works for a command line that
// cobra cannot parse.
func wantsJSON(args []string) bool {
	wants := false
	for _, arg := range args {
		if arg == "--" {
			break
		}
		if name, value, given := strings.Cut(arg, "="); name == "--json" {
			yes, err := strconv.ParseBool(value)
			wants = !given || err != nil || yes
		}
	}
	return wants
}
