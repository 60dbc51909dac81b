package install

import (
	"encoding/xml"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"text/template"
)

// works checks what every package installs.
const works = `set -e
tunemesh version --client
test -s /usr/share/doc/tunemesh/LICENSES.txt
test -s /usr/share/bash-completion/completions/tunemesh
`

const hasServices = `test "$(stat -c %a /etc/tunemesh/nodeagent.env)" = 600
id tunemesh
id tunemesh-agent
systemd-analyze verify /usr/lib/systemd/system/tunemesh-*.service
`

func debianPackage(t *testing.T, p *published) {
	report(t, releases, "deb: install, again, remove, purge", ran, "dpkg, in a copy of this machine without systemd running")
	h := newHost(t)
	h.must(t, "dpkg -i "+filepath.Join(p.dir, "tunemesh_amd64.deb"))
	h.must(t, works+hasServices)
	h.must(t, "echo '# mine' >> /etc/tunemesh/nodeagent.env; dpkg -i "+filepath.Join(p.dir, "tunemesh_amd64.deb"))
	h.must(t, "dpkg -r tunemesh; grep mine /etc/tunemesh/nodeagent.env")
	h.must(t, "dpkg -P tunemesh")
	if left := h.left(t); len(left) > 0 {
		t.Errorf("left after dpkg -P: %v", left)
	}
}

func rpmPackage(t *testing.T, p *published) {
	report(t, releases, "rpm: install, remove", ran, "rpm on Debian, without the dependencies of a distribution")
	need(t, "rpm", "rpm")
	h := newHost(t)
	h.must(t, "rpm -i --nodeps "+filepath.Join(p.dir, "tunemesh_amd64.rpm"))
	h.must(t, works+hasServices)
	h.must(t, "rpm -e tunemesh")
	h.must(t, "! command -v tunemesh")
}

func apkPackage(t *testing.T, p *published) {
	report(t, releases, "apk: unpack", checked, "tar; there is no Alpine here")
	files := command(t, "", "tar", "-tzf", filepath.Join(p.dir, "tunemesh_amd64.apk"))
	if !strings.Contains(files, "usr/bin/tunemesh\n") || strings.Contains(files, "systemd") {
		t.Errorf("the package contains:\n%s", files)
	}
}

func filesForMacs(t *testing.T) {
	report(t, releases, "formula for Homebrew, launchd plist", checked, "ruby -c, an XML parser; there is no Mac here")
	need(t, "ruby", "ruby")
	formula, err := template.ParseFiles("../../deploy/package/tunemesh.rb.tmpl")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "tunemesh.rb")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := formula.Execute(f,
		map[string]string{"URL": "https://example.org", "Archive": "a.tar.gz", "Version": "1.2.3", "Sum": strings.Repeat("0", 64)}); err != nil {
		t.Fatal(err)
	}
	command(t, "", "ruby", "-c", path)
	plist, err := os.Open("../../deploy/package/org.tunemesh.nodeagent.plist")
	if err != nil {
		t.Fatal(err)
	}
	defer plist.Close()
	for d := xml.NewDecoder(plist); ; {
		if _, err := d.Token(); err == io.EOF {
			break
		} else if err != nil {
			t.Fatal(err)
		}
	}
}
