package install

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

const releases = "releases"

// published is a release for this platform, and the key that it is signed with.
type published struct {
	dir, secret, key string
	url              string
	damage           atomic.Pointer[string] // name of a file that is served with a wrong byte
}

// publish makes a release with `make dist` and serves it on the loopback interface.
func publish(t *testing.T) *published {
	t.Helper()
	need(t, "minisign", "minisign")
	p := &published{dir: t.TempDir(), secret: filepath.Join(t.TempDir(), "secret")}
	command(t, "", "minisign", "-G", "-W", "-p", p.secret+".pub", "-s", p.secret)
	text, err := os.ReadFile(p.secret + ".pub")
	if err != nil {
		t.Fatal(err)
	}
	_, p.key, _ = strings.Cut(strings.TrimSpace(string(text)), "\n")
	p.build(t, "../..", p.dir)
	server := httptest.NewServer(http.HandlerFunc(p.serve))
	t.Cleanup(server.Close)
	p.url = server.URL
	return p
}

func (p *published) build(t *testing.T, source, out string) {
	t.Helper()
	command(t, source, "go", "run", "./tools/dist", "-key", p.secret, "-targets", "linux/amd64", "-out", out)
}

func (p *published) serve(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimPrefix(r.URL.Path, "/")
	data, err := os.ReadFile(filepath.Join(p.dir, name))
	if err != nil {
		http.NotFound(w, r)
		return
	}
	if bad := p.damage.Load(); bad != nil && *bad == name {
		data[len(data)/2] ^= 1
	}
	_, _ = w.Write(data)
}

// command runs a program in a folder and returns what it prints.
func command(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

func TestReleases(t *testing.T) {
	binary(t)
	p := publish(t)
	t.Run("reproducible", func(t *testing.T) { sameBytes(t, p) })
	t.Run("install.sh", func(t *testing.T) { installScript(t, p) })
	t.Run("tampered", func(t *testing.T) { refusesTampered(t, p) })
	t.Run("deb", func(t *testing.T) { debianPackage(t, p) })
	t.Run("rpm", func(t *testing.T) { rpmPackage(t, p) })
	t.Run("apk", func(t *testing.T) { apkPackage(t, p) })
	t.Run("upgrade", func(t *testing.T) { upgradesANode(t, p) })
	t.Run("systemd", func(t *testing.T) { upgradesWithSystemd(t, p) })
	t.Run("macs", filesForMacs)
}

func sameBytes(t *testing.T, p *published) {
	report(t, releases, "the same bytes from a clone in another folder", ran, "go run ./tools/dist, linux/amd64")
	clone, again := filepath.Join(t.TempDir(), "a", "clone"), t.TempDir()
	command(t, "", "git", "clone", "-q", "../..", clone)
	p.build(t, clone, again)
	files, err := os.ReadDir(p.dir)
	if err != nil || len(files) < 8 {
		t.Fatalf("the release has %d files, %v", len(files), err)
	}
	for _, f := range files {
		one, err := os.ReadFile(filepath.Join(p.dir, f.Name()))
		if err != nil {
			t.Fatal(err)
		}
		if other, err := os.ReadFile(filepath.Join(again, f.Name())); err != nil || !bytes.Equal(one, other) {
			t.Errorf("%s differs (%v)", f.Name(), err)
		}
	}
}

// pipe returns the line that users paste, with this release.
func (p *published) pipe(options string) string {
	return fmt.Sprintf("export TUNEMESH_RELEASES=%s; curl -fsSL %[1]s/install.sh | sh -s -- %s", p.url, options)
}

func installScript(t *testing.T, p *published) {
	report(t, releases, "install.sh, as root and as a user, and --uninstall", ran, "from loopback, into a copy of this machine")
	need(t, "curl", "curl ca-certificates")
	h := newHost(t)
	t.Log(h.must(t, p.pipe("")))
	h.must(t, "tunemesh version --client && test -x /usr/local/bin/tunemesh && test -s /etc/tunemesh/nodeagent.env && id tunemesh-agent")
	h.must(t, p.pipe("")) // again, as an upgrade
	if out := h.must(t, p.pipe("--uninstall")); !strings.Contains(out, "Kept /etc/tunemesh") {
		t.Errorf("uninstalling does not say what stays: %s", out)
	}
	h.must(t, p.pipe("--purge"))
	if left := h.left(t); len(left) > 0 {
		t.Errorf("left after --purge: %v", left)
	}
	const asUser = "mkdir -p /tmp/home && chown nobody /tmp/home && setpriv --reuid nobody --clear-groups env HOME=/tmp/home sh -c '%s'"
	out := h.must(t, fmt.Sprintf(asUser, p.pipe("")))
	if !strings.Contains(out, "Add /tmp/home/.local/bin to your PATH") {
		t.Errorf("a user does not hear about the PATH: %s", out)
	}
	h.must(t, fmt.Sprintf(asUser, "$HOME/.local/bin/tunemesh version --client"))
	h.must(t, fmt.Sprintf(asUser, p.pipe("--purge")))
	if left := h.left(t); len(left) > 0 {
		t.Errorf("left after --purge by a user: %v", left)
	}
}

func refusesTampered(t *testing.T, p *published) {
	report(t, releases, "install.sh refuses each changed file", ran, "signatures checked by minisign and by OpenSSL")
	need(t, "curl", "curl ca-certificates")
	need(t, "openssl", "openssl")
	defer p.damage.Store(nil)
	for tool, prepare := range map[string]string{"minisign": "", "openssl": "rm $(command -v minisign); "} {
		h := newHost(t)
		for _, name := range []string{"SHA256SUMS", "SHA256SUMS.minisig", "tunemesh_linux_amd64.tar.gz"} {
			p.damage.Store(&name)
			out, err := h.run(prepare + p.pipe(""))
			if err == nil || !strings.Contains(out, "Nothing was installed") {
				t.Errorf("with %s, a changed %s is accepted: %v, %s", tool, name, err, out)
			}
			prepare = ""
		}
		if left := h.left(t); len(left) > 0 {
			t.Errorf("left after refused installations: %v", left)
		}
		p.damage.Store(nil)
		h.must(t, p.pipe("")) // what was refused is only refused because it was changed
		if out, err := h.run("export TUNEMESH_KEY=RWQf6LRCGA9i53mlYecO4IzT51TGPpvWucNSCh1CBM0QTaLn73Y7GFO3; " + p.pipe("")); err == nil {
			t.Errorf("with %s, a release with somebody else's key is accepted: %s", tool, out)
		}
	}
	h := newHost(t)
	bare := "rm $(command -v minisign) $(command -v openssl); "
	if out, err := h.run(bare + p.pipe("")); err == nil || !strings.Contains(out, "cannot check the signature") {
		t.Errorf("without minisign and openssl: %v, %s", err, out)
	}
	h.must(t, p.pipe("--no-signature"))
}
