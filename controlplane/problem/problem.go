// Package problem makes the errors with which the rules of the control plane refuse a request. Each is a
// problem document (RFC 9457), which the HTTP layer writes unchanged. It knows neither routes nor state.
package problem

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/shape"
)

// ContentType is the media type of a problem document.
const ContentType = "application/problem+json"

// RetryAfter is the Retry-After header, in seconds, of a server that is overloaded or has no
// leader. An election takes one to two seconds.
const RetryAfter = "1"

// Error is a problem document as an error. Its methods let huma write it as a response.
type Error struct {
	api.Problem
	// Wait is the time until a retry makes sense, if it is longer than a moment.
	Wait time.Duration
}

func (p *Error) Error() string                { return p.Problem.Error() }
func (p *Error) GetStatus() int               { return p.Status }
func (p *Error) ContentType(string) string    { return ContentType }
func (p *Error) MarshalJSON() ([]byte, error) { return json.Marshal(shape.Shorten(p.Problem)) }
func (p *Error) UnmarshalJSON(b []byte) error { return json.Unmarshal(b, &p.Problem) }

// GetHeaders returns Retry-After if the request can be repeated.
func (p *Error) GetHeaders() http.Header {
	h := http.Header{}
	if p.Status == http.StatusServiceUnavailable || p.Status == http.StatusTooManyRequests {
		h.Set("Retry-After", RetryAfter)
	}
	if p.Wait > 0 {
		h.Set("Retry-After", strconv.Itoa(int(math.Ceil(p.Wait.Seconds()))))
	}
	return h
}

// WithHint says what to do about the problem, and returns it.
func (p *Error) WithHint(format string, args ...any) *Error {
	p.Hint = fmt.Sprintf(format, args...)
	return p
}

// New returns a problem with an HTTP status and one of the types api.Problem*.
func New(status int, kind, format string, args ...any) *Error {
	return &Error{Problem: api.Problem{Type: kind, Status: status, Title: http.StatusText(status), Detail: fmt.Sprintf(format, args...)}}
}

// NotFound returns a 404.
func NotFound(format string, args ...any) error {
	return New(http.StatusNotFound, api.ProblemNotFound, format, args...)
}

// Unauthorized returns a 401 for a wrong or outdated password, token or code.
func Unauthorized(format string, args ...any) *Error {
	return New(http.StatusUnauthorized, api.ProblemUnauthorized, format, args...)
}

// TooMany returns a 429 for a caller who must wait.
func TooMany(format string, args ...any) *Error {
	return New(http.StatusTooManyRequests, api.ProblemTooMany, format, args...)
}

// KeyReused returns the 422 for an Idempotency-Key that was already used with another body.
func KeyReused() error {
	return New(http.StatusUnprocessableEntity, api.ProblemKeyReused, "this Idempotency-Key was already used for another request").
		WithHint("use a new key for each new request, and the same key only to repeat a request")
}

// Forbidden returns a 403 for a caller who lacks a right.
func Forbidden(format string, args ...any) *Error {
	return New(http.StatusForbidden, api.ProblemForbidden, format, args...)
}

// Conflict returns a 409 for a request that the current state does not allow.
func Conflict(format string, args ...any) *Error {
	return New(http.StatusConflict, api.ProblemConflict, format, args...)
}

// Invalid returns a 422 that lists the invalid fields of a request.
func Invalid(faults ...api.FieldError) error {
	p := New(http.StatusUnprocessableEntity, api.ProblemInvalid, "the request has invalid fields")
	p.Errors = faults
	return p
}

// Field returns a 422 for one invalid field.
func Field(field, format string, args ...any) error {
	return Invalid(api.FieldError{Field: field, Message: fmt.Sprintf(format, args...)})
}

// Unavailable returns a 503 for a request that may succeed if it is repeated.
func Unavailable(format string, args ...any) *Error {
	return New(http.StatusServiceUnavailable, api.ProblemOverloaded, format, args...)
}

// NotLeader returns the 503 of a cluster that is electing a leader.
func NotLeader() *Error {
	return New(http.StatusServiceUnavailable, api.ProblemNotLeader, "the cluster has no leader at the moment: try again in a few seconds")
}

// StaleFence returns the 410 that tells an agent to stop an attempt.
func StaleFence(detail string) *Error {
	return New(http.StatusGone, api.ProblemStaleFence, "%s", detail).
		WithHint("this attempt is no longer current: stop its process and discard it")
}
