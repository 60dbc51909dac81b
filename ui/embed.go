// Package ui serves the web UI. The sources are TypeScript; `make ui` builds them into dist, which
// is committed, so that `go build` alone gives a binary with its UI.
package ui

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"fmt"
	"io/fs"
	"mime"
	"net/http"
	"path"
	"strings"
	"sync"
)

//go:embed dist
var dist embed.FS

// policy lets the page load only its own files, and no other page show it in a frame.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; font-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// folder is the path of the files that index.html loads. Below it comes a digest of all files, so
// that browsers can keep them forever.
const folder = "/ui/"

// UI serves the page and its files.
type UI struct {
	index file
	files map[string]file // by path
}

type file struct {
	kind        string
	data, small []byte // small is compressed; nil if that does not help
}

// New returns the embedded files. It compresses them once.
func New() (*UI, error) { return embedded() }

var embedded = sync.OnceValues(func() (*UI, error) {
	all := map[string][]byte{}
	digest := sha256.New()
	err := fs.WalkDir(dist, "dist", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := dist.ReadFile(name)
		name = strings.TrimPrefix(name, "dist/")
		all[name] = data
		fmt.Fprintf(digest, "%s %d\n%s", name, len(data), data)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("ui: %w", err)
	}
	home := folder + hex.EncodeToString(digest.Sum(nil)[:6]) + "/"
	index := bytes.ReplaceAll(all["index.html"], []byte(`="./`), []byte(`="`+home))
	u := &UI{index: newFile("index.html", index), files: map[string]file{}}
	for name, data := range all {
		u.files[home+name] = newFile(name, data)
	}
	return u, nil
})

func newFile(name string, data []byte) file {
	f := file{kind: mime.TypeByExtension(path.Ext(name)), data: data}
	switch path.Ext(name) {
	case ".html", ".js", ".css", ".svg", ".md":
		var b bytes.Buffer
		z, _ := gzip.NewWriterLevel(&b, gzip.BestCompression)
		_, _ = z.Write(data)
		_ = z.Close()
		if b.Len() < len(data) {
			f.small = b.Bytes()
		}
	case ".woff2":
		f.kind = "font/woff2" // not every system knows it
	}
	return f
}

// Serve responds if the request is for the page or one of its files. The page itself decides what
// a path such as /runs/ID shows, so every path for which a browser wants a page gets it. So does every client
// that requests /, such as a monitor.
func (u *UI) Serve(w http.ResponseWriter, r *http.Request) bool {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false
	}
	h := w.Header()
	f, ok := u.files[r.URL.Path]
	switch {
	case ok:
		h.Set("Cache-Control", "public, max-age=31536000, immutable")
	case r.URL.Path == "/", !strings.HasPrefix(r.URL.Path, folder) && strings.Contains(r.Header.Get("Accept"), "text/html"):
		f = u.index
		h.Set("Cache-Control", "no-cache")
		h.Set("Content-Security-Policy", policy)
		h.Set("Referrer-Policy", "same-origin")
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
	default:
		return false
	}
	h.Set("Content-Type", f.kind)
	h.Add("Vary", "Accept-Encoding")
	data := f.data
	if f.small != nil && strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		h.Set("Content-Encoding", "gzip")
		data = f.small
	}
	h.Set("Content-Length", fmt.Sprint(len(data)))
	if r.Method == http.MethodGet {
		_, _ = w.Write(data)
	}
	return true
}
