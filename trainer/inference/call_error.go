package inference

import (
	"context"
	"errors"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Kinds of CallError. ErrBusy and ErrStopped are two more.
var (
	// ErrNoResponse means that no program listens, or that it does not use gRPC.
	ErrNoResponse = errors.New("no service responds")
	// ErrNoService means that the program is another gRPC service.
	ErrNoService = errors.New("this is not an inference service")
	// ErrWrongKey means that the client has sent no key, or not that of the service.
	ErrWrongKey = errors.New("the key is missing or wrong")
	// ErrInvalid means that the service refused the request. It would refuse it again.
	ErrInvalid = errors.New("invalid request")
	// ErrBroken means that the connection closed during the answer.
	ErrBroken = errors.New("the connection closed before the answer was complete")
)

// CallError is the error of a call without a complete answer.
type CallError struct {
	Kind    error  // one of the kinds above, the context's error, or nil if the service failed
	Message string // without the prefixes of gRPC
	cause   error
}

func (e *CallError) Error() string { return "inference: " + e.Message }

// Unwrap returns the kind and the gRPC error.
func (e *CallError) Unwrap() []error {
	if e.Kind == nil {
		return []error{e.cause}
	}
	return []error{e.Kind, e.cause}
}

// callError converts a gRPC error. started means that a part of the answer has arrived.
func callError(ctx context.Context, err error, started bool) error {
	s := status.Convert(err)
	e := &CallError{Message: strings.TrimPrefix(s.Message(), "inference: "), cause: err}
	kind := func(k error) *CallError {
		e.Kind, e.Message = k, strings.TrimPrefix(k.Error(), "inference: ")
		return e
	}
	switch code := s.Code(); {
	case ctx.Err() != nil:
		return kind(ctx.Err())
	case code == codes.InvalidArgument:
		e.Kind = ErrInvalid
	case code == codes.ResourceExhausted:
		e.Kind = ErrBusy
	case code == codes.Unauthenticated:
		return kind(ErrWrongKey)
	case code == codes.Unimplemented:
		return kind(ErrNoService)
	case code == codes.Unavailable && s.Message() == ErrStopped.Error():
		return kind(ErrStopped)
	case code == codes.Unavailable && !started:
		return kind(ErrNoResponse)
	case code == codes.Unavailable, code == codes.Unknown && started: // Unknown: io.EOF
		return kind(ErrBroken)
	}
	return e
}
