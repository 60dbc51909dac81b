package controlplane

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/tunemesh/tunemesh/api"
)

// refusal returns a problem of the same type as peers.call does, so that callers need not care whether this
// server or another one has refused.
func refusal(status int, kind, format string, args ...any) *api.Problem {
	return &api.Problem{Type: kind, Status: status, Title: http.StatusText(status), Detail: fmt.Sprintf(format, args...)}
}

func withHint(p *api.Problem, hint string) error {
	p.Hint = hint
	return p
}

func conflict(hint, format string, args ...any) error {
	return withHint(refusal(http.StatusConflict, api.ProblemConflict, format, args...), hint)
}

func invalid(hint, format string, args ...any) error {
	return withHint(refusal(http.StatusUnprocessableEntity, api.ProblemInvalid, format, args...), hint)
}

// statusOf returns the HTTP status of a refusal, or 0 for other errors.
func statusOf(err error) int {
	if p, ok := errors.AsType[*api.Problem](err); ok {
		return p.Status
	}
	return 0
}
