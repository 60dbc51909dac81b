//go:build !unix

package nodeagent

import (
	"context"
	"io/fs"
)

// On this platform stages have no users of their own.

func (c Config) handOver(paths, int) error                              { return nil }
func (c Config) handOverCheckpoints(context.Context, string, int) error { return nil }
func (c Config) takeBack(paths, string, int) error                      { return nil }
func closedTo(string) error                                             { return nil }
func belongsTo(fs.FileInfo, int) bool                                   { return true }
func deviceGroups() []int                                               { return nil }
