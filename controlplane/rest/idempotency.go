package rest

import (
	"errors"
	"strings"

	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Requests that create something may carry an Idempotency-Key
// (draft-ietf-httpapi-idempotency-key-header). If the same caller repeats a key with the same
// body, it gets the first response again; with another body it gets status 422.
//
// There is no table of keys. The id of the new object is derived from the caller and the key,
// so the object itself records that the key was used, on every server and in every snapshot.
//
// Other changes need no key. The id of a dataset is derived from its bytes and that of a model
// from its name; cancel, resume, drain and revoke have the same effect when repeated.

// reused converts a conflict over an id that was derived from a key into problem.KeyReused.
func reused(err error) error {
	if errors.Is(err, state.ErrConflict) {
		return problem.KeyReused()
	}
	return err
}

// hasKey reports whether a request carries an Idempotency-Key.
func hasKey(key string) bool { return strings.TrimSpace(key) != "" }
