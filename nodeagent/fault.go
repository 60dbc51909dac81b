package nodeagent

import (
	"fmt"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
)

// failure returns an error of the agent itself as a stage error.
func failure(class contract.Class, code, format string, args ...any) *api.StageError {
	return fromContract(&contract.Error{Class: class, Code: code, Message: fmt.Sprintf(format, args...)})
}

// stageFault is failure with the type error.
func stageFault(class contract.Class, code, format string, args ...any) error {
	return &contract.Error{Class: class, Code: code, Message: fmt.Sprintf(format, args...)}
}

// asStageError converts err to a stage error.
func asStageError(err error) *api.StageError { return fromContract(contract.AsError(err)) }

func fromContract(e *contract.Error) *api.StageError {
	return &api.StageError{
		Class: string(e.Class), Code: cut(e.Code, 100), Message: cut(e.Message, 4<<10), File: cut(e.File, 1<<10), Row: e.Row,
		Column: cut(e.Column, 1<<10), Field: cut(e.Field, 1<<10), Hint: cut(e.Hint, 4<<10), Retryable: e.Class.Retryable(),
	}
}

func cut(s string, n int) string {
	if len(s) > n {
		return s[:n] + " [cut]"
	}
	return s
}
