package release

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/tunemesh/tunemesh/test/memnet"
)

func TestADownloadNeverWritesThroughALink(t *testing.T) {
	_, url, key := publish(t, "v1.2.3")
	r, err := Open(t.Context(), url, key)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	save(t, dir, "precious", []byte("precious"))
	for _, name := range []string{archive, "program"} {
		if err := os.Symlink("precious", filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.Fetch(t.Context(), archive, filepath.Join(dir, archive)); err != nil {
		t.Error(err)
	}
	if err := Extract(filepath.Join(dir, archive), filepath.Join(dir, "program")); err != nil {
		t.Error(err)
	}
	if text, err := os.ReadFile(filepath.Join(dir, "precious")); err != nil || string(text) != "precious" {
		t.Errorf("the link's target is now %q, %v", text, err)
	}
}

func TestAServerThatAnswersGarbageOrNothingIsRefused(t *testing.T) {
	dir, _, key := publish(t, "v1.2.3")
	var good string
	for name, c := range map[string]struct {
		answer http.HandlerFunc
		want   string
	}{
		"a login page":        {func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("<html>Log in")) }, "is not a signature"},
		"an endless response": {func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, 2*maxList)) }, "is larger than"},
		"endless redirects":   {func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, r.URL.Path, http.StatusFound) }, "redirects"},
		"silence":             {func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, "has sent nothing for"},
		"silence after a few bytes": {func(w http.ResponseWriter, r *http.Request) {
			_, _ = w.Write([]byte("x"))
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}, "has sent nothing for"},
		"a redirect to the release": {func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, good+r.URL.Path, http.StatusFound)
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				memnet.ReplaceDefaultTransport(t)
				good = memnet.Serve(t, http.FileServer(http.Dir(dir)))
				_, err := Open(t.Context(), memnet.Serve(t, c.answer), key)
				if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
					t.Errorf("%v, want %q", err, c.want)
				}
			})
		})
	}
}
