package api

import "time"

// TokenKind says what a token is for, if people do not keep it themselves.
type TokenKind string

// Kinds of tokens.
const (
	// TokenSession is kept by a browser, in a cookie that scripts cannot read.
	TokenSession TokenKind = "session"
	// TokenCode opens one session and grants nothing else.
	TokenCode TokenKind = "code"
	// TokenLogin is the session of a program, such as the command line. Its secret only gets new
	// access tokens, which last minutes.
	TokenLogin TokenKind = "login"
	// TokenInvite lets somebody choose the password of an account, once.
	TokenInvite TokenKind = "invite"
)

// SignIn opens a session for a browser, with a code, a token, a password or an OpenID provider.
//
//	POST /api/v1/auth/session
type SignIn struct {
	Email    string          `json:"email,omitempty" maxLength:"254" example:"anna@example.org"`
	Password string          `json:"password,omitempty" maxLength:"1024"`
	Provider *ProviderAnswer `json:"provider,omitempty" doc:"the response of the OpenID provider; see POST /api/v1/auth/provider/start"`
	Code     string          `json:"code,omitempty" maxLength:"256" doc:"the code from a sign-in link; it works once"`
	Token    string          `json:"token,omitempty" maxLength:"512" doc:"an access token of the role viewer, user or admin"`
}

// Session describes who is signed in.
//
//	GET /api/v1/auth/session
type Session struct {
	Name string `json:"name"`
	Role Role   `json:"role"`
	// UserID and Email are empty if a token without an account was used.
	UserID string `json:"user_id,omitempty"`
	Email  string `json:"email,omitempty"`
	// ExpiresAt is zero for a token that never expires.
	ExpiresAt time.Time `json:"expires_at,omitzero"`
}

// SignInCode lets the caller open one session in a browser.
//
//	POST /api/v1/auth/codes
type SignInCode struct {
	Code      string    `json:"code"`
	ExpiresAt time.Time `json:"expires_at"`
}

// SignInLink returns the address of the web UI of a server, with a code that signs the browser in.
// The code is in the fragment, which browsers do not send, so it appears in no log.
func SignInLink(server string, c SignInCode) string { return server + "/#code=" + c.Code }
