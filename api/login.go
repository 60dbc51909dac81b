package api

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"
)

// LoginRequest is a person's e-mail address and password.
//
//	POST /api/v1/auth/login
type LoginRequest struct {
	Email    string `json:"email" maxLength:"254" example:"anna@example.org"`
	Password string `json:"password" maxLength:"1024"`
	// Client appears in the list of the user's sessions.
	Client string `json:"client,omitempty" maxLength:"128" doc:"what signs in, for the list of sessions" example:"tunemesh on laptop"`
}

// DeviceHeader carries Login.Device from an earlier login. Wrong passwords of others do not slow down a
// request that has it.
const DeviceHeader = "Tunemesh-Device"

// Login is an access token and what to get the next one with. Programs send the access token as a
// bearer token.
type Login struct {
	// Token is a JWT. Other services can verify it with the keys at /.well-known/jwks.json.
	Token     string `json:"token" doc:"access token: send it as a bearer token"`
	ExpiresIn int    `json:"expires_in" doc:"seconds until the token expires" example:"600"`
	// RefreshToken is empty in the response to a refresh: the old one stays valid.
	RefreshToken string `json:"refresh_token,omitempty" doc:"keep it secret; POST /api/v1/auth/refresh returns a new access token for it"`
	// Device grants no access, and stays valid after a logout.
	Device string `json:"device,omitempty" doc:"send it with the next login in the header Tunemesh-Device, so that others cannot lock you out"`
	// CA identifies the cluster if it has its own certificate authority; see JoinToken.
	CA []byte `json:"ca,omitempty" doc:"SHA-256 of the public key of the cluster's CA"`
}

// AccessUntil returns when an access token expires, without verifying it. ok is false for tokens of
// another kind.
func AccessUntil(bearer string) (at time.Time, ok bool) {
	parts := strings.Split(bearer, ".")
	if !strings.HasPrefix(bearer, jwtPrefix) || len(parts) != 3 {
		return time.Time{}, false
	}
	var claims struct {
		Expires int64 `json:"exp"`
	}
	data, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(data, &claims) != nil || claims.Expires == 0 {
		return time.Time{}, false
	}
	return time.Unix(claims.Expires, 0), true
}

// Refresh is the refresh token of a Login.
//
//	POST /api/v1/auth/refresh    returns a Login with a new access token
//	POST /api/v1/auth/logout     ends the session
type Refresh struct {
	RefreshToken string `json:"refresh_token" maxLength:"512"`
}

// SignInOptions says what the sign-in page offers.
//
//	GET /api/v1/auth/options
type SignInOptions struct {
	Password bool `json:"password" doc:"whether there are accounts with a password"`
	// Provider is the name of the OpenID provider for people, or empty.
	Provider string `json:"provider,omitempty" example:"Lab login"`
}

// DeviceRequest starts the login of a program without a browser of its own: a person approves it in
// the web UI, or at the OpenID provider.
//
//	POST /api/v1/auth/device
type DeviceRequest struct {
	Client   string `json:"client,omitempty" maxLength:"128" doc:"what signs in; the person who approves it sees this" example:"tunemesh on laptop"`
	Provider bool   `json:"provider,omitempty" doc:"approve it at the OpenID provider instead of in the web UI"`
}

// DeviceCode tells a program what to show to its user, and how to wait for the approval.
type DeviceCode struct {
	// DeviceCode is a secret of the program.
	DeviceCode string `json:"device_code"`
	UserCode   string `json:"user_code" example:"BDKM-QRTX"`
	// URL is where the user approves the code. It is relative to the server, unless the OpenID
	// provider shows the page.
	URL       string    `json:"url" example:"/#approve=BDKM-QRTX"`
	ExpiresAt time.Time `json:"expires_at"`
}

// DeviceWait waits until the user has decided, for up to half a minute. If they have not, the response
// has no token: repeat the request.
//
//	POST /api/v1/auth/device/login
type DeviceWait struct {
	DeviceCode string `json:"device_code" maxLength:"4096"`
	Client     string `json:"client,omitempty" maxLength:"128" doc:"as in the DeviceRequest"`
}

// DeviceLogin is a program that waits for the approval of a person.
//
//	GET /api/v1/auth/device/{code}
type DeviceLogin struct {
	UserCode  string    `json:"user_code"`
	Client    string    `json:"client" example:"tunemesh on laptop"`
	Address   string    `json:"address" doc:"network address of the program" example:"10.0.0.17"`
	ExpiresAt time.Time `json:"expires_at"`
}

// DeviceDecision approves the login of a program, or refuses it.
//
//	POST /api/v1/auth/device/{code}
type DeviceDecision struct {
	Approve bool `json:"approve"`
}
