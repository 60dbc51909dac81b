package rest_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
)

func upload(t *testing.T, c *client.Client, name, content string) api.Dataset {
	t.Helper()
	d, err := c.UploadDataset(t.Context(), name, strings.NewReader(content), int64(len(content)))
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// faults returns the fields in a problem document.
func faults(t *testing.T, err error) []string {
	t.Helper()
	var p *api.Problem
	if !errors.As(err, &p) {
		t.Fatalf("got %v, want a problem", err)
	}
	var out []string
	for _, e := range p.Errors {
		out = append(out, e.Field)
	}
	return out
}

func TestARepeatedSubmitIsTheSameJob(t *testing.T) {
	m := newMesh(t)
	c := m.client(api.RoleUser)
	d := upload(t, c, "t.csv", "text,label\na,b\n")
	spec := api.JobSpec{ID: "job_01JDTEST000000000000000000", DatasetID: d.ID, Name: "first"}
	first, err := c.SubmitJob(t.Context(), spec)
	if err != nil {
		t.Fatal(err)
	}
	again, err := c.SubmitJob(t.Context(), spec)
	if err != nil || again.CreatedAt != first.CreatedAt {
		t.Errorf("again: %+v, %v", again, err)
	}
	if first.Model != modelName || first.Owner.Name != "user" ||
		len(first.Stages) != len(api.DefaultPipeline().Stages) || first.Stages[0].State != api.StageReady {
		t.Errorf("the job is %+v", first)
	}
	spec.Name = "other"
	var p *api.Problem
	if _, err := c.SubmitJob(t.Context(), spec); !errors.As(err, &p) || p.Status != http.StatusConflict {
		t.Errorf("the same id with another spec: %v", err)
	}
	jobs, err := c.Jobs(t.Context())
	if err != nil || len(jobs) != 1 {
		t.Errorf("%d jobs, %v", len(jobs), err)
	}
	cancelled, err := c.CancelJob(t.Context(), spec.ID, "enough")
	if err != nil || cancelled.State != api.JobCancelled || !strings.Contains(cancelled.Reason, "enough") {
		t.Errorf("cancelled: %+v, %v", cancelled.Job, err)
	}
	resumed, err := c.ResumeJob(t.Context(), spec.ID)
	if err != nil || resumed.State == api.JobCancelled {
		t.Errorf("resumed: %+v, %v", resumed.Job, err)
	}
	if _, err := c.Job(t.Context(), "nothing"); !client.IsNotFound(err) {
		t.Errorf("an unknown job: %v", err)
	}
}

func TestPagesOfJobs(t *testing.T) {
	m := newMesh(t)
	c := m.client(api.RoleUser)
	d := upload(t, c, "t.csv", "text,label\na,b\n")
	var want []string
	for range 7 {
		j, err := c.SubmitJob(t.Context(), api.JobSpec{DatasetID: d.ID})
		if err != nil {
			t.Fatal(err)
		}
		want = append([]string{j.ID}, want...)
	}
	var got []string
	cursor := ""
	for {
		var page struct {
			Items []api.Job `json:"items"`
			Next  string    `json:"next"`
		}
		m.get(t, "/api/v1/jobs?limit=3&cursor="+cursor, &page)
		for _, j := range page.Items {
			got = append(got, j.ID)
		}
		if cursor = page.Next; cursor == "" {
			break
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("pages hold %v, want %v", got, want)
	}
}

// get sends a GET request as admin.
func (m *mesh) get(t testing.TB, path string, out any) *http.Response {
	t.Helper()
	return m.do(t, "GET", path, nil, out)
}

func (m *mesh) do(t testing.TB, method, path string, body []byte, out any) *http.Response {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, m.url+path, bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	token := m.tokens[api.RoleAdmin]
	if rule := m.rest.Rules(); len(rule) > 0 && strings.Contains(path, "/attempts/") && method == "POST" ||
		strings.HasSuffix(path, "/heartbeat") || strings.HasSuffix(path, "/assignments") || method == "PUT" {
		token = m.tokens[api.RoleNode]
	}
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", "application/json")
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if out != nil {
		if err := json.NewDecoder(resp.Body).Decode(out); err != nil {
			t.Fatalf("%s %s: %s: %v", method, path, resp.Status, err)
		}
	}
	return resp
}
