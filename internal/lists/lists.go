// Package lists reads the tables of data that packages embed: named lists with one entry a line.
//
//	# A comment.
//	== weekdays
//	Monday
//	Tuesday
//
// The files are part of the program, so a mistake in one is a bug and panics, like one in regexp.MustCompile.
// The package knows nothing about what the entries mean.
package lists

import (
	"fmt"
	"slices"
	"strings"
)

// File holds the lists of one file.
type File struct {
	Names   []string // in the order of the file
	entries map[string][]string
}

// MustParse reads a file. It panics on an entry outside of a list, a name that is used twice, an empty list,
// and spaces around an entry, which nobody would see and an editor might remove.
func MustParse(text string) File {
	f := File{entries: map[string][]string{}}
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSuffix(line, "\r") // Git may add it on Windows
		name, header := strings.CutPrefix(line, "== ")
		switch {
		case line == "" || line == "#" || strings.HasPrefix(line, "# "):
		case line != strings.TrimSpace(line):
			panic(fmt.Sprintf("lists: line %d begins or ends with a space: %q", i+1, line))
		case header && slices.Contains(f.Names, name):
			panic(fmt.Sprintf("lists: line %d: there is already a list %q", i+1, name))
		case header:
			f.Names = append(f.Names, name)
		case len(f.Names) == 0:
			panic(fmt.Sprintf("lists: line %d comes before the first == NAME", i+1))
		default:
			name = f.Names[len(f.Names)-1]
			f.entries[name] = append(f.entries[name], line)
		}
	}
	for _, name := range f.Names {
		f.Get(name)
	}
	return f
}

// Get returns the entries of a list, which the caller must not change. It panics if there are none.
func (f File) Get(name string) []string {
	if len(f.entries[name]) == 0 {
		panic(fmt.Sprintf("lists: the list %q is missing or empty", name))
	}
	return slices.Clip(f.entries[name])
}
