package ai

import (
	"fmt"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
)

// TakeSuggestion changes the settings of a job as the assistant suggests. Settings that the user has
// chosen stay.
func TakeSuggestion(c *app.Call, spec *api.JobSpec) error {
	if spec.DatasetID == "-" {
		return app.Invalid("save the data in a file first", "--suggested cannot read standard input")
	}
	advice, err := suggest(c, *spec, 0)
	if err != nil {
		return err
	}
	if len(advice.ConfigPatch) == 0 {
		return nil
	}
	c.Remark("Suggested: ", advice.Text)
	spec.Config, err = api.MergePatch(advice.ConfigPatch, spec.Config)
	return err
}

// ShortAdvice says in one line if the assistant would choose other settings than the automatic ones. It
// never delays or prevents a job for long: without a response, it says nothing.
func ShortAdvice(c *app.Call, r api.ConfigRequest) {
	advice, err := c.Mesh.SuggestConfig(c.Ctx, r)
	if err != nil {
		return
	}
	var parts []string
	reason := ""
	for _, f := range advice.Findings {
		if f.Setting == nil || f.Rule == "early_stopping" {
			continue
		}
		if parts = append(parts, f.Setting.Field+"="+f.Setting.Value); len(parts) == 1 && f.Rule != "usual_data" && f.Rule != "unknown_size" {
			reason = f.Setting.Reason
		}
	}
	if reason != "" {
		c.Remark("Advice: ", fmt.Sprintf("%s would fit better: %s. Use it with --suggested.", strings.Join(parts, ", "), reason))
	}
}
