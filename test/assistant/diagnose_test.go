package assistant

import (
	"os"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/internal/assistant"
)

// failedLog is a section of one of the files with logs.
type failedLog struct{ cause, source, text string }

func readLogs(t testing.TB, files ...string) []failedLog {
	t.Helper()
	var out []failedLog
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, section := range strings.Split(string(text), "\n=== ")[1:] {
			head, body, _ := strings.Cut(section, "\n")
			cause, source, _ := strings.Cut(head, " ")
			out = append(out, failedLog{cause, source, body})
		}
	}
	return out
}

func TestDiagnoseFindsTheCause(t *testing.T) {
	logs := readLogs(t, "logs.txt", "logs-recorded.txt", "logs-own.txt")
	exam := len(logs)
	logs = append(logs, readLogs(t, "exam/logs.txt")...)
	if len(logs) < 200 {
		t.Errorf("only %d logs", len(logs))
	}
	var causes scores
	for i, l := range logs {
		got, why := "", "nothing found"
		if list := assistant.Diagnose(assistant.Lines(l.text), nil, assistant.Settings{BatchSize: 8}); len(list) > 0 {
			got, why = list[0].Rule, list[0].Message
			if e := list[0].Evidence; len(e.Lines) == 0 {
				t.Errorf("%s %s: the finding cites no line", l.cause, l.source)
			}
		}
		if i >= exam {
			i = seen
		}
		causes.add(t, i, l.source, l.cause, got, why)
	}
	causes.check(t, "cause", 0.9, 0.9)
}
