package state_test

import (
	"bytes"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

func tokenOf(id string, kind api.TokenKind) *api.Token {
	return &api.Token{ID: id, Kind: kind, UserID: "u1", Hash: []byte(id)}
}

func TestWhatAChangeOfAnAccountEnds(t *testing.T) {
	other, same, yes := "ben@x", "ANNA@x", true
	identity := &state.Identity{Issuer: "https://id", Subject: "1"}
	for name, c := range map[string]struct {
		change state.ChangeUser
		left   string // of the invitation, the session and the API token
	}{
		"another address":           {state.ChangeUser{EndStale: true, Email: &other}, "t"},
		"the same address":          {state.ChangeUser{EndStale: true, Email: &same}, "ist"},
		"a newer invitation":        {state.ChangeUser{EndStale: true, Invitation: tokenOf("new", api.TokenInvite)}, "st"},
		"made an admin":             {state.ChangeUser{EndStale: true, Admin: &yes}, "st"},
		"connected with a provider": {state.ChangeUser{EndStale: true, Identity: identity, KeepSession: "s"}, "st"},
		"accepted with a provider":  {state.ChangeUser{EndStale: true, Identity: identity, Code: "i"}, "t"},
		"an entry of an older log":  {state.ChangeUser{Email: &other, Admin: &yes, Invitation: tokenOf("new", api.TokenInvite)}, "ist"},
	} {
		m := newMesh(t)
		m.must(state.CreateUser{User: user("u1", "anna@x", false), Password: "hash", Invitation: tokenOf("i", api.TokenInvite)})
		m.must(state.OpenSession{Session: *tokenOf("s", api.TokenSession)})
		m.must(state.CreateToken{Token: *tokenOf("t", "")})
		c.change.ID = "u1"
		m.must(c.change)
		left := ""
		for _, id := range []string{"i", "s", "t"} {
			if _, err := m.store.Token(id); err == nil {
				left += id
			}
		}
		if left != c.left {
			t.Errorf("%s: %q are left, want %q", name, left, c.left)
		}
	}
}

func TestAStaleLoginAtTheProviderLosesACorrectedAccount(t *testing.T) {
	m := newMesh(t)
	wrong, right, hash := state.Identity{Issuer: "https://id", Subject: "1"}, "anna@x", "hash"
	m.must(state.CreateUser{User: user("u1", "ana@x", false), Identity: &wrong})
	m.must(state.ChangeUser{ID: "u1", EndStale: true, Email: &right, Invitation: tokenOf("i", api.TokenInvite)})
	m.must(state.ChangeUser{ID: "u1", EndStale: true, Code: "i", Password: &hash})
	if _, err := m.store.UserByIdentity(wrong); err == nil {
		t.Error("the wrong person can still sign in")
	}
}

// Checking a password takes long enough for its owner to change it meanwhile.
func TestAStalePasswordOpensNoSession(t *testing.T) {
	m := newMesh(t)
	changed, stolen := "new", "stolen"
	m.must(state.CreateUser{User: user("u1", "anna@x", false), Password: "old"})
	m.must(state.OpenSession{Session: *tokenOf("thief", api.TokenSession), Credentials: state.Credentials("anna@x", "old")})
	m.must(state.ChangeUser{ID: "u1", EndStale: true, Password: &changed})
	late := state.OpenSession{Session: *tokenOf("late", api.TokenSession), Credentials: state.Credentials("anna@x", "old")}
	m.refused(state.ErrConflict, "just changed", late)
	m.refused(state.ErrConflict, "session has ended", state.ChangeUser{ID: "u1", EndStale: true, Password: &stolen, KeepSession: "thief"})
}

func TestAStaleLinkDoesNotComeBackWithABackup(t *testing.T) {
	m := newMesh(t)
	hash := "hash"
	m.must(state.CreateUser{User: user("u1", "anna@x", false), Invitation: tokenOf("used", api.TokenInvite)})
	var backup bytes.Buffer
	if err := m.store.WriteSnapshot(&backup); err != nil {
		t.Fatal(err)
	}
	m.must(state.ChangeUser{ID: "u1", Code: "used", Password: &hash, Invitation: tokenOf("open", api.TokenInvite)})
	restored, _ := state.New()
	if err := restored.Restore(&backup); err != nil {
		t.Fatal(err)
	}
	if err := restored.AdaptTo(m.store.At(), 1000); err != nil {
		t.Fatal(err)
	}
	if left := restored.TokensOf("u1"); len(left) != 1 || left[0].ID != "open" {
		t.Errorf("after the restore, the account has the invitations %+v", left)
	}
}
