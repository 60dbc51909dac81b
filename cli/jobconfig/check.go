package jobconfig

import (
	"errors"
	"slices"

	"github.com/tunemesh/tunemesh/api"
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
	var field contract.FieldError
	if errors.As(err, &field) {
		return badConfig(field)
	}
	spec.Config = changed
	return err
}

// CheckConfig finds mistakes in a config before anything is uploaded, by the server's rules.
func CheckConfig(spec api.JobSpec) error {
	custom := spec.Pipeline != nil && slices.ContainsFunc(spec.Pipeline.Stages, func(n api.StageSpec) bool { return n.Kind == api.KindCustom })
	conf, err := contract.ParseConfig(spec.Config, !custom)
	var faults []contract.FieldError
	var field contract.FieldError
	switch {
	case errors.As(err, &field):
		faults = []contract.FieldError{field}
	case err != nil:
		return app.Invalid("", "%s", err)
	default:
		faults = conf.WithDefaults().Validate()
	}
	if len(faults) == 0 {
		return nil
	}
	return badConfig(faults...)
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
		id, err := c.Find(app.Datasets, spec.DatasetID)
		if app.IsNotFound(err) {
			return app.NoData(spec.DatasetID)
		}
		if err != nil {
			return err
		}
		spec.DatasetID = id
	}
	if len(spec.Config) == 0 {
		return nil
	}
	conf, err := ParseConfig(spec.Config, "the config")
	if err != nil {
		return err
	}
	changed := false
	for _, r := range []struct {
		at   map[string]any
		key  string
		kind app.Kind
	}{{conf, "model", app.Models}, {section(conf, "training"), "init_adapter", app.Jobs}} {
		word, _ := r.at[r.key].(string)
		if word == "" {
			continue
		}
		id, err := c.Find(r.kind, word)
		if app.IsNotFound(err) {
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

// section returns an object in a config, or nil.
func section(conf config, name string) map[string]any {
	m, _ := conf[name].(map[string]any)
	return m
}
