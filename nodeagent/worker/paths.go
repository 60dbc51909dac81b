package worker

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/nodeagent/capability"
	"github.com/tunemesh/tunemesh/nodeagent/launcher"
)

// paths translates the agent's paths to those of this machine.
type paths struct {
	root  string
	moved map[string]string
}

func newPaths(root, program string, e launcher.Elsewhere) paths {
	p := paths{root, map[string]string{}}
	for _, part := range e.Parts {
		p.moved[part.Path] = p.part(part.Name)
	}
	if e.Program != "" {
		p.moved[e.Program] = program
	}
	return p
}

func (p paths) part(name string) string { return filepath.Join(p.root, name) }

// here translates a path of the agent, or a path below one. Other strings stay.
func (p paths) here(s string) string {
	for from, to := range p.moved {
		if rest, ok := strings.CutPrefix(s, from); ok && (rest == "" || rest[0] == '/') {
			return to + rest
		}
	}
	return s
}

// document translates all strings of a JSON document, such as a stage's input document.
func (p paths) document(path string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber() // a config may have numbers that a float64 cannot hold
	var v any
	if d.Decode(&v) != nil {
		return nil // not JSON: nothing to translate
	}
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	if err := e.Encode(p.translate(v)); err != nil {
		return err
	}
	if err := os.Remove(path); err != nil { // it may be a link into the cache
		return err
	}
	return os.WriteFile(path, out.Bytes(), 0o640)
}

func (p paths) translate(v any) any {
	switch v := v.(type) {
	case string:
		return p.here(v)
	case []any:
		for i := range v {
			v[i] = p.translate(v[i])
		}
	case map[string]any:
		for k := range v {
			v[k] = p.translate(v[k])
		}
	}
	return v
}

// spec returns how to start the command on this machine.
func (p paths) spec(from launcher.Spec) launcher.Spec {
	s := launcher.Spec{Dir: p.part("launch"), WorkDir: p.here(from.WorkDir), Stdin: p.here(from.Stdin), Output: p.part("output.log"),
		Niceness: from.Niceness, OOMScoreAdj: from.OOMScoreAdj, Quota: from.Quota}
	for _, arg := range from.Argv {
		s.Argv = append(s.Argv, p.here(arg))
	}
	s.Env = append(capability.MachineEnv(os.Environ()), capability.StageEnv(""))
	s.Env = append(s.Env, visibleGPUs(os.Getenv, len(from.Elsewhere.GPUs) > 0)...)
	for _, kv := range from.Env {
		name, value, _ := strings.Cut(kv, "=")
		s.Env = append(s.Env, name+"="+p.here(value))
	}
	return s
}

// visibleGPUs shows a stage the GPUs that the cluster has given to this worker, and none to a stage
// that reserved none.
func visibleGPUs(getenv func(string) string, reserved bool) []string {
	var env []string
	for _, a := range contract.Accelerators {
		if a.VisibleEnv == "" {
			continue
		}
		value := getenv(a.VisibleEnv)
		// Device plugins tell the container runtime which GPUs to show. Without a container, only this
		// variable says which ones the worker has.
		if given := getenv("NVIDIA_VISIBLE_DEVICES"); value == "" && a.Kind == "cuda" &&
			!slices.Contains([]string{"all", "none", "void"}, given) {
			value = given
		}
		switch {
		case !reserved:
			env = append(env, a.VisibleEnv+"=")
		case value != "":
			env = append(env, a.VisibleEnv+"="+value)
		}
	}
	return env
}
