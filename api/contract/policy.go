package contract

import (
	"encoding/json"
	"strings"
)

// RedactionPolicy is the value of preprocessing.pii_reason if a policy of the cluster has set
// preprocessing.pii.
const RedactionPolicy = "the cluster redacts personal data in every job"

// WithPolicy returns a job's config as a cluster changes it. With redact set, personal data is
// redacted and the config names the reason. It is an error if the config asks for something else.
// What an earlier policy has set is removed first, since the config can be that of an older job.
// An invalid config is returned as it is.
func WithPolicy(config json.RawMessage, redact bool) (json.RawMessage, error) {
	c, err := ParseConfig(config, false)
	earlier := c.Preprocessing.PIIReason != ""
	if err != nil || !redact && !earlier {
		return config, nil
	}
	if mode := c.Preprocessing.PII; redact && !earlier && mode != "" && mode != "redact" {
		return config, FieldError{"preprocessing.pii", "is " + mode + ", but " + RedactionPolicy + "; leave it out, or ask an administrator"}
	}
	all := map[string]json.RawMessage{}
	if len(config) > 0 {
		if err := json.Unmarshal(config, &all); err != nil {
			return config, nil
		}
	}
	// encoding/json ignores the case of names, so a config can have several spellings of one.
	section := map[string]json.RawMessage{}
	take(all, "preprocessing", func(value json.RawMessage) { _ = json.Unmarshal(value, &section) })
	take(section, "pii", nil)
	take(section, "pii_reason", nil)
	if redact {
		section["pii"] = json.RawMessage(`"redact"`)
		section["pii_reason"], _ = json.Marshal(RedactionPolicy)
	}
	if len(section) > 0 {
		if all["preprocessing"], err = json.Marshal(section); err != nil {
			return config, err
		}
	}
	return json.Marshal(all)
}

// take removes a member of an object, however its name is spelled, and calls with for its value.
func take(object map[string]json.RawMessage, name string, with func(json.RawMessage)) {
	for spelled, value := range object {
		if !strings.EqualFold(spelled, name) {
			continue
		}
		delete(object, spelled)
		if with != nil {
			with(value)
		}
	}
}
