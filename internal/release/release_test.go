package release

import (
	"archive/tar"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"aead.dev/minisign"
)

const archive = "tunemesh_linux_amd64.tar.gz"

// publish writes a small signed release into a folder, serves it, and returns its address and key.
func publish(t *testing.T, version string) (dir, url, key string) {
	t.Helper()
	dir = t.TempDir()
	f, err := os.Create(filepath.Join(dir, archive))
	if err != nil {
		t.Fatal(err)
	}
	zipped := gzip.NewWriter(f)
	files := tar.NewWriter(zipped)
	for name, text := range map[string]string{"LICENSE": "free", "tunemesh": "program"} {
		if err := files.WriteHeader(&tar.Header{Name: name, Size: int64(len(text)), Mode: 0o600}); err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(files, text)
	}
	files.Close()
	zipped.Close()
	f.Close()
	data, err := os.ReadFile(f.Name())
	if err != nil {
		t.Fatal(err)
	}
	public, secret, err := minisign.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	list := fmt.Appendf(nil, "%x  %s\n", sha256.Sum256(data), archive)
	save(t, dir, Sums, list)
	save(t, dir, Signature, minisign.SignWithComments(secret, list, Comment(version), ""))
	server := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(server.Close)
	return dir, server.URL, public.String()
}

func save(t *testing.T, dir, name string, data []byte) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestAReleaseIsReadAndExtracted(t *testing.T) {
	dir, url, key := publish(t, "v1.2.3")
	for _, from := range []string{url + "/", "file://" + dir} {
		t.Run(strings.SplitN(from, ":", 2)[0], func(t *testing.T) { readAndExtract(t, from, key) })
	}
}

func readAndExtract(t *testing.T, from, key string) {
	r, err := Open(t.Context(), from, key)
	if err != nil {
		t.Fatal(err)
	}
	if r.Version != "v1.2.3" {
		t.Errorf("the version is %q", r.Version)
	}
	to := t.TempDir()
	if err := r.Fetch(t.Context(), archive, filepath.Join(to, archive)); err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(to, "tunemesh")
	if err := Extract(filepath.Join(to, archive), program); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(program)
	if err != nil || info.Mode().Perm()&0o100 == 0 {
		t.Errorf("the program cannot be run: %v, %v", info, err)
	}
	if text, _ := os.ReadFile(program); string(text) != "program" {
		t.Errorf("the program is %q", text)
	}
}

func TestAChangedFileIsRefused(t *testing.T) {
	dir, url, key := publish(t, "v1.2.3")
	_, _, other := publish(t, "v1.2.3")
	if _, err := Open(t.Context(), url, other); err == nil || !strings.Contains(err.Error(), "not signed with the key "+other) {
		t.Errorf("with another key: %v", err)
	}
	for _, name := range []string{Sums, Signature, archive} {
		good, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		for at := 0; at < len(good); at += 1 + len(good)/40 {
			bad := append([]byte{}, good...)
			bad[at] ^= 1
			save(t, dir, name, bad)
			r, err := Open(t.Context(), url, key)
			if err == nil {
				path := filepath.Join(t.TempDir(), "file")
				err = r.Fetch(t.Context(), archive, path)
				if _, left := os.Stat(path); left == nil && err != nil {
					t.Error("the refused file was kept")
				}
			}
			if first, _, _ := strings.Cut(string(good), "\n"); name == Signature && at < len(first) {
				continue // a comment that nobody vouches for
			}
			if err == nil {
				t.Errorf("%s with a wrong byte %d was accepted", name, at)
			}
		}
		save(t, dir, name, good)
	}
}
