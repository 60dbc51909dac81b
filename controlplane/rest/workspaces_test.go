package rest_test

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/rest"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// secretText is part of every name in the workspace blue.
const secretText = "bluesecret"

// Ids in the workspace blue, and others of the same shape that never existed.
var blue = map[string][2]string{
	"job":     {"job_01JD00000000000000000B1VE0", "job_01JD00000000000000000N0NE0"},
	"gone":    {"job_01JD00000000000000000G0NE0", "job_01JD00000000000000000N0NE0"},
	"serving": {"job_01JD00000000000000000SERV0", "job_01JD00000000000000000N0NE0"},
	"dataset": {"ds_b1ue000000000000", "ds_n0ne000000000000"},
	"model":   {"blue%2F" + secretText, "none%2F" + strings.Repeat("x", len(secretText))},
	"node":    {secretText + "-node", strings.Repeat("x", len(secretText)) + "-node"},
	"name":    {"blue", "none"},
}

// in returns a token that is limited to a workspace.
func (m *mesh) in(t *testing.T, workspace string, role api.Role) string {
	t.Helper()
	secret, token := auth.NewToken(workspace, role, time.Now())
	token.Workspace = workspace
	m.apply(t, state.CreateToken{Token: token})
	return secret
}

func (m *mesh) apply(t *testing.T, c state.Command) state.Result {
	t.Helper()
	r, err := m.node.Apply(t.Context(), c)
	if err == nil {
		err = errors.Join(r.Errs...)
	}
	if err != nil {
		t.Fatalf("%s: %v", c.Kind(), err)
	}
	return r
}

// fill creates one of everything in the workspace blue.
func (m *mesh) fill(t *testing.T) {
	t.Helper()
	at := time.Now().UTC()
	m.apply(t, state.PutWorkspace{Name: "teal", Create: true, At: at})
	m.apply(t, state.PutWorkspace{Name: "blue", Create: true, At: at})
	by := api.Owner{ID: "token_" + secretText, Name: secretText}
	m.apply(t, state.CreateDataset{Dataset: api.Dataset{ID: blue["dataset"][0], Workspace: "blue",
		Name: secretText + ".csv", Format: "csv", SHA256: "b1", Size: 9, Key: "raw/" + secretText, Owner: by, CreatedAt: at}})
	m.apply(t, state.CreateModel{Model: api.Model{Name: "blue/" + secretText, Workspace: "blue", SHA256: "00", CreatedAt: at}})
	m.apply(t, state.UpsertNode{At: at, Node: api.Node{ID: blue["node"][0], Name: secretText,
		Capability: api.Capability{CPU: api.CPU{Cores: 8}, MemoryBytes: 1 << 40, MetricsAddr: secretText + ":1"}}})
	m.apply(t, state.SetNodeWorkspaces{NodeID: blue["node"][0], Workspaces: []string{"blue"}})
	one := api.Pipeline{Stages: []api.StageSpec{{Name: "a", Kind: "custom", Command: []string{"x"}}}}.Normalize()
	for _, id := range []string{blue["job"][0], blue["gone"][0]} {
		m.apply(t, state.CreateJob{Spec: api.JobSpec{ID: id, Workspace: "blue", Name: secretText, DatasetID: blue["dataset"][0]},
			Pipeline: one, Owner: by, At: at})
		placed := m.apply(t,
			state.PlaceAttempts{Placements: []state.Placement{{JobID: id, Stage: "a", NodeID: blue["node"][0], At: at}}}).Placed[0]
		m.apply(t, state.ReportAttempts{Reports: []state.Report{{Fence: placed.Fence, At: at,
			Report: api.AttemptReport{State: api.AttemptFailed, Error: &api.StageError{Class: "bad_input", Message: secretText},
				Artifacts: []api.Artifact{{Name: "report.json", Bucket: api.BucketArtifacts, Key: id + "/report.json"}}}}}})
	}
	m.apply(t, state.DeleteJob{JobID: blue["gone"][0], By: secretText, At: at})
	serve := api.Pipeline{Stages: []api.StageSpec{{Name: "serve", Kind: api.KindInference}}}
	m.apply(t, state.CreateJob{Spec: api.JobSpec{ID: blue["serving"][0], Workspace: "blue", Name: secretText, Pipeline: &serve,
		Config: json.RawMessage(`{"model":"tiny"}`)}, Pipeline: serve.Normalize(), Model: modelName, Owner: by, At: at})
}

// bodies are valid requests, by route. ID stands for the thing in the other workspace.
var bodies = map[string][2]string{ // kind of the thing, body
	"POST /api/v1/jobs":        {"dataset", `{"dataset_id":"ID"}`},
	"POST /api/v1/plans":       {"dataset", `{"dataset_id":"ID"}`},
	"POST /api/v1/deployments": {"job", `{"model":"ID"}`},
	"PATCH /api/v1/jobs/{id}":  {"", `{"notes":"x"}`}, "PATCH /api/v1/datasets/{id}": {"", `{"notes":"x"}`},
	"PATCH /api/v1/models/{name}":                    {"", `{"notes":"x"}`},
	"POST /api/v1/deployments/{id}/chat/completions": {"", `{"messages":[]}`},
	"PUT /api/v1/workspaces/{name}/members/{user}":   {"", `{"role":"editor"}`},
	"POST /api/v1/models/{name}/uploads":             {"", `{"files":[{"name":"config.json","sha256":"` + strings.Repeat("a", 64) + `"}]}`},
	"PUT /api/v1/models/{name}": {"",
		`{"architecture":"x","files":[{"name":"config.json","sha256":"` + strings.Repeat("a", 64) + `"}]}`},
}

// kindsIn returns what the parameter of a path may name.
func kindsIn(pattern string) []string {
	switch {
	case strings.Contains(pattern, "/jobs/{id}"):
		return []string{"job", "gone"}
	case strings.Contains(pattern, "/deployments/{id}"):
		return []string{"serving", "job"}
	case strings.Contains(pattern, "/datasets/{id}"):
		return []string{"dataset"}
	case strings.Contains(pattern, "/models/{name}"):
		return []string{"model", "job"}
	case strings.Contains(pattern, "/nodes/{id}"):
		return []string{"node"}
	case strings.Contains(pattern, "/workspaces/{name}"):
		return []string{"name"}
	}
	return nil
}

// Whatever somebody asks for: a thing of another workspace looks exactly like one that never existed.
func TestWorkspacesCannotSeeEachOther(t *testing.T) {
	m := newMesh(t)
	m.fill(t)
	var doc struct {
		Paths map[string]map[string]struct {
			Parameters []struct{ Name, In string }
		}
	}
	m.get(t, "/openapi.json", &doc)
	tokens := map[string]string{"editor": m.in(t, "teal", api.RoleUser),
		"viewer": m.in(t, "teal", api.RoleViewer), "default": m.tokens[api.RoleUser]}
	tried, refused := 0, 0
	compare := func(who, method, path, body string, ids [2]string) {
		t.Helper()
		var answers [2]string
		for i, id := range ids {
			fill := func(text string) string { return strings.ReplaceAll(text, "ID", id) }
			status, text := m.read(t, method, fill(path), tokens[who], fill(body))
			plain := strings.ReplaceAll(id, "%2F", "/")
			answers[i] = fmt.Sprint(status, " ",
				strings.ReplaceAll(strings.ReplaceAll(strings.ReplaceAll(text, plain, "ID"), strings.Split(plain, "/")[0], "WORKSPACE"), id, "ID"))
			if status >= 400 {
				refused++
			}
		}
		if tried++; answers[0] != answers[1] || strings.Contains(answers[0], secretText) {
			t.Errorf("%s: %s %s %s\n   of another workspace: %.500s\n   that never existed:   %.500s", who, method, path, body, answers[0], answers[1])
		}
	}
	for pattern := range m.rest.Rules() {
		method, p, _ := strings.Cut(pattern, " ")
		if !strings.HasPrefix(p, "/api/") && p != "/metrics" || strings.Contains(p, "/tokens") || strings.Contains(p, "/auth/") {
			continue
		}
		sample := bodies[pattern]
		for who := range tokens {
			if kinds := kindsIn(p); len(kinds) > 0 {
				for _, kind := range kinds {
					path := strings.Replace(strings.Replace(p, "{id}", "ID", 1), "{name}", "ID", 1)
					compare(who, method, parameter.ReplaceAllString(path, "x"), cmp.Or(sample[1], "{}"), blue[kind])
				}
				continue
			}
			if strings.Contains(p, "{") {
				continue // servers
			}
			if sample[0] != "" {
				compare(who, method, p, sample[1], blue[sample[0]])
			}
			if method != http.MethodGet {
				continue
			}
			if _, text := m.read(t, method, p, tokens[who], ""); strings.Contains(text, secretText) ||
				strings.Contains(text, "B1VE0") || strings.Contains(text, `"blue"`) {
				t.Errorf("%s: %s shows another workspace: %.1000s", who, p, text)
			}
			for _, q := range doc.Paths[p]["get"].Parameters {
				kind := map[string]string{"job": "job", "dataset_id": "dataset", "workspace": "name", "model": "model"}[q.Name]
				if q.In == "query" && kind != "" {
					compare(who, method, p+"?"+q.Name+"=ID", "", blue[kind])
				}
			}
		}
	}
	if tried < 150 || refused < 200 {
		t.Errorf("only %d pairs of requests, of which %d were refused: the test is too easy", tried, refused)
	}
}

// read returns the status and the body of a response. Of the stream of changes, which does not end, it
// returns the current state.
func (m *mesh) read(t *testing.T, method, path, token, body string) (int, string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, m.url+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", "application/json")
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
	if err != nil {
		t.Fatalf("%s %s: %v", method, path, err)
	}
	defer resp.Body.Close()
	changes := path == "/api/v1/events" || strings.HasPrefix(path, "/api/v1/events?")
	var text []byte
	for lines := bufio.NewReader(resp.Body); ; {
		line, err := lines.ReadString('\n')
		text = append(text, line...)
		if err == io.EOF || changes && strings.Contains(line, strconv.Quote(string(api.ChangeSynced))) {
			break
		}
		if err != nil {
			t.Fatalf("%s %s: %v", method, path, err)
		}
	}
	if strings.HasPrefix(path, "/api/v1/events?") { // it has times and cursors
		return resp.StatusCode, fmt.Sprint(strings.Contains(string(text), secretText))
	}
	return resp.StatusCode, string(text)
}

func TestTheSameFileInTwoWorkspacesIsTwoDatasets(t *testing.T) {
	m := newMesh(t)
	m.fill(t)
	upload := func(token, query string) (d api.Dataset, status int) {
		t.Helper()
		status, text := m.read(t, "POST", "/api/v1/datasets?name=a.csv"+query, token, "text,label\na,b\n")
		_ = json.Unmarshal([]byte(text), &d)
		return d, status
	}
	teal, inBlue := m.in(t, "teal", api.RoleUser), m.in(t, "blue", api.RoleUser)
	first, status := upload(inBlue, "")
	second, again := upload(teal, "")
	if status != 201 || again != 201 || first.ID == second.ID || first.Key == second.Key || second.Workspace != "teal" {
		t.Errorf("%d %+v, %d %+v", status, first, again, second)
	}
	if _, status := upload(teal, "&workspace=blue"); status != http.StatusUnprocessableEntity {
		t.Errorf("an upload into another workspace: %d", status)
	}
	if _, status := upload(m.in(t, "teal", api.RoleViewer), ""); status != http.StatusForbidden {
		t.Errorf("an upload by a viewer: %d", status)
	}
	if d, status := upload(m.tokens[api.RoleAdmin], "&workspace=teal"); status != 200 || d.ID != second.ID {
		t.Errorf("an upload by an admin of the mesh: %d %+v", status, d)
	}
}

func TestAFullWorkspaceRefusesNewWork(t *testing.T) {
	later := time.Duration(0)
	if at := time.Now().UTC(); at.Add(-time.Hour).Month() != at.Month() {
		later = time.Hour // GPU-hours are counted by month, and this one has just begun
	}
	now := func() time.Time { return time.Now().Add(later) }
	m := newMesh(t, func(c *rest.Config) { c.Clock = now })
	m.fill(t)
	teal := m.in(t, "teal", api.RoleUser)
	quota := func(body string) {
		t.Helper()
		if status, text := m.read(t, "PATCH", "/api/v1/workspaces/teal/quota", m.tokens[api.RoleAdmin], body); status != 200 {
			t.Fatalf("%d %s", status, text)
		}
	}
	refused := func(method, path, body string, want ...string) {
		t.Helper()
		status, text := m.read(t, method, path, teal, body)
		if status != http.StatusForbidden || slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(text, w) }) {
			t.Errorf("%s %s: %d %s, want %q", method, path, status, text, want)
		}
	}
	status, text := m.read(t, "POST", "/api/v1/datasets?name=a.csv", teal, "text,label\na,b\n")
	var d api.Dataset
	if err := json.Unmarshal([]byte(text), &d); err != nil || status != 201 {
		t.Fatalf("%d %s", status, text)
	}
	quota(`{"storage_bytes":20}`)
	refused("POST", "/api/v1/datasets?name=b.csv", "text,label\nc,d\n", "the file does not fit", "admin of the mesh")
	quota(`{"storage_bytes":15}`)
	refused("POST", "/api/v1/jobs", `{"dataset_id":"`+d.ID+`"}`, "workspace teal uses", "raise the quota")
	quota(`{"storage_bytes":0,"gpu_hours":1.5}`)
	at := now().UTC()
	from := at.Add(-time.Hour)
	const id = "job_01JD00000000000000000TEA10"
	m.apply(t, state.UpsertNode{At: at,
		Node: api.Node{ID: "gpus", Capability: api.Capability{CPU: api.CPU{Cores: 1}, GPUs: []api.GPU{{Index: 0}, {Index: 1}}}}})
	p := api.Pipeline{Stages: []api.StageSpec{{Name: "a", Kind: "custom", Command: []string{"x"}}}}.Normalize()
	m.apply(t, state.CreateJob{Spec: api.JobSpec{ID: id, Workspace: "teal"}, Pipeline: p, At: from})
	m.apply(t, state.PlaceAttempts{
		Placements: []state.Placement{{JobID: id, Stage: "a", NodeID: "gpus", Devices: api.Devices{GPUs: []int{0, 1}}, At: from}}})
	refused("POST", "/api/v1/jobs", `{"dataset_id":"`+d.ID+`","config":{"training":{"gpus":1}}}`, "used 2.0 of 1.5 GPU-hours this month")
	if status, text := m.read(t, "POST", "/api/v1/jobs", teal, `{"dataset_id":"`+d.ID+`"}`); status != 201 {
		t.Errorf("a job without a GPU: %d %s", status, text)
	}
}

// A session has no more rights than the token that it was opened with.
func TestASessionStaysInItsWorkspace(t *testing.T) {
	m := newMesh(t)
	m.fill(t)
	status, text := m.read(t, "POST", "/api/v1/tokens", m.tokens[api.RoleAdmin], `{"role":"user","workspace":"teal"}`)
	var made api.TokenReply
	if err := json.Unmarshal([]byte(text), &made); err != nil || status != 201 {
		t.Fatalf("%d %s", status, text)
	}
	var code api.SignInCode
	if _, text = m.read(t, "POST", "/api/v1/auth/codes", made.Token, "{}"); json.Unmarshal([]byte(text), &code) != nil {
		t.Fatal(text)
	}
	resp := m.send(t, "POST", "/api/v1/auth/session", "", `{"code":"`+code.Code+`"}`)
	resp.Body.Close()
	if len(resp.Cookies()) != 1 {
		t.Fatal(resp.Status)
	}
	var list struct{ Items []api.WorkspaceInfo }
	_, text = m.read(t, "GET", "/api/v1/workspaces", resp.Cookies()[0].Value, "")
	if err := json.Unmarshal([]byte(text), &list); err != nil || len(list.Items) != 1 ||
		list.Items[0].Name != "teal" || list.Items[0].Role != api.MemberEditor {
		t.Errorf("the session sees %s", text)
	}
	if status, text = m.read(t, "POST", "/api/v1/tokens", m.tokens[api.RoleAdmin], `{"role":"admin","workspace":"teal"}`); status != 422 {
		t.Errorf("an admin of the mesh in one workspace: %d %s", status, text)
	}
}
