//lint:file-ignore SA1019 Grafana 10 and 11 read only this schema; its successor needs Grafana 12

package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
)

func boards(t *testing.T) map[string][]byte {
	t.Helper()
	files, err := dashboards()
	if err != nil {
		t.Fatal(err)
	}
	if len(files) != 5 {
		t.Fatalf("%d dashboards", len(files))
	}
	return files
}

func TestDashboardFilesAreThoseThatTheCodeBuilds(t *testing.T) {
	for name, want := range boards(t) {
		got, err := os.ReadFile(filepath.Join(folder, name))
		if err != nil || string(got) != string(want) {
			t.Errorf("%s is out of date (%v): run make dashboards", name, err)
		}
	}
}

// Grafana's own schema must accept every dashboard and know every field in it.
func TestGrafanaAcceptsTheDashboards(t *testing.T) {
	for name := range boards(t) {
		data, err := os.ReadFile(filepath.Join(folder, name))
		if err != nil {
			t.Fatal(err)
		}
		var d dashboard.Dashboard
		if err := d.UnmarshalJSONStrict(data); isFault(err) {
			t.Errorf("%s: %v", name, err)
		}
		if err := d.Validate(); isFault(err) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// isFault ignores the SDK's empty list of errors, which is not nil.
func isFault(err error) bool { return err != nil && err.Error() != "" }

func TestTheStrictReaderRefusesAnUnknownField(t *testing.T) {
	var d dashboard.Dashboard
	if err := d.UnmarshalJSONStrict([]byte(`{"title":"x","no_such_field":1}`)); !isFault(err) {
		t.Error("an unknown field was accepted")
	}
}
