package rest

import (
	"context"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
)

// route is a row of the table in routes.go.
type route struct {
	operation huma.Operation
	register  func(*Server, huma.Operation)
}

// option adds to what the OpenAPI document says about a route.
type option = func(*huma.Operation)

// group gives routes their tag in the OpenAPI document. A route exists only if the server has the component that
// it needs.
func group(tag string, exists bool, routes ...route) []route {
	if !exists {
		return nil
	}
	for i := range routes {
		routes[i].operation.Tags = []string{tag}
	}
	return routes
}

// typed returns a route whose input and output huma reads and writes. pattern is "METHOD /path".
func typed[I, O any](pattern string, role api.Role, handle handler[I, O], id, summary string, options ...option) route {
	return route{operation(pattern, id, summary, options), func(s *Server, o huma.Operation) { register(s, role, o, handle) }}
}

// raw returns a route that reads the request body or writes the response itself.
func raw(pattern string, role api.Role, handle rawHandler, id, summary string, options ...option) route {
	return route{operation(pattern, id, summary, options), func(s *Server, o huma.Operation) { s.registerRaw(role, o, handle) }}
}

type (
	handler[I, O any] = func(context.Context, *I) (*O, error)
	rawHandler        = func(http.ResponseWriter, *http.Request) error
)

func operation(pattern, id, summary string, options []option) huma.Operation {
	o := huma.Operation{OperationID: id, Summary: summary}
	o.Method, o.Path, _ = strings.Cut(pattern, " ")
	for _, apply := range options {
		apply(&o)
	}
	return o
}

func about(description string) option {
	return func(o *huma.Operation) { o.Description = description }
}

func created(o *huma.Operation) { o.DefaultStatus = http.StatusCreated }

// may documents statuses that an operation can respond with, besides those of all operations.
func may(statuses ...int) option {
	return func(o *huma.Operation) { o.Errors = append(o.Errors, statuses...) }
}

// lenient accepts fields that a newer agent may add: the handler checks the body, not the
// schema.
func lenient(o *huma.Operation) { o.SkipValidateBody = true }

// register adds a route with typed input and output.
func register[I, O any](s *Server, role api.Role, o huma.Operation, handle handler[I, O]) {
	s.rule(role, &o)
	// readBody has read the body and checked its size.
	o.MaxBodyBytes, o.BodyReadTimeout = -1, -1
	huma.Register(s.document(o.Path), o, func(ctx context.Context, in *I) (*O, error) {
		if o.Method != http.MethodGet { // the body may have taken long
			if err := s.stillAllowed(ctx); err != nil {
				return nil, s.asProblem(err)
			}
		}
		if read, ok := any(in).(interface{ read() ReadParams }); ok {
			if err := s.fresh(ctx, read.read()); err != nil {
				return nil, s.asProblem(err)
			}
		}
		out, err := handle(ctx, in)
		if err != nil {
			return nil, s.asProblem(err)
		}
		return out, nil
	})
}

func (s *Server) registerRaw(role api.Role, o huma.Operation, handle rawHandler) {
	s.rule(role, &o)
	described := o
	described.Path = strings.Replace(o.Path, "...}", "}", 1) // of a parameter with slashes
	s.rules[o.Method+" "+described.Path] = role
	s.document(o.Path).OpenAPI().AddOperation(&described)
	s.mux.HandleFunc(o.Method+" "+o.Path, func(w http.ResponseWriter, r *http.Request) {
		if err := handle(w, r); err != nil {
			s.writeError(w, r, err)
		}
	})
}

// rule records the role that a route requires, and describes it.
func (s *Server) rule(role api.Role, o *huma.Operation) {
	s.rules[o.Method+" "+o.Path] = role
	if role != auth.Public {
		o.Security = []map[string][]string{{"token": {}}}
		o.Description += "\n\nRequires the role " + string(role) + "."
	}
}
