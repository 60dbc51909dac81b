package rest_test

import (
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
)

// page requests a path as a browser does when it opens a page.
func (m *mesh) page(t *testing.T, path string) (*http.Response, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), "GET", m.url+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Accept", "text/html,application/xhtml+xml,*/*;q=0.8")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp, string(body)
}

func TestTheWebUIIsServedWithEveryFileThatItLoads(t *testing.T) {
	m := newMesh(t)
	resp, index := m.page(t, "/runs/some-run")
	if resp.StatusCode != http.StatusOK ||
		!strings.Contains(resp.Header.Get("Content-Security-Policy"), "default-src 'none'; script-src 'self'") {
		t.Fatalf("the page: %s with the policy %q", resp.Status, resp.Header.Get("Content-Security-Policy"))
	}
	files := regexp.MustCompile(`(?:src|href)="([^"]+)"`).FindAllStringSubmatch(index, -1)
	if len(files) < 3 {
		t.Errorf("the page loads only %d files", len(files))
	}
	for _, f := range files {
		resp, _ := m.page(t, f[1])
		if resp.StatusCode != http.StatusOK || !strings.Contains(resp.Header.Get("Cache-Control"), "immutable") ||
			strings.Contains(resp.Header.Get("Content-Type"), "html") {
			t.Errorf("%s: %s, %v", f[1], resp.Status, resp.Header)
		}
	}
	if resp, _ := m.page(t, "/ui/000000000000/app.js"); resp.StatusCode != http.StatusNotFound {
		t.Errorf("a file of another release: %s", resp.Status)
	}
	if resp, _ := m.page(t, "/api/v1/nothing"); resp.StatusCode != http.StatusNotFound {
		t.Errorf("an unknown route of the API: %s", resp.Status)
	}
}

// Monitors and link previews request the address of the server without asking for HTML.
func TestTheFrontPageExistsForEveryClient(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	for _, method := range []string{"GET", "HEAD"} {
		for path, want := range map[string]int{"/": http.StatusOK, "/jobs.json": http.StatusNotFound} {
			if status := m.status(t, method, path, "", ""); status != want {
				t.Errorf("%s %s: %d, want %d", method, path, status, want)
			}
		}
	}
}
