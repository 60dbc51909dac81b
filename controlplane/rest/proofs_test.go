package rest_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
)

// Files are stored under their hashes. Whoever knew the hashes of a private model could register it
// under another name and download it.
func TestKnowingTheHashesOfAModelIsNotEnoughToHaveIt(t *testing.T) {
	m := newMesh(t)
	owner, thief := m.client(api.RoleUser), m.with(m.newToken(t, api.TokenRequest{Role: api.RoleUser}).Token)
	files := namesake(t)
	bringing(t, owner, "private", files)

	stolen := api.ModelManifest{Architecture: "LlamaForCausalLM", Files: list(files)}
	_, err := thief.CreateModel(t.Context(), "mine", stolen)
	if p := refusal(t, err); p.Type != api.ProblemChallenge || p.Status != http.StatusUnprocessableEntity {
		t.Errorf("with the hashes alone: %v", err)
	}
	guess := map[string]string{}
	for name, data := range files {
		guess[name] = strings.Repeat("?", len(data))
	}
	_, err = register(t.Context(), thief, "mine", stolen, guess)
	if p := refusal(t, err); p.Status != http.StatusUnprocessableEntity ||
		len(p.Errors) != 1 || !strings.HasSuffix(p.Errors[0].Field, ".sha256") {
		t.Errorf("with other bytes: %v", err)
	}
	proved := stolen
	if err := owner.ProveModel(t.Context(), "mine", &proved, opening(files)); err != nil {
		t.Fatal(err)
	}
	_, err = thief.CreateModel(t.Context(), "mine", proved)
	if p := refusal(t, err); p.Type != api.ProblemChallenge {
		t.Errorf("with the proof of the owner: %v", err)
	}
	if _, err := thief.Model(t.Context(), "mine"); refusal(t, err).Status != http.StatusNotFound {
		t.Errorf("the model is there: %v", err)
	}
	if _, err := register(t.Context(), thief, "mine", stolen, files); err != nil {
		t.Errorf("with the files: %v", err)
	}
}
