package contract

import "errors"

// JobConfig parses the job's config, fills in defaults and checks every field.
func (in Input) JobConfig() (Config, error) {
	c, err := ParseConfig(in.Config, false)
	var faults []FieldError
	if err == nil {
		c = c.WithDefaults()
		faults = c.Validate()
	} else {
		var fault FieldError
		if !errors.As(err, &fault) {
			return c, &Error{Class: ClassConfig, Code: "INVALID_CONFIG", Message: err.Error()}
		}
		faults = append(faults, fault)
	}
	if len(faults) == 0 {
		return c, nil
	}
	message := faults[0].Message
	for _, f := range faults[1:] {
		message += "; " + f.Error()
	}
	return c, &Error{Class: ClassConfig, Code: "INVALID_CONFIG", Message: message, Field: faults[0].Field}
}
