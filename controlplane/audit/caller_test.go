package audit_test

import (
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/audit"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

func TestWhatTheLogSaysAboutARefusedRequest(t *testing.T) {
	store, err := state.New()
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{store: store}
	header := func(name string, role api.Role, node string) string {
		secret, token := auth.NewToken(name, role, time.Now())
		token.NodeID = node
		if _, err := c.Apply(t.Context(), state.CreateToken{Token: token}); err != nil {
			t.Fatal(err)
		}
		return "Bearer " + secret
	}
	anna := header("anna", api.RoleViewer, "")
	for refusal, want := range map[audit.Refusal]api.AuditEvent{ // nothing is recorded if the event is empty
		{}: {},
		{Authorization: header("agent", api.RoleNode, "n1")}: {},
		{SigningIn: true}:                      {Result: "wrong credentials"},
		{Authorization: "Bearer tm_a_b"}:       {Result: "wrong token"},
		{Authorization: anna}:                  {Result: "expired token", Name: "anna", Object: "job/a"},
		{Authorization: anna, Forbidden: true}: {Result: "forbidden", Name: "anna", Object: "job/a"},
	} {
		refusal.Object = "job/a"
		got, recorded := refusal.Event(api.AuditEvent{}, store)
		if got.TokenID = ""; got != want || recorded != (want.Result != "") {
			t.Errorf("%+v: %+v, recorded %v; want %+v", refusal, got, recorded, want)
		}
	}
}
