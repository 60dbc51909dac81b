package rest_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/api/transfer"
)

// withQuota returns an editor of the workspace teal, which has room for one model from weights, but not for two.
func withQuota(t *testing.T) (*mesh, *client.Client) {
	t.Helper()
	m := newMesh(t)
	m.fill(t)
	status, text := m.read(t, "PATCH", "/api/v1/workspaces/teal/quota", m.tokens[api.RoleAdmin], `{"storage_bytes":150000}`)
	if status != 200 {
		t.Fatalf("%d %s", status, text)
	}
	m.tokens["teal"] = m.in(t, "teal", api.RoleUser)
	return m, m.client("teal")
}

func sendModel(t *testing.T, c *client.Client, name, seed string) error {
	t.Helper()
	files := weights(seed)
	places, err := c.RequestModelUploads(t.Context(), name, list(files))
	for _, p := range places {
		err = errors.Join(err, c.Put(t.Context(), p, strings.NewReader(files[p.Name])))
	}
	return err
}

func registerModel(t *testing.T, c *client.Client, name, seed string) error {
	t.Helper()
	manifest := api.ModelManifest{Architecture: "x", Files: list(weights(seed))}
	return second(register(t.Context(), c, name, manifest, weights(seed)))
}

func wantOverQuota(t *testing.T, what string, err error) {
	t.Helper()
	if p := new(api.Problem); !errors.As(err, &p) || p.Type != api.ProblemQuota {
		t.Errorf("%s: %v, want an exceeded quota", what, err)
	}
}

func TestQuotaCountsSharedModels(t *testing.T) {
	m, editor := withQuota(t)
	if err := errors.Join(sendModel(t, editor, "one", "quota 1"), registerModel(t, editor, "one", "quota 1")); err != nil {
		t.Fatal(err)
	}
	if _, text := m.read(t, "GET", "/api/v1/workspaces/teal", m.tokens["teal"], ""); !strings.Contains(text, `"storage_bytes":100`) {
		t.Errorf("the workspace does not show the model: %s", text)
	}
	if _, text := m.read(t, "GET", "/api/v1/models", m.tokens[api.RoleViewer], ""); strings.Contains(text, "teal") {
		t.Errorf("another team learns of the workspace: %s", text)
	}
	wantOverQuota(t, "a second shared model", sendModel(t, editor, "two", "quota 2"))
	admin := m.client(api.RoleAdmin)
	if err := sendModel(t, admin, "two", "quota 2"); err != nil {
		t.Errorf("an admin of the mesh: %v", err)
	}
	manifest := api.ModelManifest{Architecture: "x", Files: list(weights("quota 2"))}
	wantOverQuota(t, "files that are in the store already", second(editor.CreateModel(t.Context(), "two", manifest)))
	if _, err := admin.DeleteModel(t.Context(), "one", api.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	if err := sendModel(t, editor, "three", "quota 3"); err != nil {
		t.Errorf("after the first model was deleted: %v", err)
	}
}

func TestQuotaCountsUploadsThatAreNeverCompleted(t *testing.T) {
	m, editor := withQuota(t)
	for range 2 { // an import that is repeated needs no more room
		if err := sendModel(t, editor, "teal/one", "unfinished 1"); err != nil {
			t.Fatal(err)
		}
	}
	wantOverQuota(t, "a private model", sendModel(t, editor, "teal/two", "unfinished 2"))
	wantOverQuota(t, "a shared model", sendModel(t, editor, "two", "unfinished 2"))
	data := strings.Repeat("a,b\n", 20_000)
	wantOverQuota(t, "a dataset", second(editor.UploadDataset(t.Context(), "a.csv", strings.NewReader(data), int64(len(data)))))
	files := func(size int) string {
		return fmt.Sprintf(`"files":[{"name":"model.safetensors","size":%d,"sha256":%q},{"name":"config.json","size":2,"sha256":%[3]q},`+
			`{"name":"tokenizer.json","size":2,"sha256":%[3]q}]`, size, sum([]byte("w")), sum([]byte("{}")))
	}
	parts := `,"upload_id":"u","parts":[` + several(9, `{"number":1#,"size":10000,"sha256":"`+sum(nil)+`"}`) + `]`
	for step, body := range map[string]string{"multipart": files(1 << 30), "multipart/links": files(10_000) + parts} {
		status, text := m.read(t, "POST", "/api/v1/models/big/"+step, m.tokens["teal"], `{"file":"model.safetensors",`+body+`}`)
		if status != 403 {
			t.Errorf("%s: %d %.200s", step, status, text)
		}
	}
}

func TestQuotaCannotBeEvadedWithAWrongSize(t *testing.T) {
	_, editor := withQuota(t)
	for _, announced := range []int64{0, 1} {
		files := weights(fmt.Sprint("wrong size ", announced))
		claims := list(files)
		for i := range claims {
			if claims[i].Name == "model.safetensors" {
				claims[i].Size = announced
			}
		}
		places, err := editor.RequestModelUploads(t.Context(), "teal/small", claims)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range places {
			honest := p.Size == int64(len(files[p.Name]))
			if status := putSealed(t, p, files[p.Name]); honest != (status == http.StatusOK) {
				t.Errorf("%d bytes to a link for %d: status %d", len(files[p.Name]), p.Size, status)
			}
		}
	}
}

func TestQuotaCannotBeEvadedWithAWrongSizeOfAPart(t *testing.T) {
	mesh, _ := withQuota(t)
	files := weights("in parts")
	data := files["model.safetensors"]
	step := func(name string, m api.ModelMultipart) (out api.Multipart) {
		t.Helper()
		m.Files, m.File = list(files), "model.safetensors"
		body, _ := json.Marshal(m)
		status, text := mesh.read(t, "POST", "/api/v1/models/parts/"+name, mesh.tokens["teal"], string(body))
		if err := json.Unmarshal([]byte(text), &out); err != nil || status != http.StatusOK {
			t.Fatalf("%s: %d %s", name, status, text)
		}
		return out
	}
	id := step("multipart", api.ModelMultipart{}).UploadID
	for _, size := range []int{1, len(data)} {
		part := api.UploadPart{Number: 1, Size: int64(size), SHA256: sum([]byte(data))}
		link := step("multipart/links", api.ModelMultipart{UploadID: id, Parts: []api.UploadPart{part}}).Parts[0].URL
		if status := putSealed(t, api.Artifact{URL: link, SHA256: part.SHA256}, data); (status == http.StatusOK) != (size == len(data)) {
			t.Errorf("%d bytes to a link for %d: status %d", len(data), size, status)
		}
	}
	step("multipart/complete", api.ModelMultipart{UploadID: id})
}

func TestQuotaCannotBeEvadedWithAProbe(t *testing.T) {
	_, editor := withQuota(t)
	p, err := editor.StoreProbe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if putSealed(t, api.Artifact{URL: p.PutURL}, strings.Repeat("x", int(p.MaxBytes)+1)) == http.StatusOK {
		t.Errorf("the link of a probe accepts more than %d bytes", p.MaxBytes)
	}
}

// putSealed sends data to a link once. The status is 0 if the store hangs up.
func putSealed(t *testing.T, to api.Artifact, data string) int {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), "PUT", to.URL, strings.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	if err := transfer.Seal(req, to.SHA256); err != nil {
		t.Fatal(err)
	}
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	return resp.StatusCode
}

func TestQuotaHoldsForUploadsAtTheSameTime(t *testing.T) {
	m, editor := withQuota(t)
	var started, ended sync.WaitGroup
	const uploads = 4
	started.Add(uploads)
	for i := range uploads {
		body, w := io.Pipe()
		ended.Go(func() {
			_, _ = io.WriteString(w, strings.Repeat(fmt.Sprintf("a,%d\n", i), 25_000))
			started.Done()
			started.Wait()
			w.Close()
		})
		ended.Go(func() {
			_, _ = editor.UploadDataset(t.Context(), "a.csv", body, -1)
			body.Close()
		})
	}
	ended.Wait()
	if n := len(m.node.Store().In("teal").Datasets()); n != 1 {
		t.Errorf("%d datasets of 100 kB are in a workspace for 150 kB", n)
	}
}
