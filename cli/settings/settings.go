// Package settings reads the settings of a service from the command line, the environment and a file.
//
// The flags of a command are the only place that defines a setting. The flag --data-dir is also the
// variable TUNEMESH_DATA_DIR and the key data_dir in the file, without any further code.
package settings

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/tunemesh/tunemesh/api/contract"
)

// AgentDir is the default data folder of an agent, which the system service uses.
const AgentDir = "/var/lib/tunemesh/agent"

// prefix begins the name of each variable.
const prefix = "TUNEMESH_"

// configFlag names the file. It is not a setting itself.
const configFlag = "config"

// Service is a command whose flags are settings.
type Service struct {
	Name  string
	Flags *pflag.FlagSet
}

// Sources says where settings come from, besides the command line.
type Sources struct {
	// Environ is the environment, as os.Environ returns it.
	Environ []string
	// Folders are searched for SERVICE.yaml if no file is named. The first file found counts.
	Folders []string
	// Others are variables that begin with TUNEMESH_, but are not settings of a service.
	Others []string
}

// Source is the kind of place that a value comes from.
type Source string

// From the strongest to the weakest.
const (
	FromFlag        Source = "flag"
	FromEnvironment Source = "environment"
	FromFile        Source = "file"
	Default         Source = "default"
)

// Setting is the value of a setting and its origin.
type Setting struct {
	Service string `json:"service"`
	Name    string `json:"name"`
	// Value is written as in the environment. Secrets are hidden.
	Value  string `json:"value"`
	Source Source `json:"source"`
	// Where is the flag, the variable, or FILE:LINE. If a default is found out at the start, it says
	// what the default is, such as "the host name".
	Where string `json:"where,omitempty"`
}

// Applied says which settings a service has.
type Applied struct {
	File     string // that was read, or ""
	Settings []Setting
	Warnings []string
}

// key returns a flag's name in the file.
func key(flag string) string { return strings.ReplaceAll(flag, "-", "_") }

// Variable returns the environment variable of a flag.
func Variable(flag string) string { return prefix + strings.ToUpper(key(flag)) }

// AddFlag defines --config.
func (s Service) AddFlag() {
	s.Flags.String(configFlag, "",
		"`FILE` with settings (default: "+s.Name+".yaml in ~/.config/tunemesh or /etc/tunemesh); see \"tunemesh config\"")
}

// flags returns the flags that are settings, in alphabetical order.
func (s Service) flags() []*pflag.Flag {
	var out []*pflag.Flag
	s.Flags.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && f.Name != configFlag && f.Name != "help" {
			out = append(out, f)
		}
	})
	return out
}

func (s Service) keys() []string {
	var out []string
	for _, f := range s.flags() {
		out = append(out, key(f.Name))
	}
	return out
}

// Apply sets the flags that are not on the command line from the environment, or else from the file.
// all are all services, because they may share a file.
func (s Service) Apply(all []Service, from Sources) (Applied, error) {
	env := map[string]string{}
	for _, kv := range from.Environ {
		name, value, _ := strings.Cut(kv, "=")
		env[name] = value
	}
	var out Applied
	file, err := s.find(env, from.Folders, &out)
	if err != nil {
		return out, err
	}
	inFile := map[string]entry{}
	if file != "" {
		if inFile, err = s.read(file, all); err != nil {
			return out, err
		}
		out.File = file
	}
	var mistakes []error
	for _, f := range s.flags() {
		now := Setting{Service: s.Name, Name: key(f.Name), Source: Default, Where: derived(f)}
		variable, secret := Variable(f.Name), secretOf(f)
		entry, given := inFile[now.Name]
		var err error
		switch {
		case f.Changed:
			now.Source, now.Where = FromFlag, "--"+f.Name
		case env[variable] != "": // an empty variable counts as not set
			now.Source, now.Where = FromEnvironment, variable
			err = set(s.Flags, f, parseVariable(f, env[variable]))
		case given && (secret == "" || env[secret] == ""): // the secret itself in the environment counts more than the file with it
			now.Source, now.Where = FromFile, fmt.Sprintf("%s:%d", file, entry.line)
			err = set(s.Flags, f, entry.node)
		}
		if err != nil {
			mistakes = append(mistakes, Mistake{now.Where, fmt.Errorf("%s: %w", now.Name, err)})
			continue
		}
		value := text(f)
		if now.Source == Default && now.Where != "" {
			value = "" // the flag's zero is not what the service uses
		}
		now.Value = hide(f, value)
		out.Settings = append(out.Settings, now)
		if secret != "" && env[secret] != "" && value == "" {
			out.Settings = append(out.Settings, Setting{s.Name, strings.TrimSuffix(now.Name, "_file"), hidden, FromEnvironment, secret})
		}
		if info, err := os.Stat(file); now.Source == FromFile && now.Value != value && err == nil && info.Mode()&0o004 != 0 {
			out.Warnings = append(out.Warnings,
				fmt.Sprintf("every user of this machine can read the secret in %s: run `chmod o-r %s`", now.Where, file))
		}
	}
	out.Warnings = append(out.Warnings, misspelled(from, all)...)
	return out, errors.Join(mistakes...)
}

// Mistake is a wrong setting. Several are joined with errors.Join.
type Mistake struct {
	Place string // the flag, the variable, or FILE:LINE
	Err   error
}

func (m Mistake) Error() string { return m.Place + ": " + m.Err.Error() }

// saysDefault matches the end of the description of a flag whose default is found out at the start.
var saysDefault = regexp.MustCompile(`\(default:? (.*)\)$`)

func derived(f *pflag.Flag) string {
	if m := saysDefault.FindStringSubmatch(f.Usage); m != nil {
		return m[1]
	}
	return ""
}

// find returns the path of the file to read, or "".
func (s Service) find(env map[string]string, folders []string, out *Applied) (string, error) {
	named := env[Variable(configFlag)]
	if f := s.Flags.Lookup(configFlag); f != nil && f.Changed {
		named = f.Value.String()
	}
	if named != "" {
		return named, nil
	}
	for _, dir := range folders {
		path := filepath.Join(dir, s.Name+".yaml")
		_, err := os.Stat(path)
		switch {
		case err == nil:
			return path, nil
		case os.IsPermission(err):
			out.Warnings = append(out.Warnings, fmt.Sprintf("cannot look for settings: %v", err))
		}
	}
	return "", nil
}

// isLink reports whether Kubernetes has set a variable. It does so in every container, for each
// service with a name such as tunemesh.
func isLink(variable string) bool {
	return strings.Contains(variable, "_PORT") || strings.HasSuffix(variable, "_SERVICE_HOST")
}

// misspelled warns of variables that look like a setting but are not.
func misspelled(from Sources, all []Service) []string {
	known := slices.Clone(from.Others)
	for _, s := range all {
		for _, f := range s.flags() {
			known = append(known, Variable(f.Name))
			if secret := secretOf(f); secret != "" {
				known = append(known, secret)
			}
		}
	}
	known = append(known, Variable(configFlag))
	slices.Sort(known)
	var names, out []string
	for _, k := range slices.Compact(slices.Clone(known)) {
		names = append(names, strings.ToLower(strings.TrimPrefix(k, prefix)))
	}
	for _, kv := range from.Environ {
		name, _, _ := strings.Cut(kv, "=")
		short, ours := strings.CutPrefix(name, prefix)
		if !ours || slices.Contains(known, name) || isLink(name) {
			continue
		}
		if near := contract.Nearest(short, names); len(near) > 0 {
			out = append(out, fmt.Sprintf("the variable %s has no effect; did you mean %s?", name, prefix+strings.ToUpper(near[0])))
		}
	}
	slices.Sort(out)
	return out
}

// parseVariable returns the value of a variable as the file would have it. A list may be written as
// in the file if its entries contain commas.
func parseVariable(f *pflag.Flag, value string) *yaml.Node {
	if isList(f) && strings.ContainsAny(value[:1], "[{") {
		var doc yaml.Node
		if err := yaml.Unmarshal([]byte(value), &doc); err == nil && len(doc.Content) == 1 {
			return doc.Content[0]
		}
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Value: value}
}
