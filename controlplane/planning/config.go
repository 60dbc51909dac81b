package planning

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
)

// stage is a built-in stage of a job, with its parsed config. All checks and the plan read this value.
type stage struct {
	*api.StageSpec                  // in the job's normalized pipeline, which planning changes
	path           string           // of the stage in the request
	asked          api.Requirements // what the user's own pipeline requires
	config         contract.Config  // as the stage will read it, with defaults
}

// parseConfigs fills j.stages and returns the job's own config. It is parsed once. Only a stage that
// overrides a part of it needs a config of its own.
func (j *job) parseConfigs(asked api.Pipeline) contract.Config {
	// The job's config may contain keys for a custom stage.
	strict := !slices.ContainsFunc(j.Pipeline.Stages, func(s api.StageSpec) bool { return s.Kind == api.KindCustom })
	shared, ok := j.faults.parse("config", strict, j.Spec.Config, nil)
	if !ok {
		return shared
	}
	defaults := shared.WithDefaults()
	for i, spec := range j.Pipeline.Stages {
		if spec.Kind == api.KindCustom {
			continue
		}
		s := &stage{StageSpec: &j.Pipeline.Stages[i], path: stagePath(i), asked: asked.Stages[i].Requires, config: defaults}
		if len(s.Config) > 0 {
			own, ok := j.faults.parse(s.path+".config", strict, j.Spec.Config, s.Config)
			if !ok {
				continue
			}
			s.config = own.WithDefaults()
		}
		j.stages = append(j.stages, s)
	}
	return shared
}

// CheckConfig parses a config for built-in stages, and does not fill in defaults. The error is a problem
// that lists every invalid field.
func CheckConfig(config json.RawMessage) (contract.Config, error) {
	var f faults
	c, _ := f.parse("config", true, config, nil)
	return c, f.err()
}

// parse returns a job's config with a stage's overrides applied, and records errors under path. Like StageConfig
// it always merges, because merging sorts the keys, and their order decides which of two spellings of a key
// wins.
func (f *faults) parse(path string, strict bool, job, own json.RawMessage) (c contract.Config, ok bool) {
	if job = bytes.TrimSpace(job); len(job) > 0 && job[0] != '{' {
		f.add(path, "is not a JSON object")
		return c, false
	}
	merged, err := overlay(job, own)
	if err != nil && len(own) > 0 {
		return c, false // Pipeline.Validate reports it
	}
	if err == nil {
		c, err = contract.ParseConfig(merged, strict)
	}
	var invalid []contract.FieldError
	if field, ok := errors.AsType[contract.FieldError](err); ok {
		invalid = append(invalid, field)
	} else if err != nil {
		f.add(path, "%v", err)
		return c, false
	} else {
		invalid = c.WithDefaults().Validate()
	}
	for _, field := range invalid {
		f.add(path+"."+field.Field, "%s", field.Message)
	}
	return c, len(invalid) == 0
}

// field returns the path in the request of one of the stage's settings, such as training.rank: in the stage's own
// config if that overrides the section, otherwise in the job's.
func (s *stage) field(setting string) string {
	if section, _, _ := strings.Cut(setting, "."); hasSection(s.Config, section) {
		return s.path + ".config." + setting
	}
	return "config." + setting
}

// hasSection reports whether a config has a section, in any spelling that encoding/json accepts.
func hasSection(config json.RawMessage, section string) bool {
	var sections map[string]json.RawMessage
	_ = json.Unmarshal(config, &sections) // Pipeline.Validate reports a config that is not an object
	return slices.ContainsFunc(slices.Collect(maps.Keys(sections)), func(name string) bool { return strings.EqualFold(name, section) })
}

// StageConfig returns the config that a stage runs with: the job's, overridden by the stage's and by the
// model that was chosen when the job was submitted.
func StageConfig(job api.Job, stage api.Stage) (json.RawMessage, error) {
	var model json.RawMessage
	if job.Model != "" {
		model, _ = json.Marshal(map[string]string{"model": job.Model}) // strings can always be encoded
	}
	return overlay(job.Config, stage.Config, model)
}

// overlay merges JSON objects. The top-level keys of a layer replace those of the layers before it.
func overlay(layers ...json.RawMessage) (json.RawMessage, error) {
	out := map[string]json.RawMessage{}
	for _, layer := range layers {
		var keys map[string]json.RawMessage
		if err := json.Unmarshal(layer, &keys); err != nil && len(bytes.TrimSpace(layer)) > 0 {
			return nil, fmt.Errorf("config: %w", err)
		}
		maps.Copy(out, keys)
	}
	return json.Marshal(out)
}
