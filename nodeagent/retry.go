package nodeagent

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/cenkalti/backoff/v5"

	"github.com/tunemesh/tunemesh/api"
)

// problemOf returns the problem with which the control plane responded, or an empty one.
func problemOf(err error) api.Problem {
	if p, ok := errors.AsType[*api.Problem](err); ok {
		return *p
	}
	return api.Problem{}
}

// isStale reports whether an error means that the control plane has given up on the attempt. An
// unknown fence means the same.
func isStale(err error) bool {
	kind := problemOf(err).Type
	return kind == api.ProblemStaleFence || kind == api.ProblemNotFound
}

// isNotStored reports whether an error means that the object store lacks uploaded files.
func isNotStored(err error) bool { return problemOf(err).Type == api.ProblemNotStored }

// isRefused reports whether it is pointless to repeat a request unchanged.
func isRefused(err error) bool {
	p := problemOf(err)
	switch p.Status {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		return true
	}
	return p.Type == api.ProblemInvalid
}

// isFinal reports whether an error ends the retries of most requests.
func isFinal(err error) bool { return isStale(err) || isRefused(err) }

// retry repeats a request until it succeeds or fails with a final error. If ctx ends first, it returns
// the cause.
func retry[T any](ctx context.Context, a *Agent, final func(error) bool, request func() (T, error)) (T, error) {
	pauses := &backoff.ExponentialBackOff{InitialInterval: a.cfg.RetryBase, Multiplier: 2, MaxInterval: a.cfg.RetryMax}
	return backoff.Retry(ctx, func() (T, error) {
		response, err := request()
		if err != nil && final(err) {
			err = backoff.Permanent(err)
		}
		return response, err
	}, backoff.WithBackOff(pauses), backoff.WithMaxElapsedTime(0))
}

// backoff returns the pause after the n-th failure in a row, counted from 0. It is for loops that do
// more than repeat one request.
func (a *Agent) backoff(n int) time.Duration {
	return min(a.cfg.RetryBase<<min(n, 10), a.cfg.RetryMax)
}
