package rest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/controlplane/rest"
)

// The schema checks a map, in which the last of two equal names wins. The handler gets a struct, which
// also takes other spellings and ignores a null.
func TestAFieldCannotHideFromItsLimits(t *testing.T) {
	m := newMesh(t)
	dataset := m.smallDataset(t)
	for fields, want := range map[string]int{
		`"priority":100`:                       http.StatusCreated,
		`"labels":{"priority":"a"},"name":"b"`: http.StatusCreated,
		`"priority":0,"PRIORITY":1000`:         http.StatusUnprocessableEntity,
		`"priority":1000,"priority":null`:      http.StatusBadRequest,
		`"priority":1000,"\u0070riority":null`: http.StatusBadRequest,
	} {
		body := `{"dataset_id":"` + dataset + `","pipeline":{"stages":[{"name":"a","command":["true"]}]},` + fields + `}`
		if status, text := m.read(t, "POST", "/api/v1/jobs", m.tokens[api.RoleUser], body); status != want {
			t.Errorf("%s: status %d, want %d: %.200s", fields, status, want, text)
		}
	}
}

func (m *mesh) smallDataset(t *testing.T) string {
	t.Helper()
	var d api.Dataset
	_, text := m.read(t, "POST", "/api/v1/datasets?name=small.csv", m.tokens[api.RoleUser], "text,label\nhello,a\n")
	if err := json.Unmarshal([]byte(text), &d); err != nil || d.ID == "" {
		t.Fatalf("%v: %s", err, text)
	}
	return d.ID
}

func TestProgramsOfOneAdminDoNotShareTheirReaders(t *testing.T) {
	reading := make(chan struct{})
	m := newMesh(t, func(c *rest.Config) {
		c.Reader = reader.Unprotected(func(ctx context.Context, r reader.PreviewRequest) (*contract.Preview, error) {
			if r.Samples > 0 { // a file that takes forever
				close(reading)
				<-ctx.Done()
			}
			return &contract.Preview{}, nil
		})
	})
	url := m.url + "/api/v1/datasets/" + m.smallDataset(t) + "/preview"
	program := func() string {
		return m.tokenBy(t, m.tokens[api.RoleAdmin], api.TokenRequest{Role: api.RoleUser}).Token
	}
	greedy, honest := program(), program()
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	preview := func(token, body string) error {
		req, _ := http.NewRequestWithContext(ctx, "POST", url, strings.NewReader(body)) // the URL is valid
		req.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}
		resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
		if err != nil {
			return err
		}
		if resp.Body.Close(); resp.StatusCode != http.StatusOK {
			return fmt.Errorf("status %d", resp.StatusCode)
		}
		return nil
	}
	running.Go(func() { _ = preview(greedy, `{"samples":1}`) })
	select {
	case <-reading:
	case <-ctx.Done():
		t.Fatal("the first preview did not begin")
	}
	if err := preview(honest, `{}`); err != nil {
		t.Errorf("a program waits for the preview of another: %v", err)
	}
}

// manyCurves returns a job with 50 curves, m0 to m49, of 4,000 points each.
func (m *mesh) manyCurves(t *testing.T) string {
	t.Helper()
	a := assigned(t, m, m.client(api.RoleNode))
	// Each point of a curve repeats the step and the epoch, so a few events make a response of 13 MB.
	event := `{"type":"metric","step":1234567890123456789,"epoch":1234567890123456,"fields":{` + several(50, `"m#":1234567890123456`) + `}}`
	body := `{"first_seq":1,"events":[` + several(4000, event) + `]}`
	if status := m.status(t, "POST", fmt.Sprintf("/agent/v1/attempts/%d/events", a.Fence), m.tokens[api.RoleNode], body); status != 200 {
		t.Fatal(status)
	}
	return a.JobID
}

func TestJobsShareThePointsOfAResponse(t *testing.T) {
	m := newMesh(t)
	jobs, dataset := m.manyCurves(t), m.smallDataset(t)
	for range 9 {
		var job api.Job
		m.must(t, "POST", "/api/v1/jobs", m.tokens[api.RoleUser], map[string]string{"dataset_id": dataset}, &job)
		jobs += "," + job.ID
	}
	var curves struct{ Items []api.Curve }
	m.must(t, "GET", "/api/v1/metrics?points=10000&job="+jobs+"&name="+several(50, "m#"), m.tokens[api.RoleViewer], nil, &curves)
	points := 0
	for _, c := range curves.Items {
		points += len(c.Values)
	}
	if len(curves.Items) != 50 || points > 100_000 {
		t.Errorf("one of ten jobs has %d points in %d curves, want a tenth of a million in 50", points, len(curves.Items))
	}
}

func TestUnreadResponsesDoNotPileUp(t *testing.T) {
	m := newMesh(t)
	job := m.manyCurves(t)
	ask := func(role api.Role) *http.Response {
		resp := m.send(t, "GET", "/api/v1/metrics?points=4000&job="+job+"&name="+several(50, "m#"), m.tokens[role], "")
		t.Cleanup(func() { resp.Body.Close() })
		return resp
	}
	other, first, last := ask(api.RoleUser), ask(api.RoleViewer), (*http.Response)(nil)
	for range 6 {
		last = ask(api.RoleViewer)
	}
	if n, err := io.Copy(io.Discard, first.Body); err == nil {
		t.Errorf("the server has kept seven responses of %d MB for one caller", n>>20)
	}
	for name, resp := range map[string]*http.Response{"the newest response": last, "the response of another caller": other} {
		if _, err := io.Copy(io.Discard, resp.Body); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
