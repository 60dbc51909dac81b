package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"text/template"

	"github.com/tunemesh/tunemesh/internal/release"
)

// installers writes install.sh with the public key inside, and the formula for Homebrew.
func (m *maker) installers() error {
	script, err := os.ReadFile("deploy/package/install.sh")
	if err != nil {
		return err
	}
	text := strings.NewReplacer("@URL@", release.URL, "@KEY@", m.key.public).Replace(string(script))
	if err := write(filepath.Join(m.out, "install.sh"), []byte(text)); err != nil {
		return err
	}
	mac := release.Archive("darwin", "arm64")
	sum, err := checksum(filepath.Join(m.out, mac))
	if os.IsNotExist(err) {
		return nil // a release without Macs
	}
	if err != nil {
		return err
	}
	return fill("deploy/package/tunemesh.rb.tmpl", filepath.Join(m.out, "tunemesh.rb"), map[string]string{
		"URL": release.URLOf(m.version), "Archive": mac, "Version": strings.TrimPrefix(m.version, "v"), "Sum": sum,
	})
}

func fill(from, to string, values map[string]string) error {
	t, err := template.New(filepath.Base(from)).Option("missingkey=error").ParseFiles(from)
	if err != nil {
		return err
	}
	var out bytes.Buffer
	if err := t.Execute(&out, values); err != nil {
		return err
	}
	return write(to, out.Bytes())
}

func checksum(path string) (string, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:]), nil
}
