package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

const cyclonedx = "github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.9.0"

// unrecognized lists the licenses of modules whose text the tool does not recognize.
var unrecognized = map[string]string{"github.com/hashicorp/go-metrics": "MIT"}

// inventories writes which modules a program contains, with their versions and licenses (an SBOM in the
// format CycloneDX).
func (m *maker) inventories() error {
	program, err := m.tool("cyclonedx-gomod", cyclonedx)
	if err != nil {
		return err
	}
	for _, t := range m.targets {
		file := filepath.Join(m.out, "tunemesh_"+t.os+"_"+t.arch+".cdx.json")
		err := call([]string{"CGO_ENABLED=0", "GOFLAGS=", "GOOS=" + t.os, "GOARCH=" + t.arch},
			program, "app", "-json", "-licenses", "-noserial", "-main", "cmd/tunemesh", "-output", file, ".")
		if err != nil {
			return err
		}
		if err := m.amend(file); err != nil {
			return err
		}
	}
	return nil
}

// amend replaces the time of an inventory by that of the commit, and checks that every module has a
// license.
func (m *maker) amend(file string) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var all map[string]any
	if err := json.Unmarshal(data, &all); err != nil {
		return err
	}
	all["metadata"].(map[string]any)["timestamp"] = m.time.Format(time.RFC3339)
	for _, c := range all["components"].([]any) {
		module := c.(map[string]any)
		if module["evidence"] != nil {
			continue
		}
		name := module["name"].(string)
		license := unrecognized[name]
		if license == "" {
			return fmt.Errorf("the license of %s is not recognized: read it, and add it to the list in tools/dist/inventory.go", name)
		}
		module["licenses"] = []any{map[string]any{"license": map[string]any{"id": license}}}
	}
	if data, err = json.MarshalIndent(all, "", "  "); err != nil {
		return err
	}
	return os.WriteFile(file, append(data, '\n'), 0o644)
}
