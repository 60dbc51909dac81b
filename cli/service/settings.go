package service

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/settings"
	"github.com/tunemesh/tunemesh/internal/release"
)

// services are the commands that can be set up with a file and the environment too.
type services []settings.Service

// newServices adds --config to commands, and applies their settings before they run.
func newServices(commands ...*cobra.Command) services {
	var all services
	for _, c := range commands {
		s := settings.Service{Name: c.Name(), Flags: c.Flags()}
		s.AddFlag()
		all = append(all, s)
		c.PreRunE = func(cmd *cobra.Command, _ []string) error {
			applied, err := all.apply(cmd.Name(), os.Environ())
			if err != nil {
				return err
			}
			if err := startLogging(cmd); err != nil {
				return err
			}
			if applied.File != "" {
				slog.Info("settings read", "file", applied.File)
			}
			for _, w := range applied.Warnings {
				slog.Warn(w)
			}
			return nil
		}
	}
	return all
}

// apply reads the settings of the service with this name.
func (all services) apply(name string, environ []string) (settings.Applied, error) {
	folders := []string{"/etc/tunemesh"}
	if path, err := app.ContextPath(func(variable string) string { return valueOf(environ, variable) }); err == nil {
		folders = []string{filepath.Dir(path), "/etc/tunemesh"}
	}
	i := slices.IndexFunc(all, func(s settings.Service) bool { return s.Name == name })
	applied, err := all[i].Apply(all, settings.Sources{
		Environ: environ, Folders: folders,
		Others: []string{
			"TUNEMESH_WORKSPACE", "TUNEMESH_OPENID_SECRET", // of clients
			contract.EnvEngines, contract.EnvExportJudge, contract.EnvInput, contract.EnvResult, release.Variable,
		},
	})
	if several, ok := err.(interface{ Unwrap() []error }); ok && len(several.Unwrap()) > 1 {
		return applied, invalidAt("the settings contain mistakes", several.Unwrap())
	}
	if err != nil {
		return applied, app.Exit(app.ExitUsage, err)
	}
	return applied, nil
}

func valueOf(environ []string, variable string) string {
	for _, kv := range environ {
		if value, found := strings.CutPrefix(kv, variable+"="); found {
			return value
		}
	}
	return ""
}

// invalidAt returns an error about several mistakes in the user's settings.
func invalidAt(title string, mistakes []error) error {
	f := &app.Error{Code: app.ExitUsage, Title: title}
	for _, m := range mistakes {
		field := api.FieldError{Message: m.Error()}
		if at, ok := m.(settings.Mistake); ok {
			field = api.FieldError{Field: at.Place, Message: at.Err.Error()}
		}
		f.Fields = append(f.Fields, field)
	}
	return f
}
