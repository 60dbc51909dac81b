package accounts

import (
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
)

// What follows the program's name is visible to every user of the machine.
func TestAJoinCommandKeepsTheTokenOutOfItsArguments(t *testing.T) {
	for role, want := range map[api.Role]string{
		api.RoleNode:   "TUNEMESH_TOKEN=M1secret tunemesh nodeagent --server http://10.0.0.5:7700",
		api.RoleServer: "TUNEMESH_TOKEN=M1secret tunemesh controlplane --join 10.0.0.5:7700 --plain-http",
		api.RoleUser:   "",
	} {
		line := joinLine(api.TokenReply{Token: "M1secret", Info: api.Token{Role: role}}, "http://10.0.0.5:7700")
		if _, arguments, _ := strings.Cut(line, " tunemesh "); line != want || strings.Contains(arguments, "secret") {
			t.Errorf("%s: got %q, want %q", role, line, want)
		}
	}
}
