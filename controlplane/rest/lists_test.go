package rest_test

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"testing"

	"github.com/tunemesh/tunemesh/api"
)

// pages reads a list of jobs page by page and returns their names. between runs after each page.
func (m *mesh) pages(t *testing.T, query string, between func()) []string {
	t.Helper()
	var names []string
	next := ""
	for range 20 {
		var page struct {
			Items []api.Job
			Next  string
		}
		m.get(t, "/api/v1/jobs?limit=2&"+query+"&cursor="+url.QueryEscape(next), &page)
		for _, j := range page.Items {
			names = append(names, j.Name)
		}
		if next = page.Next; next == "" {
			return names
		}
		if between != nil {
			between()
		}
	}
	t.Fatal("the list does not end")
	return nil
}

func TestListsHavePagesOrdersAndFilters(t *testing.T) {
	m := newMesh(t)
	user := m.client(api.RoleUser)
	d := upload(t, user, "t.csv", "text,label\na,b\n")
	submit := func(name, team string) api.JobDetail {
		t.Helper()
		job, err := user.SubmitJob(t.Context(),
			api.JobSpec{Name: name, DatasetID: d.ID, Pipeline: twoStages(), Labels: map[string]string{"team": team}})
		if err != nil {
			t.Fatal(err)
		}
		return job
	}
	for i, name := range []string{"delta", "alpha", "echo", "bravo", "charlie"} {
		submit(name, fmt.Sprint(i%2))
	}
	for query, want := range map[string][]string{
		"":                       {"charlie", "bravo", "echo", "alpha", "delta"},
		"sort=name":              {"alpha", "bravo", "charlie", "delta", "echo"},
		"sort=-name":             {"echo", "delta", "charlie", "bravo", "alpha"},
		"sort=created_at":        {"delta", "alpha", "echo", "bravo", "charlie"},
		"label=team%3D1":         {"bravo", "alpha"},
		"name=AL":                {"alpha"},
		"state=failed,cancelled": nil,
		"owner=user&label=team":  {"charlie", "bravo", "echo", "alpha", "delta"},
		"owner=nobody":           nil,
	} {
		if got := m.pages(t, query, nil); !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", query, got, want)
		}
	}
	// New jobs between two pages shift nothing.
	for _, query := range []string{"", "sort=-created_at&owner=user"} {
		want := m.pages(t, query, nil)
		n := 0
		if got := m.pages(t, query, func() { n++; submit(fmt.Sprint("new ", n), "x") }); !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", query, got, want)
		}
	}
	var page struct{ Next string }
	m.get(t, "/api/v1/jobs?limit=1&sort=name", &page)
	for _, query := range []string{"cursor=nonsense", "sort=state&cursor=" + page.Next, "cursor=" + page.Next} {
		if status := m.status(t, "GET", "/api/v1/jobs?"+query, m.tokens[api.RoleViewer], ""); status != http.StatusUnprocessableEntity {
			t.Errorf("%s: status %d", query, status)
		}
	}
}
