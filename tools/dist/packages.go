package main

import (
	"path/filepath"
	"strings"
	"time"
)

const nfpm = "github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0"

// packages writes a deb, an rpm and an apk for each architecture of Linux.
func (m *maker) packages() error {
	program, err := m.tool("nfpm", nfpm)
	if err != nil {
		return err
	}
	for _, t := range m.targets {
		if t.os != "linux" {
			continue
		}
		for _, format := range []string{"deb", "rpm", "apk"} {
			config := filepath.Join(m.work, format+"-"+t.arch+".yaml")
			err := fill("deploy/package/nfpm.yaml.tmpl", config, map[string]string{
				"Format": format, "Arch": t.arch, "Build": m.folder(t), "Time": m.time.Format(time.RFC3339),
				"Version": strings.TrimPrefix(m.version, "v"),
			})
			if err != nil {
				return err
			}
			file := filepath.Join(m.out, "tunemesh_"+t.arch+"."+format)
			if err := call(nil, program, "package", "--config", config, "--packager", format, "--target", file); err != nil {
				return err
			}
		}
	}
	return nil
}
