package rest

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
)

func (s *Server) deviceRoutes() {
	add(s, auth.Public, op("POST", "/api/v1/auth/device", tagAuth, "start-device-login", "Start the login of a program that a person approves in a browser", may(http.StatusNotFound), func(o *huma.Operation) {
		o.DefaultStatus = http.StatusCreated
	}), s.startDevice)
	add(s, auth.Public, op("POST", "/api/v1/auth/device/login", tagAuth, "finish-device-login", "Wait until the login is approved", func(o *huma.Operation) {
		o.Description = "Responds after half a minute at the latest. If the token is empty, nobody has decided yet: repeat the request."
		o.Errors = []int{http.StatusUnauthorized}
	}), s.finishDevice)
	add(s, api.RoleViewer, op("GET", "/api/v1/auth/device/{code}", tagAuth, "get-device-login", "Get the program that waits with a code"), s.getDevice)
	add(s, api.RoleViewer, op("POST", "/api/v1/auth/device/{code}", tagAuth, "decide-device-login", "Log a program in as the caller, or refuse it"), s.decideDevice)
}

type startDeviceIn struct {
	Sender
	Body api.DeviceRequest
}

func (s *Server) startDevice(ctx context.Context, in *startDeviceIn) (*one[api.DeviceCode], error) {
	return respond(s.accounts.StartDevice(ctx, in.from, in.Body))
}

type finishDeviceIn struct {
	Sender
	Body api.DeviceWait
}

func (s *Server) finishDevice(ctx context.Context, in *finishDeviceIn) (*one[api.Login], error) {
	ctx, cancel := s.untilClose(ctx)
	defer cancel()
	return respond(s.accounts.FinishDevice(ctx, in.from, in.Body))
}

type deviceIn struct {
	Code string `path:"code" maxLength:"16"`
}

func (s *Server) getDevice(_ context.Context, in *deviceIn) (*one[api.DeviceLogin], error) {
	return respond(s.accounts.Device(in.Code))
}

type decideDeviceIn struct {
	Code string `path:"code" maxLength:"16"`
	Body api.DeviceDecision
}

func (s *Server) decideDevice(ctx context.Context, in *decideDeviceIn) (*one[api.DeviceLogin], error) {
	return respond(s.accounts.DecideDevice(auth.Caller(ctx), in.Code, in.Body.Approve))
}
