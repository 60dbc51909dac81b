package app

import (
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
)

// ExactArgs requires one argument for each name.
func ExactArgs(names ...string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) < len(names) {
			return Usage(c, "missing %s", strings.Join(names[len(args):], " and "))
		}
		return Surplus(c, args, len(names))
	}
}

// MinArgs is like exactArgs, but accepts more arguments after the last one.
func MinArgs(names ...string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		return ExactArgs(names...)(c, args[:min(len(args), len(names))])
	}
}

// AtMost accepts up to n arguments.
func AtMost(n int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error { return Surplus(c, args, n) }
}

func Surplus(c *cobra.Command, args []string, n int) error {
	if len(args) > n {
		return Usage(c, "unexpected argument %q", Clip(args[n]))
	}
	return nil
}

func NoArgs(c *cobra.Command, args []string) error { return Surplus(c, args, 0) }

// natural is a flag value that is a whole number, 0 or more.
type natural struct{ n *int }

// NaturalVar defines a flag with a natural value.
func NaturalVar(c *cobra.Command, n *int, name string, value int, usage string) {
	*n = value
	c.Flags().Var(natural{n}, name, usage)
}

func (v natural) String() string {
	if v.n == nil {
		return "0"
	}
	return strconv.Itoa(*v.n)
}

// Set implements pflag.Value.
func (v natural) Set(s string) error {
	n, err := strconv.Atoi(s)
	if err != nil || n < 0 {
		return errors.New("want a whole number, 0 or more")
	}
	*v.n = n
	return nil
}

func (natural) Type() string { return "int" }

// Given returns a pointer to a value that the user gave, or nil.
func Given[T any](yes bool, value T) *T {
	if yes {
		return &value
	}
	return nil
}
