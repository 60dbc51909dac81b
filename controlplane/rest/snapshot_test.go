package rest_test

import (
	"bytes"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/api/snapshot"
)

// A snapshot can be restored into another mesh, whose administrator keeps access. A mesh with
// jobs is not overwritten without force, and a damaged file is refused.
func TestAStateIsSavedAndRestored(t *testing.T) {
	from, to := newMesh(t), newMesh(t)
	admin := func(m *mesh, role api.Role) *client.Client {
		return client.New(client.Config{Servers: []string{m.url}, Token: m.tokens[role], Retries: -1})
	}
	data := "text,label\nhello,a\n"
	ds, err := admin(from, api.RoleAdmin).UploadDataset(t.Context(), "x.csv", strings.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	job, err := admin(from, api.RoleAdmin).SubmitJob(t.Context(), api.JobSpec{DatasetID: ds.ID})
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	if err := admin(from, api.RoleUser).SaveSnapshot(t.Context(), false, &file); err == nil {
		t.Error("a user saves the tokens of all")
	}
	file.Reset()
	if err := admin(from, api.RoleAdmin).SaveSnapshot(t.Context(), false, &file); err != nil {
		t.Fatal(err)
	}
	s, err := snapshot.Inspect(bytes.NewReader(file.Bytes()))
	if err != nil || s.Rows["jobs"] != 1 || s.Rows["datasets"] != 1 || len(s.NotIncluded) == 0 || s.Index == 0 {
		t.Fatalf("%+v %v", s, err)
	}

	into := admin(to, api.RoleAdmin)
	if _, err := into.RestoreSnapshot(t.Context(), bytes.NewReader(file.Bytes()[:file.Len()/2]), false); err == nil {
		t.Error("half a file is restored")
	}
	// Send it directly, without the client's own check.
	resp := to.send(t, "POST", "/api/v1/snapshot/restore", to.tokens[api.RoleAdmin], string(file.Bytes()[:file.Len()/2]))
	resp.Body.Close()
	if resp.StatusCode != http.StatusUnprocessableEntity {
		t.Errorf("half a file: %s", resp.Status)
	}
	if _, err := admin(to, api.RoleUser).RestoreSnapshot(t.Context(), bytes.NewReader(file.Bytes()), false); err == nil {
		t.Error("a user restores")
	}
	if _, err := into.RestoreSnapshot(t.Context(), bytes.NewReader(file.Bytes()), false); err != nil {
		t.Fatal(err)
	}
	got, err := into.Job(t.Context(), job.ID)
	if err != nil || len(got.Stages) != len(job.Stages) {
		t.Fatalf("the job after the restore: %+v %v", got, err)
	}
	if _, err := admin(from, api.RoleAdmin).Job(t.Context(), job.ID); err != nil {
		t.Error(err)
	}
	if _, err := into.RestoreSnapshot(t.Context(), bytes.NewReader(file.Bytes()), false); err == nil ||
		!strings.Contains(err.Error(), "--force") {
		t.Errorf("a mesh with a job was overwritten: %v", err)
	}
	if _, err := into.RestoreSnapshot(t.Context(), bytes.NewReader(file.Bytes()), true); err != nil {
		t.Error(err)
	}
}

// Restoring an old snapshot once made revoked tokens valid again, without a word.
func TestARestoreKeepsRevokedTokensRevoked(t *testing.T) {
	m, other := newMesh(t), newMesh(t)
	admin := client.New(client.Config{Servers: []string{m.url}, Token: m.tokens[api.RoleAdmin], Retries: -1})
	leaked, err := admin.CreateToken(t.Context(), api.TokenRequest{Role: api.RoleAdmin, Name: "leaked"})
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	if err := admin.SaveSnapshot(t.Context(), false, &file); err != nil {
		t.Fatal(err)
	}
	if err := admin.RevokeToken(t.Context(), leaked.Info.ID); err != nil {
		t.Fatal(err)
	}
	preview, err := admin.PreviewRestore(t.Context(), bytes.NewReader(file.Bytes()), true)
	if err != nil || len(preview.Tokens) != 0 {
		t.Errorf("the preview names %+v %v, want no token", preview, err)
	}
	if _, err := admin.RestoreSnapshot(t.Context(), bytes.NewReader(file.Bytes()), true); err != nil {
		t.Fatal(err)
	}
	if status := m.status(t, "GET", "/api/v1/jobs", leaked.Token, ""); status != http.StatusUnauthorized {
		t.Errorf("after the restore, the revoked token gets %d", status)
	}

	// A new cluster cannot know what was revoked after the snapshot, so it says who comes back.
	into := client.New(client.Config{Servers: []string{other.url}, Token: other.tokens[api.RoleAdmin], Retries: -1})
	preview, err = into.PreviewRestore(t.Context(), bytes.NewReader(file.Bytes()), false)
	if err != nil || !slices.ContainsFunc(preview.Tokens, func(t api.Token) bool { return t.Name == "leaked" && len(t.Hash) == 0 }) {
		t.Errorf("the preview names %+v %v, want the token leaked", preview, err)
	}
	if status := other.status(t, "GET", "/api/v1/jobs", leaked.Token, ""); status != http.StatusUnauthorized {
		t.Errorf("after the preview, the token gets %d", status)
	}
	file.Reset()
	if err := admin.SaveSnapshot(t.Context(), false, &file); err != nil {
		t.Fatal(err)
	}
	if preview, err = into.PreviewRestore(t.Context(), bytes.NewReader(file.Bytes()), false); err != nil ||
		slices.ContainsFunc(preview.Tokens, func(t api.Token) bool { return t.Name == "leaked" }) {
		t.Errorf("from a snapshot after the revocation, the preview names %+v %v", preview, err)
	}
}
