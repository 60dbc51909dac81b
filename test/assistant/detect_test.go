package assistant

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/internal/assistant"
)

// dataSample is a section of data.txt.
type dataSample struct {
	task, input, target, language, file string
	data                                string
}

func readSamples(t testing.TB, file string) []dataSample {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var out []dataSample
	for _, section := range strings.Split(string(text), "\n=== ")[1:] {
		head, data, _ := strings.Cut(section, "\n")
		f := strings.Fields(head) // task input -> target language file
		if len(f) != 6 {
			t.Fatalf("bad heading %q", head)
		}
		for i, word := range f {
			if word == "-" {
				f[i] = ""
			}
		}
		out = append(out, dataSample{f[0], f[1], f[3], f[4], f[5], data + "\n"})
	}
	return out
}

func TestDetectFindsTheTask(t *testing.T) {
	samples := readSamples(t, "data.txt")
	exam := len(samples)
	samples = append(samples, readSamples(t, "exam/data.txt")...)
	if len(samples) < 130 {
		t.Fatalf("only %d samples", len(samples))
	}
	var tasks, columns, languages scores
	for i, s := range samples {
		a, err := assistant.Detect(context.Background(), s.file, []byte(s.data))
		if err != nil {
			t.Fatal(err)
		}
		if i >= exam {
			i = seen
		}
		why := fmt.Sprintf("%s (%.2f)", a.Text, a.Confidence)
		tasks.add(t, i, s.file, s.task, a.TaskType, why)
		languages.add(t, i, s.file, s.language, a.Language, "language")
		if s.target != "" && a.TaskType == s.task {
			columns.add(t, i, s.file, "right", map[bool]string{true: "right", false: "wrong"}[a.TargetColumn == s.target &&
				(s.input == "" || a.InputColumn == s.input)], a.InputColumn+" -> "+a.TargetColumn)
		}
	}
	tasks.check(t, "task", 0.9, 0.9)
	columns.check(t, "columns", 0.9, 0.9)
	languages.check(t, "language", 0.9, 0.9)
}
