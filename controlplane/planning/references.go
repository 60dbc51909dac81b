package rest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// jobSettings are the settings that name another job, by the kind of stage that gets this job's files.
var jobSettings = map[string]struct {
	section, name string
	value         func(contract.Config) string
	check         func(view state.View, id, model string) error
}{
	api.KindTraining:  {"training", "init_adapter", func(c contract.Config) string { return c.Training.InitAdapter }, checkAdapter},
	api.KindInference: {"inference", "job", func(c contract.Config) string { return c.Inference.Job }, checkTuned},
}

// referencedJobs returns the jobs whose files a job needs, and an error for each that it cannot use. view
// has only the job's workspace, so a job of another one is unknown.
func referencedJobs(view state.View, c state.CreateJob) (ids []string, faults []api.FieldError) {
	for i, n := range c.Pipeline.Stages {
		setting, ok := jobSettings[n.Kind]
		if !ok {
			continue
		}
		config, prefix, err := configOfStage(c, i, setting.section)
		if err != nil {
			faults = append(faults, api.FieldError{Field: prefix, Message: err.Error()})
			continue
		}
		id := setting.value(config)
		if id == "" {
			continue
		}
		if err := setting.check(view, id, c.Model); err != nil {
			faults = append(faults, api.FieldError{Field: prefix + "." + setting.section + "." + setting.name, Message: err.Error()})
		} else if !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids, faults
}

func checkTuned(view state.View, id, _ string) error {
	if _, err := view.Job(id); err != nil {
		return err
	}
	if _, ok := tunedFiles(view, id); !ok {
		return fmt.Errorf("is job %s, which has not tuned a model", id)
	}
	return nil
}

// configOfStage returns the config of a stage with defaults, and the path of the object that contains a
// section of it. It always merges, as the assignment does: that sorts the names, and their order
// decides between two spellings of one.
func configOfStage(c state.CreateJob, i int, section string) (config contract.Config, prefix string, err error) {
	prefix, own := "config", c.Pipeline.Stages[i].Config
	raw, err := overlay(c.Spec.Config, own)
	if err != nil {
		return config, prefix, err
	}
	var sections map[string]json.RawMessage
	_ = json.Unmarshal(own, &sections) // overlay has read it, unless it is empty
	for name := range sections {
		if strings.EqualFold(name, section) {
			prefix = fmt.Sprintf("pipeline.stages[%d].config", i)
		}
	}
	config, err = contract.ParseConfig(raw, false)
	return config.WithDefaults(), prefix, err
}
