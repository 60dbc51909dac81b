package models_test

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// labeled returns up to each rows of every wanted label of a file in Orange's format, which begins with
// three rows about its columns. Without labels, it takes all.
func labeled(t *testing.T, data []byte, text, label, each int, labels ...string) []byte {
	t.Helper()
	r := csv.NewReader(bytes.NewReader(data))
	r.Comma, r.LazyQuotes, r.FieldsPerRecord = '\t', true, -1
	rows, err := r.ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	out, seen := [][]string{{"text", "label"}}, map[string]int{}
	for _, row := range rows[3:] {
		if len(row) <= max(text, label) || len(row[text]) < 20 || len(row[text]) > 400 ||
			len(labels) > 0 && !strings.Contains(strings.Join(labels, " "), row[label]) || seen[row[label]] == each {
			continue
		}
		seen[row[label]]++
		out = append(out, []string{row[text], row[label]})
	}
	var b bytes.Buffer
	if err := csv.NewWriter(&b).WriteAll(out); err != nil || len(out) < 300 {
		t.Fatalf("%d rows: %v", len(out), err)
	}
	return b.Bytes()
}

// A user who accepts the suggested settings gets a model that is at least as good as with the defaults,
// in about the same time. Single data sets may differ by chance, so the mean decides.
func TestSuggestedSettingsAreAsGoodAsTheDefaults(t *testing.T) {
	if os.Getenv("TUNEMESH_MODELS") != "1" {
		t.Skip("make suite NAME=models runs this")
	}
	news := published{reuters.pkg, "20newsgroups-train.tab"}
	tweets := published{reuters.pkg, "election-tweets-2016.tab"}
	m := startMesh(t)
	var score, seconds [2]float64
	for _, c := range []struct {
		name string
		data []byte
	}{
		{"reuters", labeled(t, reuters.read(t), 1, 0, 150)},
		{"tweets", labeled(t, tweets.read(t), 9, 7, 600)},
		{"newsgroups", labeled(t, news.read(t), 1, 0, 250, "sci.space", "rec.autos", "talk.politics.guns", "comp.graphics")},
	} {
		path := filepath.Join(t.TempDir(), c.name+".csv")
		if err := os.WriteFile(path, c.data, 0o600); err != nil {
			t.Fatal(err)
		}
		for i, settings := range [][]string{nil, {"--suggested"}} {
			name := c.name + []string{" with the defaults", " as suggested"}[i]
			_, said := m.run(t,
				append([]string{"job", "submit", "--dataset", path, "--watch", "--name", name, "--set", "export.gguf=q8_0"}, settings...)...)
			shown, _ := m.run(t, "job", "show", "--json", name)
			written, _ := m.run(t, "artifact", "get", name, "metrics.json", "-o", "-")
			var job api.JobDetail
			var r metrics
			if err := json.Unmarshal([]byte(shown), &job); err != nil {
				t.Fatal(err)
			}
			if err := json.Unmarshal([]byte(written), &r); err != nil {
				t.Fatal(err)
			}
			var took time.Duration
			for _, s := range job.Stages {
				if s.Kind == api.KindTraining {
					took = s.FinishedAt.Sub(*s.StartedAt)
				}
			}
			score[i], seconds[i] = score[i]+r.Comparisons[0].Tuned/3, seconds[i]+took.Seconds()
			t.Logf("%-30s %s %.3f, trained for %.0f s\n%s", name, r.Comparisons[0].Metric, r.Comparisons[0].Tuned, took.Seconds(), said)
		}
	}
	t.Logf("mean: %.3f and %.0f s with the defaults, %.3f and %.0f s as suggested", score[0], seconds[0]/3, score[1], seconds[1]/3)
	if score[1] < score[0]-0.01 {
		t.Errorf("the suggested settings are worse: %.3f, with the defaults %.3f", score[1], score[0])
	}
}
