package api

import (
	"fmt"
	"strings"
)

// FieldError is an error in one field of a request.
type FieldError struct {
	Field   string `json:"field"`
	Message string `json:"message"`
}

func (e FieldError) Error() string { return e.Field + ": " + e.Message }

// Problem is an RFC 9457 problem document, the body of every HTTP error.
type Problem struct {
	Type     string       `json:"type,omitempty" doc:"type of the problem; the address of its description on the server" example:"/docs/problems#not-found"`
	Title    string       `json:"title"`
	Status   int          `json:"status"`
	Detail   string       `json:"detail,omitempty"`
	Instance string       `json:"instance,omitempty"`
	Errors   []FieldError `json:"errors,omitempty"`
	// Outcome is "unknown" if a write may or may not have taken effect. Repeat it with the same
	// id.
	Outcome string `json:"outcome,omitempty"`
	Hint    string `json:"hint,omitempty" doc:"what to do about the problem"`
}

// problems is where a server describes the types of problems.
const problems = "/docs/problems#"

// Types of problems. Programs can compare them with Problem.Type.
const (
	ProblemMalformed    = problems + "malformed"
	ProblemInvalid      = problems + "invalid"
	ProblemKeyReused    = problems + "key-reused"
	ProblemNotStored    = problems + "not-stored"
	ProblemTooCostly    = problems + "too-costly"
	ProblemUnauthorized = problems + "unauthorized"
	ProblemChallenge    = problems + "challenge"
	ProblemForbidden    = problems + "forbidden"
	ProblemQuota        = problems + "quota"
	ProblemNotFound     = problems + "not-found"
	ProblemMethod       = problems + "method"
	ProblemTimeout      = problems + "timeout"
	ProblemConflict     = problems + "conflict"
	ProblemInUse        = problems + "in-use"
	ProblemStaleFence   = problems + "stale-fence"
	ProblemRenumbered   = problems + "renumbered"
	ProblemChanged      = problems + "changed"
	ProblemTooLarge     = problems + "too-large"
	ProblemMediaType    = problems + "media-type"
	ProblemTooMany      = problems + "too-many-requests"
	ProblemInternal     = problems + "internal"
	ProblemNotLeader    = problems + "not-leader"
	ProblemOverloaded   = problems + "overloaded"
	ProblemNotReady     = problems + "not-ready"
	// ProblemForeign means that the response is not from a Tunemesh server but from something in
	// between, such as a proxy. Only the client uses it.
	ProblemForeign = problems + "foreign"
)

// ProblemType describes a type of problem to the authors of programs.
type ProblemType struct {
	Type    string
	Status  int
	Meaning string // in whole sentences, with what to do
}

// Name returns the type without the address of its description.
func (t ProblemType) Name() string { return strings.TrimPrefix(t.Type, problems) }

// ProblemTypes lists the problems that a server can return, by status.
var ProblemTypes = []ProblemType{
	{ProblemMalformed, 400, "The request cannot be read, for example because its body is not JSON. Correct the program."},
	{ProblemUnauthorized, 401, "The token is missing, wrong, expired or revoked. Get a new one."},
	{ProblemChallenge, 401, "A node signed an old challenge. Only agents get this; they request a new one."},
	{ProblemForbidden, 403, "The token is valid, but its role does not allow this, or the thing belongs to somebody else."},
	{ProblemQuota, 403, "The workspace has used up its quota. The detail says what is used and what is allowed, the hint who can raise it."},
	{ProblemNotFound, 404, "The path or the thing does not exist, or no longer exists."},
	{ProblemMethod, 405, "The path exists, but not with this method. The header Allow lists those that it has."},
	{ProblemTimeout, 408, "The body of the request did not arrive in time. Send it again."},
	{ProblemConflict, 409, "The state does not allow this now: for example, a job that has ended cannot be cancelled. Repeating the request does not help."},
	{ProblemInUse, 409, "Jobs use what was to be deleted. The detail names them; the parameters cascade and force say what to do with them."},
	{ProblemStaleFence, 410, "An attempt is no longer current. Only agents get this; they stop the attempt."},
	{ProblemRenumbered, 410, "The events of a job got new numbers because the event store was lost. Read them from the beginning, and skip those that you have by fence and source_seq."},
	{ProblemChanged, 412, "Somebody has changed the thing since you read it, so its ETag no longer matches If-Match. Read it again, and decide anew."},
	{ProblemTooLarge, 413, "The body is larger than the limit in the detail."},
	{ProblemMediaType, 415, "The body has a type or a compression that this path does not accept."},
	{ProblemInvalid, 422, "Fields or parameters are invalid, unknown or missing. errors lists them all, with their paths."},
	{ProblemKeyReused, 422, "The Idempotency-Key belongs to another request. Use a new key for each new request, and the same key only to repeat one."},
	{ProblemNotStored, 422, "The object store lacks a file that the request names. Upload it first."},
	{ProblemTooCostly, 422, "Reading a dataset, or the tokenizer or chat template of a model, took more memory or time than the server allows. The detail names the files and the limit. Repeating the request does not help."},
	{ProblemTooMany, 429, "You have sent too many requests in the last minute, there were too many requests with wrong tokens from your address, your token has too many open event streams, or too many of your previews are waiting. Repeat the request after Retry-After."},
	{ProblemInternal, 500, "A fault in Tunemesh. The server's log has the details. Please report it."},
	{ProblemNotLeader, 503, "The cluster is choosing a leader, which takes a second or two. Repeat the request after Retry-After. If outcome is unknown, the change may have taken effect: repeat it with the same key."},
	{ProblemOverloaded, 503, "The server or its object store is overloaded, or its disk is full. Repeat the request after Retry-After."},
	{ProblemNotReady, 503, "The server is still starting. Repeat the request after Retry-After."},
}

// Error returns the problem with all details and the hint, on several lines.
func (p *Problem) Error() string {
	var b strings.Builder
	b.WriteString(p.Title)
	if p.Detail != "" {
		fmt.Fprintf(&b, ": %s", p.Detail)
	}
	for _, e := range p.Errors {
		fmt.Fprintf(&b, "\n  %s: %s", e.Field, e.Message)
	}
	if p.Hint != "" {
		fmt.Fprintf(&b, "\n  hint: %s", p.Hint)
	}
	return b.String()
}
