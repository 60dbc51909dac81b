package rest

import (
	"context"

	"github.com/tunemesh/tunemesh/api"
)

func (s *Server) multipartRoutes() {
	const attempts, models = "/agent/v1/attempts/{fence}/", "/api/v1/models/{name}/"
	add(s, api.RoleNode, op("POST", attempts+string(api.MultipartBegin), tagAgents, "begin-multipart", "Start or continue the multipart upload of an attempt's file", lenient), s.attemptPart(api.MultipartBegin))
	add(s, api.RoleNode, op("POST", attempts+string(api.MultipartLinks), tagAgents, "link-parts", "Get presigned URLs to upload parts of an attempt's file", lenient), s.attemptPart(api.MultipartLinks))
	add(s, api.RoleNode, op("POST", attempts+string(api.MultipartComplete), tagAgents, "complete-multipart", "Complete the multipart upload of an attempt's file", lenient), s.attemptPart(api.MultipartComplete))
	add(s, api.RoleNode, op("POST", attempts+string(api.MultipartAbort), tagAgents, "abort-multipart", "Abort the multipart upload of an attempt's file", lenient), s.attemptPart(api.MultipartAbort))
	add(s, api.RoleUser, op("POST", models+string(api.MultipartBegin), tagModels, "begin-model-multipart", "Start or continue the multipart upload of a base model's file", lenient), s.modelPart(api.MultipartBegin))
	add(s, api.RoleUser, op("POST", models+string(api.MultipartLinks), tagModels, "link-model-parts", "Get presigned URLs to upload parts of a base model's file", lenient), s.modelPart(api.MultipartLinks))
	add(s, api.RoleUser, op("POST", models+string(api.MultipartComplete), tagModels, "complete-model-multipart", "Complete the multipart upload of a base model's file", lenient), s.modelPart(api.MultipartComplete))
	add(s, api.RoleUser, op("POST", models+string(api.MultipartAbort), tagModels, "abort-model-multipart", "Abort the multipart upload of a base model's file", lenient), s.modelPart(api.MultipartAbort))
}

type multipartIn struct {
	Fence uint64 `path:"fence" doc:"of the attempt"`
	Body  api.MultipartRequest
}

func (s *Server) attemptPart(step api.MultipartStep) func(context.Context, *multipartIn) (*one[api.Multipart], error) {
	return func(ctx context.Context, in *multipartIn) (*one[api.Multipart], error) {
		return respond(s.agents.Part(ctx, callingNode(ctx), in.Fence, step, in.Body))
	}
}

type modelMultipartIn struct {
	Name string `path:"name" maxLength:"256"`
	Body api.ModelMultipart
}

func (s *Server) modelPart(step api.MultipartStep) func(context.Context, *modelMultipartIn) (*one[api.Multipart], error) {
	return func(ctx context.Context, in *modelMultipartIn) (*one[api.Multipart], error) {
		return respond(s.models.Part(ctx, s.sender(ctx, in.Name), in.Name, step, in.Body))
	}
}
