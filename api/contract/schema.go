package contract

import "strings"

// Schema returns the JSON schema of a job's config. Limits that depend on several settings are not
// in it; Validate knows them.
func Schema() map[string]any {
	limits := limits()
	root := map[string]any{"type": "object", "properties": map[string]any{}}
	for _, f := range Fields() {
		at := root
		section, name, nested := cutLast(f.Path)
		if nested {
			for part := range strings.SplitSeq(section, ".") {
				properties := at["properties"].(map[string]any)
				if properties[part] == nil {
					properties[part] = map[string]any{"type": "object", "properties": map[string]any{}, "additionalProperties": false}
				}
				at = properties[part].(map[string]any)
			}
		}
		at["properties"].(map[string]any)[name] = f.schema(limits)
	}
	return root
}

// limits returns the limits of fields by their paths.
func limits() map[string]limit {
	out := map[string]limit{}
	Config{}.WithDefaults().check(func(field string, l limit) { out[field] = l })
	return out
}

// schema returns the schema of one setting.
func (f Field) schema(limits map[string]limit) map[string]any {
	out := map[string]any{"type": f.Type, "description": f.Doc}
	words := out
	switch f.Type {
	case "bool":
		out["type"] = "boolean"
	case "list of strings":
		words = map[string]any{"type": "string"}
		out["type"], out["items"] = "array", words
	}
	l, ok := limits[f.Path]
	switch {
	case f.Options != nil:
		words["enum"] = f.Options
	case ok:
		out["minimum"], out["maximum"] = l.low, l.high
	}
	// Generated clients would require, or send, what has a default in the schema.
	if f.Default != "" && !strings.Contains(f.Doc, "default") {
		out["description"] = f.Doc + "; default " + f.Default
	}
	return out
}
