package rest

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
)

// requireEngines makes each training stage require the engine and the GPUs that its config selects, so
// that the scheduler chooses a node that has them. It returns an error for each stage that requires
// something else. checkJob reports configs that cannot be read.
func requireEngines(job json.RawMessage, p *api.Pipeline) []api.FieldError {
	var faults []api.FieldError
	p.Stages = slices.Clone(p.Stages)
	for i := range p.Stages {
		n := &p.Stages[i]
		if kind := n.Kind; kind != api.KindTraining && (kind != "" || n.Name != api.KindTraining || len(n.Command) > 0) {
			continue
		}
		merged, err := overlay(job, n.Config)
		if err != nil {
			continue
		}
		config, err := contract.ParseConfig(merged, false)
		if err != nil {
			continue
		}
		if err := reserveGPUs(config, n); err != nil {
			faults = append(faults, api.FieldError{Field: fmt.Sprintf("pipeline.stages[%d].requires.gpus", i), Message: err.Error()})
			continue
		}
		wanted := config.Training.EngineFor(gpusOf(n.Requires))
		switch named := config.Training.Engine; {
		case n.Requires.Engine == "":
			n.Requires.Engine = wanted
		case named != "" && named != "auto" && named != n.Requires.Engine:
			faults = append(faults, api.FieldError{
				Field:   fmt.Sprintf("pipeline.stages[%d].requires.engine", i),
				Message: fmt.Sprintf("is %s, but training.engine in the config is %s", n.Requires.Engine, named),
			})
		}
	}
	return faults
}
