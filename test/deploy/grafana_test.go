package deploy

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// expressions returns the queries of a dashboard with the variables filled in.
func expressions(t *testing.T, data []byte) []string {
	t.Helper()
	var d struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal(data, &d); err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, p := range d.Panels {
		if len(p.Targets) == 0 {
			t.Errorf("panel %q has no query", p.Title)
		}
		for _, q := range p.Targets {
			all = append(all, strings.NewReplacer("$job", "j1", "$node", "n1").Replace(q.Expr))
		}
	}
	return all
}

func TestDashboardsUseExistingMetrics(t *testing.T) {
	names := exported(t)
	var rules strings.Builder
	rules.WriteString("groups:\n- name: panels\n  rules:\n")
	n := 0
	files, err := filepath.Glob("../../deploy/grafana/dashboards/*.json")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, expr := range expressions(t, data) {
			for _, name := range metricsIn(expr) {
				if !known(name, names) {
					t.Errorf("%s: unknown metric %s in %s", file, name, expr)
				}
			}
			fmt.Fprintf(&rules, "  - record: panel:%d\n    expr: %q\n", n, expr)
			n++
		}
	}
	if n < 40 {
		t.Fatalf("found only %d queries", n)
	}
	// Prometheus' own parser checks each query.
	path := filepath.Join(t.TempDir(), "panels.yml")
	if err := os.WriteFile(path, []byte(rules.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	promtool(t, ".", "check", "rules", path)
}
