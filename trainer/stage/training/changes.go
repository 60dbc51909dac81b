package training

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/tunemesh/tunemesh/internal/human"
)

// maxChanges is the number of changes that a message lists.
const maxChanges = 3

// changes describes the differences between two settings documents (see identify):
// ": training.rank was 4 and is 8". It returns "" if one of them is unknown.
func changes(before, now []byte) string {
	was, is := fields(before), fields(now)
	if len(was) == 0 || len(is) == 0 {
		return ""
	}
	both := maps.Clone(was)
	maps.Copy(both, is)
	var list []string
	for _, name := range slices.Sorted(maps.Keys(both)) {
		if was[name] != is[name] { // the document omits zeros
			list = append(list, fmt.Sprintf("%s was %s and is %s", name, cmp.Or(was[name], "not set"), cmp.Or(is[name], "not set")))
		}
	}
	if len(list) == 0 {
		return ""
	}
	return ": " + human.List(list, maxChanges)
}

// fields returns the values in a settings document by config field.
func fields(document []byte) map[string]string {
	var d struct {
		Seed     json.RawMessage
		Training map[string]json.RawMessage
	}
	if json.Unmarshal(document, &d) != nil || d.Training == nil {
		return nil
	}
	out := map[string]string{"seed": string(d.Seed)}
	for name, value := range d.Training {
		out["training."+name] = string(value)
	}
	return out
}
