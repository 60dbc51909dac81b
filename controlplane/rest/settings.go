package rest

import (
	"context"

	"github.com/tunemesh/tunemesh/api/contract"
)

// listSettings describes the settings that a job's config may have, for forms.
func (s *Server) listSettings(context.Context, *struct{}) (*listOut[contract.Field], error) {
	return listed(contract.Fields()), nil
}
