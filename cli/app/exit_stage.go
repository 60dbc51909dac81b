package app

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
)

// InvalidInput converts an error of the trainer to a usage error about the user's file, model or config.
// It returns other errors, and nil, unchanged.
func InvalidInput(err error) error {
	const settings = "see docs/config.md for all settings and their values"
	if field, ok := errors.AsType[contract.FieldError](err); ok {
		return Invalid(settings, "config %s %s", field.Field, field.Message)
	}
	var e *contract.Error
	if !errors.As(err, &e) {
		return err
	}
	place := e.File
	if e.Row > 0 {
		place += fmt.Sprintf(", row %d", e.Row)
	}
	if e.Column != "" {
		place += fmt.Sprintf(", column %q", e.Column)
	}
	switch {
	case place != "":
		return Invalid(e.Hint, "%s: %s", strings.TrimPrefix(place, ", "), e.Message)
	case e.Code == "INVALID_CONFIG" && e.Field != "": // the message continues after the field's name
		return Invalid(cmp.Or(e.Hint, settings), "config %s %s", e.Field, e.Message)
	case e.Class == contract.ClassConfig && e.Field != "":
		return Invalid(cmp.Or(e.Hint, settings), "%s (config %s)", e.Message, e.Field)
	}
	return Invalid(e.Hint, "%s", e.Message)
}
