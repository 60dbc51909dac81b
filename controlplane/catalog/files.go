package catalog

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// File returns a file of a job by its name, or by STAGE/NAME.
func File(view state.View, job, name string) (api.Artifact, error) {
	stages, err := view.Stages(job)
	if err != nil {
		return api.Artifact{}, err
	}
	var found []api.Artifact
	var paths []string
	for _, st := range stages {
		for _, a := range st.Artifacts {
			full := st.Name + "/" + a.Name
			if full == name {
				return a, nil
			}
			if a.Name == name {
				found, paths = append(found, a), append(paths, full)
			}
		}
	}
	switch len(found) {
	case 0:
		return api.Artifact{}, problem.NotFound("job %s has no file %q", job, name)
	case 1:
		return found[0], nil
	}
	return api.Artifact{}, problem.Field("path", "is a file of several stages: choose from %s", strings.Join(paths, ", "))
}

// reports are the artifacts that everybody may read. All others may contain training data, or a
// model that remembers it. metrics.json quotes test samples.
var reports = []string{"training_curve.png", "training_log.json", "model_card.json"}

// Public reports whether somebody who may not read the training data of a job may read one of its files.
func Public(a api.Artifact) bool {
	return a.Bucket == api.BucketArtifacts && slices.Contains(reports, a.Name)
}

// WithoutData returns a stage's output without the answers to test samples, which quote the dataset.
func WithoutData(output json.RawMessage) json.RawMessage {
	const answers = "answers"
	if !bytes.Contains(output, []byte(answers)) {
		return output
	}
	var parts map[string]json.RawMessage
	if json.Unmarshal(output, &parts) != nil {
		return output // not an object, so not from the evaluation
	}
	for name, part := range parts {
		var fields map[string]json.RawMessage
		if json.Unmarshal(part, &fields) == nil && fields[answers] != nil {
			delete(fields, answers)
			parts[name], _ = json.Marshal(fields) // was JSON before
		}
	}
	out, _ := json.Marshal(parts)
	return out
}
