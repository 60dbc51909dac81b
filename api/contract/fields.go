package contract

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
)

// Field describes one setting of a job's config.
type Field struct {
	Path    string `json:"path" example:"training.rank"`
	Type    string `json:"type" enum:"string,bool,integer,number,list of strings"`
	Default string `json:"default,omitempty" doc:"absent if the setting has no fixed default"`
	Doc     string `json:"doc"`
	// Options are the words that the setting, or each item of its list, accepts.
	Options []string `json:"options,omitempty" doc:"the only words that it accepts"`
}

// Fields lists every setting of Config in the order of the struct.
func Fields() []Field {
	fields := fieldsOf(nil, "", reflect.ValueOf(Config{}.WithDefaults()))
	limits := limits()
	for i, f := range fields {
		fields[i].Options = limits[f.Path].oneOf
		if element, listed := limits[f.Path+"[0]"]; listed {
			fields[i].Options = element.oneOf
		}
	}
	return fields
}

func fieldsOf(fields []Field, prefix string, v reflect.Value) []Field {
	for i := range v.NumField() {
		field := v.Type().Field(i)
		if !field.IsExported() {
			continue
		}
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if field.Type.Kind() == reflect.Struct {
			fields = fieldsOf(fields, prefix+name+".", v.Field(i))
			continue
		}
		f := Field{Path: prefix + name, Type: typeName(field.Type), Doc: field.Tag.Get("doc")}
		if !v.Field(i).IsZero() {
			f.Default = fmt.Sprint(v.Field(i).Interface())
		}
		fields = append(fields, f)
	}
	return fields
}

func typeName(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Int, reflect.Int64, reflect.Uint64:
		return "integer"
	case reflect.Float64:
		return "number"
	case reflect.Slice:
		return "list of strings"
	case reflect.Struct:
		return "object"
	}
	return t.String()
}

// wrongType describes a value in a config that has the wrong JSON type.
func wrongType(err *json.UnmarshalTypeError) string {
	kind, number, _ := strings.Cut(err.Value, " ") // such as "number 1.5"
	got := cmp.Or(number, map[string]string{"bool": "true or false", "array": "a list", "object": "an object"}[kind], "a "+kind)
	want := typeName(err.Type)
	want = cmp.Or(map[string]string{"bool": "true or false", "integer": "an integer", "object": "an object"}[want], "a "+want)
	return fmt.Sprintf("is %s, want %s", got, want)
}
