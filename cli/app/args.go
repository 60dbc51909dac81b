package app

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
)

// ArgsOf derives the check of the arguments from a usage line such as "get NAME [FOLDER]". A|B is one
// argument, A... is one or more, and the first flag ends them.
func ArgsOf(use string) cobra.PositionalArgs {
	var required []string
	most := 0
	for _, word := range strings.Fields(use)[1:] {
		if strings.HasPrefix(strings.TrimPrefix(word, "["), "-") {
			break
		}
		most++
		word, many := strings.CutSuffix(word, "...")
		if many {
			most = math.MaxInt
		}
		if !strings.HasPrefix(word, "[") {
			word = strings.TrimSuffix(word, "|-")
			required = append(required, strings.Replace(strings.Replace(word, "|", ", ", strings.Count(word, "|")-1), "|", " or ", 1))
		}
	}
	return between(required, most)
}

// ExactArgs requires one argument for each name.
func ExactArgs(names ...string) cobra.PositionalArgs { return between(names, len(names)) }

func between(required []string, most int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		switch {
		case len(args) < len(required):
			return Usage(c, "missing %s", strings.Join(slices.Compact(slices.Clone(required[len(args):])), " and "))
		case len(args) > most:
			return Usage(c, "unexpected argument %q", Clip(args[most]))
		}
		return nil
	}
}

// Given returns a pointer to the value of a flag if the user gave it, otherwise nil.
func Given[T any](c *Call, flag string, value T) *T {
	if c.Cmd.Flags().Changed(flag) {
		return &value
	}
	return nil
}

// Override replaces a value with the flag's if the user set the flag, and reports whether they did.
func Override[T any](c *Call, flag string, old *T, value T) bool {
	given := c.Cmd.Flags().Changed(flag)
	if given {
		*old = value
	}
	return given
}

// natural is a flag value that is a whole number, 0 or more.
type natural int

// NaturalVar defines a flag for a whole number, 0 or more.
func NaturalVar(c *cobra.Command, n *int, name string, value int, usage string) {
	*n = value
	c.Flags().Var((*natural)(n), name, usage)
}

func (v *natural) Set(s string) error {
	n, err := strconv.Atoi(s)
	if err != nil || n < 0 {
		return errors.New("want a whole number, 0 or more")
	}
	*v = natural(n)
	return nil
}

func (v *natural) String() string { return strconv.Itoa(int(*v)) }
func (*natural) Type() string     { return "int" }

// OneOf returns a usage error unless the value of a flag is among the choices.
func OneOf(c *Call, flag, value string, choices []string) error {
	if slices.Contains(choices, value) {
		return nil
	}
	return Usage(c.Cmd, "unknown --%s %q: choose from %s", flag, Clip(value), strings.Join(choices, ", "))
}
