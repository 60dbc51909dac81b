package rest

import (
	"reflect"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
)

// enums lists the values of the API's types that are words.
var enums = map[reflect.Type][]any{}

// enumOf stands for the type T in the OpenAPI documents.
type enumOf[T ~string] struct{}

// Schema implements huma.SchemaProvider.
func (enumOf[T]) Schema(huma.Registry) *huma.Schema {
	s := &huma.Schema{Type: huma.TypeString, Enum: enums[reflect.TypeFor[T]()]}
	s.PrecomputeMessages()
	return s
}

var aliases = map[reflect.Type]reflect.Type{}

func enum[T ~string](values ...T) bool {
	t := reflect.TypeFor[T]()
	for _, v := range values {
		enums[t] = append(enums[t], string(v))
	}
	aliases[t] = reflect.TypeFor[enumOf[T]]()
	return true
}

var _ = enum(api.JobPending, api.JobRunning, api.JobSucceeded, api.JobFailed, api.JobCancelled) &&
	enum(api.StagePending, api.StageReady, api.StageRunning, api.StageSucceeded, api.StageFailed, api.StageCancelled, api.StageSkipped) &&
	enum(api.AttemptPlaced, api.AttemptRunning, api.AttemptUnknown,
		api.AttemptSucceeded, api.AttemptFailed, api.AttemptCancelled, api.AttemptLost) &&
	enum(api.NodeUnseen, api.NodeAlive, api.NodeDisconnected) &&
	enum(api.RoleAdmin, api.RoleUser, api.RoleViewer, api.RoleMetrics, api.RoleNode, api.RoleServer) &&
	enum(api.EventLog, api.EventMetric, api.EventState, api.EventGap) &&
	enum(api.DeletionJob, api.DeletionDataset, api.DeletionModel, api.DeletionCheckpoints) &&
	enum(api.Voter, api.Nonvoter) &&
	enum(api.TokenSession, api.TokenCode, api.TokenLogin, api.TokenInvite) &&
	enum(api.WithPassword, api.WithProvider) &&
	enum(api.MemberAdmin, api.MemberEditor, api.MemberViewer)

func registerEnums(r huma.Registry) {
	for t, alias := range aliases {
		r.RegisterTypeAlias(t, alias)
	}
}
