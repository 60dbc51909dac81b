package state_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

func user(id, email string, admin bool) api.User { return api.User{ID: id, Email: email, Admin: admin} }

func adminToken(id string) api.Token {
	return api.Token{ID: id, Role: api.RoleAdmin, Hash: []byte(id)}
}

func TestTheLastAdminStays(t *testing.T) {
	m := newMesh(t)
	yes, no := true, false
	m.must(state.CreateToken{Token: adminToken("t1")})
	m.refused(state.ErrConflict, "last admin token", state.RevokeToken{ID: "t1", KeepAdmin: true})
	expiring := adminToken("t2")
	expiring.ExpiresAt = m.now.Add(time.Hour)
	m.must(state.CreateToken{Token: expiring})
	m.refused(state.ErrConflict, "last admin token", state.RevokeToken{ID: "t1", KeepAdmin: true})

	// An invited admin has no password yet, so nobody could sign in.
	m.must(state.CreateUser{User: user("u1", "anna@x", true)})
	m.refused(state.ErrConflict, "last admin token", state.RevokeToken{ID: "t1", KeepAdmin: true})
	hash := "hash"
	m.must(state.ChangeUser{ID: "u1", Password: &hash})
	m.must(state.RevokeToken{ID: "t1", KeepAdmin: true})

	m.must(state.CreateUser{User: user("u2", "ben@x", true)}) // invited
	m.refused(state.ErrConflict, "anna@x is the last admin", state.DeleteUser{ID: "u1"})
	m.refused(state.ErrConflict, "anna@x is the last admin", state.ChangeUser{ID: "u1", Disabled: &yes})
	m.refused(state.ErrConflict, "anna@x is the last admin", state.ChangeUser{ID: "u1", Admin: &no})
	m.must(state.ChangeUser{ID: "u2", Password: &hash})
	m.must(state.ChangeUser{ID: "u1", Disabled: &yes})
	m.refused(state.ErrConflict, "ben@x is the last admin", state.DeleteUser{ID: "u2"})
}

// The only admin may sign in with the provider, so it cannot be removed.
func TestTheProviderOfTheLastAdminStays(t *testing.T) {
	m := newMesh(t)
	m.must(state.SetProvider{Provider: &api.Provider{Issuer: "https://id"}})
	m.must(state.CreateUser{User: user("u1", "anna@x", true), Identity: &state.Identity{Issuer: "https://id", Subject: "1"}})
	m.refused(state.ErrConflict, "all admins sign in with the present provider", state.SetProvider{})
	hash := "hash"
	m.must(state.ChangeUser{ID: "u1", Password: &hash})
	m.must(state.SetProvider{})
}

func TestANewPasswordEndsOtherSessionsAndInvitations(t *testing.T) {
	m := newMesh(t)
	hash := "hash"
	m.must(state.CreateUser{User: user("u1", "anna@x", false), Password: hash})
	session := func(id string, kind api.TokenKind) api.Token {
		return api.Token{ID: id, Kind: kind, UserID: "u1", Hash: []byte(id), ExpiresAt: m.now.Add(time.Hour)}
	}
	m.must(state.OpenSession{Session: session("here", api.TokenSession), At: m.now})
	m.must(state.OpenSession{Session: session("there", api.TokenLogin), At: m.now})
	invitation, key := session("invitation", api.TokenInvite), session("key", "")
	m.must(state.ChangeUser{ID: "u1", Invitation: &invitation, At: m.now})
	m.must(state.CreateToken{Token: key})
	m.must(state.ChangeUser{ID: "u1", Password: &hash, KeepSession: "here", At: m.now})
	for id, want := range map[string]bool{"here": true, "there": false, "invitation": false, "key": true} {
		if _, err := m.store.Token(id); (err == nil) != want {
			t.Errorf("%s: %v", id, err)
		}
	}
	if u, _ := m.store.User("u1"); u.SignedInAt.IsZero() {
		t.Error("the time of the sign-in is missing")
	}
	m.must(state.DeleteUser{ID: "u1"})
	if left := m.store.TokensOf("u1"); len(left) != 0 {
		t.Errorf("a deleted user keeps %v", left)
	}
}

func TestAnInvitationWorksOnce(t *testing.T) {
	m := newMesh(t)
	code := api.Token{ID: "c", Kind: api.TokenInvite, UserID: "u1", Hash: []byte("c"), ExpiresAt: m.now.Add(time.Hour)}
	m.must(state.CreateUser{User: user("u1", "", true), Invitation: &code,
		Memberships: []api.Membership{{Workspace: api.DefaultWorkspace, Role: api.MemberEditor}}})
	email, hash := "anna@x", "hash"
	m.refused(state.ErrInvalid, "expired", state.ChangeUser{ID: "u1", Code: "c", Password: &hash, At: m.now.Add(2 * time.Hour)})
	m.must(state.ChangeUser{ID: "u1", Code: "c", Email: &email, Password: &hash, At: m.now})
	m.refused(state.ErrInvalid, "already used", state.ChangeUser{ID: "u1", Code: "c", Password: &hash, At: m.now})
	m.refused(state.ErrConflict, "already an account", state.CreateUser{User: user("u2", "ANNA@x", false)})
	if got := m.store.Memberships("u1"); len(got) != 1 || got[0].Role != api.MemberEditor {
		t.Errorf("memberships %v", got)
	}
}

// The link for the first admin is in the server's log, so it must not work for a second one.
func TestTheFirstAdminClosesTheDoor(t *testing.T) {
	m := newMesh(t)
	hash := "hash"
	m.must(state.CreateUser{User: user("u1", "", true),
		Invitation: &api.Token{ID: "c", Kind: api.TokenInvite, UserID: "u1", Hash: []byte("c")}})
	m.must(state.CreateUser{User: user("u2", "anna@x", true)})
	m.must(state.ChangeUser{ID: "u2", Password: &hash})
	if _, err := m.store.User("u1"); err == nil || len(m.store.TokensOf("u1")) > 0 {
		t.Error("the link of the first start still works")
	}
	m.must(state.CreateUser{User: user("u3", "", true)}) // an admin has invited somebody
	m.must(state.ChangeUser{ID: "u2", Password: &hash})
	if _, err := m.store.User("u3"); err != nil {
		t.Error("a later invitation is gone")
	}
}

// A backup must not bring back an account that was deleted, nor an old password.
func TestARestoreKeepsTheAccountsOfTheCluster(t *testing.T) {
	m := newMesh(t)
	old, changed := "old", "new"
	m.must(state.CreateUser{User: user("u1", "anna@x", true), Password: old})
	m.must(state.CreateUser{User: user("u2", "ben@x", false), Password: old})
	m.must(state.CreateUser{User: user("u3", "carl@x", false), Password: old})
	var backup bytes.Buffer
	if err := m.store.WriteSnapshot(&backup); err != nil {
		t.Fatal(err)
	}
	m.must(state.DeleteUser{ID: "u2"})
	m.must(state.ChangeUser{ID: "u1", Password: &changed})
	m.must(state.DeleteUser{ID: "u3"})
	m.must(state.CreateUser{User: user("u4", "carl@x", false), Password: changed})
	restored, _ := state.New()
	if err := restored.Restore(&backup); err != nil {
		t.Fatal(err)
	}
	if err := restored.AdaptTo(m.store.At(), 1000); err != nil {
		t.Fatal(err)
	}
	if _, err := restored.User("u2"); err == nil {
		t.Error("a deleted account is back")
	}
	if restored.Password("u1") != changed {
		t.Error("an old password is back")
	}
	if u, hash, err := restored.UserByEmail("carl@x"); err != nil || u.ID != "u4" || hash != changed {
		t.Errorf("%+v, %q, %v", u, hash, err)
	}
}

// Somebody who was removed from a workspace after a backup does not come back with it.
func TestARestoreKeepsTheMembersOfTheCluster(t *testing.T) {
	m := newMesh(t)
	m.must(state.PutWorkspace{Name: "vision", Create: true, At: m.now})
	for _, id := range []string{"removed", "stays", "lost"} {
		m.must(state.CreateUser{User: user(id, id+"@x", false), Memberships: []api.Membership{{Workspace: "vision", Role: api.MemberEditor}}})
	}
	var backup bytes.Buffer
	if err := m.store.WriteSnapshot(&backup); err != nil {
		t.Fatal(err)
	}
	restore := func(into *state.Store) state.View {
		t.Helper()
		restored, err := state.New()
		if err == nil {
			err = restored.Restore(bytes.NewReader(backup.Bytes()))
		}
		if err == nil {
			err = restored.AdaptTo(into.At(), 1000)
		}
		if err != nil {
			t.Fatal(err)
		}
		return restored.At()
	}
	m.must(state.SetMember{Workspace: "vision", UserID: "removed", At: m.now})
	view := restore(m.store)
	if got := view.Memberships("removed"); len(got) != 0 {
		t.Errorf("who was removed is a member again: %+v", got)
	}
	if got := view.Memberships("stays"); len(got) != 1 || got[0].Role != api.MemberEditor {
		t.Errorf("another member has the memberships %+v", got)
	}
	// After the loss of the cluster, only the backup knows the members.
	if got := restore(newMesh(t).store).Memberships("lost"); len(got) != 1 {
		t.Errorf("in a new cluster, a member has the memberships %+v", got)
	}
}
