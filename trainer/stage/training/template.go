package training

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
)

// writeTemplate writes the chat template with the instruction of the training, so that whoever
// loads the folder asks the model in the same way.
func (t *trainer) writeTemplate(in contract.Input, dir string) error {
	var prepared sample.Summary
	if in.Previous(sample.OutputKey, &prepared) != nil {
		return nil // the samples come from a stage of the user's own
	}
	jinja, err := template.TunedJinja(t.modelDir, prepared.Template, prepared.Task, prepared.Instruction)
	if err != nil {
		return fmt.Errorf("training: chat template: %w", err)
	}
	if err := os.WriteFile(filepath.Join(dir, template.FileName), []byte(jinja), 0o644); err != nil {
		return fmt.Errorf("training: %w", err)
	}
	return nil
}
