package jobconfig

import (
	"errors"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/app"
)

// ApplyPolicy changes a job's config as the mesh will, so that a check of the data tells the truth.
func ApplyPolicy(c *app.Call, spec *api.JobSpec) error {
	settings, err := c.Mesh.ClusterSettings(c.Ctx)
	if err != nil {
		return c.Ctx.Err() // the mesh does it anyway
	}
	changed, err := contract.WithPolicy(spec.Config, settings.RedactPII)
	if field, ok := errors.AsType[contract.FieldError](err); ok {
		return badConfig(field)
	}
	spec.Config = changed
	return err
}

// CheckConfig finds mistakes in a config before anything is uploaded, by the server's rules.
func CheckConfig(spec api.JobSpec) error {
	custom := spec.Pipeline != nil && slices.ContainsFunc(spec.Pipeline.Stages, func(n api.StageSpec) bool { return n.Kind == api.KindCustom })
	conf, err := contract.ParseConfig(spec.Config, !custom)
	if field, ok := errors.AsType[contract.FieldError](err); ok {
		return badConfig(field)
	}
	if err != nil {
		return app.Invalid("", "%s", err)
	}
	if faults := conf.WithDefaults().Validate(); len(faults) > 0 {
		return badConfig(faults...)
	}
	return nil
}

func badConfig(faults ...contract.FieldError) error {
	f := &app.Error{Code: app.ExitUsage, Title: "the config is not valid", Hint: "docs/config.md lists all settings"}
	for _, e := range faults {
		f.Fields = append(f.Fields, api.FieldError{Field: e.Field, Message: e.Message})
	}
	return f
}

// ResolveNames replaces names in a job's spec by ids: of its dataset, if it is in the mesh, its base
// model and the adapter that it continues.
func ResolveNames(c *app.Call, spec *api.JobSpec, uploaded bool) error {
	if uploaded && spec.DatasetID != "" {
		id, err := c.FindDataset(spec.DatasetID)
		if err != nil {
			return err
		}
		spec.DatasetID = id
	}
	if len(spec.Config) == 0 {
		return nil
	}
	conf, err := parseConfig(spec.Config, "the config")
	if err != nil {
		return err
	}
	changed := false
	training, _ := conf["training"].(map[string]any)
	for _, r := range []struct {
		at   map[string]any
		key  string
		kind app.Kind
	}{{conf, "model", app.Models}, {training, "init_adapter", app.Jobs}} {
		word, _ := r.at[r.key].(string)
		if word == "" {
			continue
		}
		id, err := c.Find(r.kind, word)
		if client.IsNotFound(err) {
			continue // the server knows what to choose from
		}
		if err != nil {
			return err
		}
		changed = changed || id != word
		r.at[r.key] = id
	}
	if changed {
		spec.Config, err = conf.document()
	}
	return err
}
