package rest

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/shape"
)

// People's API refuses what it does not know: a misspelt field or parameter would otherwise have no
// effect, unnoticed. Agents and servers may be newer than the server that they talk to, so their
// API ignores unknown fields.

// queryNames returns the names of the query parameters of a route.
func queryNames(o *huma.Operation) []string {
	names := []string{}
	for _, p := range o.Parameters {
		if p.In == "query" {
			names = append(names, p.Name)
		}
	}
	return names
}

// maxQuery limits a query in bytes, because a filter is compared with every item of a list. Proxies
// commonly allow no more.
const maxQuery = 8 << 10

// knownQuery refuses query parameters that a route does not have.
func (s *Server) knownQuery(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		known, strict := s.queries[s.route(r)]
		if r.URL.RawQuery == "" || !strict {
			next.ServeHTTP(w, r)
			return
		}
		if len(r.URL.RawQuery) > maxQuery {
			s.writeError(w, r, problem.Field("query", "is %d bytes long, at most %d are allowed", len(r.URL.RawQuery), maxQuery))
			return
		}
		given, err := url.ParseQuery(r.URL.RawQuery)
		if err != nil {
			s.writeError(w, r, problem.Field("query", "cannot be read: %v", err))
			return
		}
		var faults []api.FieldError
		for _, name := range slices.Sorted(maps.Keys(given)) {
			if !slices.Contains(known, name) && len(faults) <= shape.MaxErrors {
				faults = append(faults, api.FieldError{Field: name, Message: "is not a parameter here" + instead(name, known)})
			}
		}
		if len(faults) > 0 {
			s.writeError(w, r, problem.Invalid(faults...))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// instead says which name a user may have meant, or which there are.
func instead(unknown string, names []string) string {
	if near := contract.Nearest(unknown, names); len(near) > 0 {
		return "; did you mean " + strings.Join(near, " or ") + "?"
	}
	if len(names) == 0 {
		return "; there are none"
	}
	return "; there are " + strings.Join(names, ", ")
}

// refuseUnknownFields makes the schemas of a route's request strict.
func refuseUnknownFields(r huma.Registry, o *huma.Operation) {
	if o.RequestBody == nil {
		return
	}
	for _, m := range o.RequestBody.Content {
		closeSchema(r, m.Schema)
	}
}

func closeSchema(r huma.Registry, s *huma.Schema) {
	if s == nil {
		return
	}
	if s.Ref != "" {
		s = r.SchemaFromRef(s.Ref)
	}
	if s.AdditionalProperties == false {
		return // done, and recursion ends
	}
	if s.AdditionalProperties == true {
		s.AdditionalProperties = false
		s.PrecomputeMessages()
	}
	for _, p := range s.Properties {
		closeSchema(r, p)
	}
	closeSchema(r, s.Items)
}

// fieldNames returns the names that are allowed beside a field of a request. The path is such as
// body.pipeline.stages[0].nam.
func fieldNames(r huma.Registry, s *huma.Schema, path string) []string {
	resolve := func(s *huma.Schema) *huma.Schema {
		if s != nil && s.Ref != "" {
			return r.SchemaFromRef(s.Ref)
		}
		return s
	}
	parts := strings.Split(path, ".")
	for _, part := range parts[1 : len(parts)-1] {
		name, index, _ := strings.Cut(part, "[")
		if s = resolve(s); s == nil {
			return nil
		}
		s = resolve(s.Properties[name])
		for range strings.Count(index, "]") {
			if s == nil {
				return nil
			}
			s = resolve(s.Items)
		}
	}
	if s = resolve(s); s == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(s.Properties))
}

// explain turns huma's description of an invalid value into a sentence that follows the name of
// its field.
func explain(r huma.Registry, o *huma.Operation, d *huma.ErrorDetail) string {
	_, allowed, isEnum := strings.Cut(d.Message, "expected value to be one of ")
	switch {
	case isEnum:
		return fmt.Sprintf("is %s, want one of %s", quoted(d.Value), strings.Trim(allowed, `"`))
	case d.Message == "unexpected property":
		var names []string
		if o.RequestBody != nil && o.RequestBody.Content["application/json"] != nil {
			names = fieldNames(r, o.RequestBody.Content["application/json"].Schema, d.Location)
		}
		return "is not a field here" + instead(d.Location[strings.LastIndexByte(d.Location, '.')+1:], names)
	}
	return d.Message
}

func quoted(v any) string {
	if text, ok := v.(string); ok {
		return fmt.Sprintf("%.100q", text)
	}
	return fmt.Sprintf("%.100v", v)
}
