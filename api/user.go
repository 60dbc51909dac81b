package api

import "time"

// UserRequest creates an account. Without a password, the response has a link with which its owner
// chooses one.
//
//	POST /api/v1/users
type UserRequest struct {
	Email    string `json:"email,omitempty" maxLength:"254" doc:"may only be absent without a password: its owner then chooses it too" example:"anna@example.org"`
	Name     string `json:"name,omitempty" maxLength:"128" example:"Anna"`
	Admin    bool   `json:"admin,omitempty" doc:"may manage the mesh: servers, nodes, accounts and all workspaces"`
	Password string `json:"password,omitempty" maxLength:"1024"`
	// Memberships are the first ones. By default the user is an editor of DefaultWorkspace.
	Memberships []Membership `json:"memberships,omitempty" maxItems:"100" doc:"workspaces and roles; by default an editor of the workspace default"`
}

// UserReply is an account and, if its owner has no password yet, the link to choose one.
type UserReply struct {
	User User `json:"user"`
	// Invitation is nil if the account already has a password.
	Invitation *Invitation `json:"invitation,omitempty"`
}

// Invitation lets somebody choose the password of an account, once.
//
//	POST /api/v1/users/{id}/invitation    makes a new one
type Invitation struct {
	Code      string    `json:"code"`
	ExpiresAt time.Time `json:"expires_at"`
}

// InvitationLink returns the address at which a person accepts an invitation. As in SignInLink, the
// code appears in no log.
func InvitationLink(server string, i Invitation) string { return server + "/#invite=" + i.Code }

// UserChange changes an account. What is absent stays.
//
//	PATCH /api/v1/users/{id}
type UserChange struct {
	Email    *string `json:"email,omitempty" maxLength:"254"`
	Name     *string `json:"name,omitempty" maxLength:"128"`
	Admin    *bool   `json:"admin,omitempty"`
	Disabled *bool   `json:"disabled,omitempty" doc:"a disabled account has no access, also with its tokens"`
	Password *string `json:"password,omitempty" maxLength:"1024" doc:"ends all sessions of the user"`
}

// Profile is the caller's own account.
//
//	GET /api/v1/profile
type Profile struct {
	User
	Memberships []Membership `json:"memberships"`
	Sessions    []Token      `json:"sessions" doc:"where the user is signed in, newest first"`
	// SessionID is the one that made this request.
	SessionID string `json:"session_id,omitempty"`
}

// ProfileChange changes the caller's own account. What is absent stays.
//
//	PATCH /api/v1/profile
type ProfileChange struct {
	Name *string `json:"name,omitempty" maxLength:"128"`
	// Password replaces the password, which ends all other sessions.
	Password        *string `json:"password,omitempty" maxLength:"1024"`
	CurrentPassword string  `json:"current_password,omitempty" maxLength:"1024" doc:"required to change the password"`
}

// InvitationCode is the code of an Invitation.
//
//	POST /api/v1/auth/invitation    returns who is invited, as an InvitedUser
type InvitationCode struct {
	Code string `json:"code" maxLength:"256"`
}

// InvitedUser is what is known of an invited person.
type InvitedUser struct {
	Email string `json:"email,omitempty"`
	Name  string `json:"name,omitempty"`
	Admin bool   `json:"admin,omitempty"`
	// Known is true if the person had a password before, and now chooses a new one.
	Known bool `json:"known,omitempty"`
}

// Acceptance accepts an invitation, and signs the browser in.
//
//	POST /api/v1/auth/invitation/accept
type Acceptance struct {
	Code     string `json:"code" maxLength:"256"`
	Email    string `json:"email,omitempty" maxLength:"254" doc:"required if the invitation has none"`
	Name     string `json:"name,omitempty" maxLength:"128"`
	Password string `json:"password,omitempty" maxLength:"1024" doc:"10 characters or more"`
	// Provider connects the account with a login at the OpenID provider instead.
	Provider *ProviderAnswer `json:"provider,omitempty" doc:"instead of a password: the response of the OpenID provider"`
}
