package catalog

import (
	"fmt"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// TunedFiles returns the artifacts with the tuned model of a job, as its training stage made them. If there
// are none, the error continues a sentence that begins with the field that names the job.
func TunedFiles(view state.View, job string) (files []api.Artifact, err error) {
	stages, err := view.Stages(job)
	if err != nil {
		return nil, err
	}
	for _, st := range stages {
		if st.Kind != api.KindTraining || !st.State.Done() {
			continue
		}
		for _, a := range st.Artifacts {
			if strings.HasPrefix(a.Name, "adapter/") || strings.HasPrefix(a.Name, "full/") {
				files = append(files, a)
			}
		}
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("is job %s, which has not tuned a model", job)
	}
	return files, nil
}
