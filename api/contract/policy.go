package contract

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// RedactionPolicy is the value of preprocessing.pii_reason if a policy of the cluster has set
// preprocessing.pii.
const RedactionPolicy = "the cluster redacts personal data in every job"

// WithPolicy returns a job's config as a cluster changes it. With redact set, personal data is
// redacted and the config names the reason. It is an error if the config asks for something else.
// What an earlier policy has set is removed first, since the config can be that of an older job.
// It reads only the section preprocessing, and returns the config as it is if that is invalid.
func WithPolicy(config json.RawMessage, redact bool) (json.RawMessage, error) {
	all, section := map[string]json.RawMessage{}, map[string]json.RawMessage{}
	if len(config) > 0 && (json.Unmarshal(config, &all) != nil || all == nil) {
		return config, nil
	}
	var asked PreprocessingConfig
	for _, value := range take(all, "preprocessing") {
		var members map[string]json.RawMessage
		if json.Unmarshal(value, &asked) != nil || json.Unmarshal(value, &members) != nil {
			return config, nil
		}
		maps.Copy(section, members)
	}
	earlier := asked.PIIReason != ""
	if !redact && !earlier {
		return config, nil
	}
	if mode := asked.PII; !earlier && mode != "" && mode != "redact" {
		return config, FieldError{"preprocessing.pii", "is " + mode + ", but " + RedactionPolicy + "; leave it out, or ask an administrator"}
	}
	take(section, "pii")
	take(section, "pii_reason")
	if redact {
		section["pii"] = json.RawMessage(`"redact"`)
		section["pii_reason"], _ = json.Marshal(RedactionPolicy)
	}
	if len(section) > 0 {
		all["preprocessing"], _ = json.Marshal(section) // its members are valid JSON
	}
	return json.Marshal(all)
}

// take removes a member of an object and returns its values. There can be several, because encoding/json
// ignores the case of names. They are in the order in which a stage reads them.
func take(object map[string]json.RawMessage, name string) (values []json.RawMessage) {
	for _, spelled := range slices.Sorted(maps.Keys(object)) {
		if strings.EqualFold(spelled, name) {
			values = append(values, object[spelled])
			delete(object, spelled)
		}
	}
	return values
}
