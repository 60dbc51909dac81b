package state

import (
	"maps"
	"slices"
)

// Kinds returns the kinds of all commands.
func Kinds() []string { return slices.Sorted(maps.Keys(codecs)) }

// Object returns what a command names in the audit log.
func Object(c Command) string { return c.object() }

// Unregistered is a command whose author forgot to register it.
type Unregistered struct{ CancelJob }

func (Unregistered) Kind() string { return "unregistered" }
