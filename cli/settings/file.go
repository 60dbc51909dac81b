package settings

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/tunemesh/tunemesh/api/contract"
)

// entry is a value in the file and the line of its key.
type entry struct {
	node *yaml.Node
	line int
}

// read returns the settings of a service in a file. Those in a section with the service's name count
// more than those outside. Sections of other services are only checked.
func (s Service) read(path string, all []Service) (map[string]entry, error) {
	data, err := os.ReadFile(path)
	if os.IsPermission(err) {
		return nil, fmt.Errorf("only some users can read the settings in %s: run the command as root, or as the user of the service", path)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the settings: %w", err)
	}
	var doc, more yaml.Node
	d := yaml.NewDecoder(bytes.NewReader(data))
	switch err := d.Decode(&doc); {
	case errors.Is(err, io.EOF): // an empty file
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("%s is not valid YAML: %s", path, fault(err))
	case d.Decode(&more) != io.EOF:
		return nil, fmt.Errorf("%s: there must be only one document in the file: remove the lines with ---", path)
	}
	r := reader{path: path, all: all}
	outside, err := r.section(s, doc.Content[0], true)
	if err != nil {
		return nil, err
	}
	for _, other := range all {
		section, given := outside[other.Name]
		if !given {
			continue
		}
		delete(outside, other.Name)
		inside, err := r.section(other, section.node, false)
		if err != nil {
			return nil, err
		}
		if other.Name == s.Name {
			maps.Copy(outside, inside)
		}
	}
	return outside, nil
}

// fault describes a syntax error. It never contains a part of the file, which may be a secret.
func fault(err error) string {
	if strings.Contains(err.Error(), "anchor") {
		return "a value that begins with * or & must be in quotes"
	}
	return strings.TrimPrefix(err.Error(), "yaml: ")
}

// reader checks the keys of a file.
type reader struct {
	path string
	all  []Service
}

// section returns the entries of a mapping. At the top of the file, there may be sections too.
func (r reader) section(s Service, n *yaml.Node, top bool) (map[string]entry, error) {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	if n.Tag == "!!null" { // all lines are comments
		return map[string]entry{}, nil
	}
	if n.Kind != yaml.MappingNode {
		return nil, fmt.Errorf("%s:%d: want settings as NAME: VALUE, one a line", r.path, n.Line)
	}
	known, out := s.keys(), map[string]entry{}
	var mistakes []error
	for i := 0; i < len(n.Content); i += 2 {
		k, v := n.Content[i], n.Content[i+1]
		place := fmt.Sprintf("%s:%d", r.path, k.Line)
		section := top && slices.ContainsFunc(r.all, func(s Service) bool { return s.Name == k.Value })
		if !section && !slices.Contains(known, k.Value) {
			mistakes = append(mistakes, Mistake{place, errors.New(r.unknown(s, k.Value, top))})
			continue
		}
		if first, twice := out[k.Value]; twice {
			mistakes = append(mistakes, Mistake{place, fmt.Errorf("%s is already set on line %d", k.Value, first.line)})
			continue
		}
		if v.Kind == yaml.AliasNode {
			v = v.Alias
		}
		out[k.Value] = entry{v, k.Line}
	}
	return out, errors.Join(mistakes...)
}

// unknown explains why a service has no setting with this name.
func (r reader) unknown(s Service, name string, top bool) string {
	names := s.keys()
	if slices.Contains(names, name+"_file") {
		return fmt.Sprintf("%s is a secret and does not belong in this file: write it to a file of its own, and set %s_file to its path", name, name)
	}
	for _, other := range r.all {
		if slices.Contains(other.keys(), name) {
			return fmt.Sprintf("%s is a setting of %s, not of %s: write it in a section %s", name, other.Name, s.Name, other.Name)
		}
	}
	if top {
		for _, other := range r.all {
			names = append(names, other.Name)
		}
	}
	text := fmt.Sprintf("%s has no setting %q", s.Name, name)
	if near := contract.Nearest(name, names); len(near) > 0 {
		return text + "; did you mean " + strings.Join(near[:min(len(near), 3)], " or ") + "?"
	}
	return text + "; `tunemesh config example " + s.Name + "` prints all"
}
