// Command dashboards writes the Grafana dashboards in deploy/grafana/dashboards: `make dashboards`.
// It is a module of its own, so that building and testing Tunemesh does not compile the Grafana SDK.
package main

import (
	"fmt"
	"os"
	"path/filepath"
)

const folder = "../../deploy/grafana/dashboards"

func main() {
	if err := write(folder); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func write(dir string) error {
	files, err := dashboards()
	if err != nil {
		return err
	}
	for name, data := range files {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o644); err != nil {
			return err
		}
	}
	return nil
}
