//go:build linux

package operate

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// commands returns the commands in the code blocks below a heading of a document, up to the next
// heading. Comments are removed, and continued lines are joined.
func commands(t *testing.T, document, heading string) []string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("../../docs", document))
	if err != nil {
		t.Fatal(err)
	}
	var found []string
	here, code, more := false, false, ""
	for line := range strings.Lines(string(data)) {
		line = strings.TrimSpace(line)
		switch {
		case strings.HasPrefix(line, "```"):
			code = !code
		case !code && strings.HasPrefix(line, "#"):
			here = anchor(strings.TrimLeft(line, "# ")) == anchor(heading)
		case here && code && strings.HasSuffix(line, `\`):
			more += strings.TrimSuffix(line, `\`)
		case here && code:
			line, _, _ = strings.Cut(more+line, "  #")
			more = ""
			found = append(found, strings.TrimSpace(line))
		}
	}
	if len(found) == 0 {
		t.Fatalf("docs/%s has no commands below %q", document, heading)
	}
	return found
}

// anchor returns the part after # in links to a heading.
func anchor(heading string) string { return strings.ToLower(strings.ReplaceAll(heading, " ", "-")) }

// named returns the command in the running text of a document that starts with these words.
func named(t *testing.T, document, start string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("../../docs", document))
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile("`(" + regexp.QuoteMeta(start) + "[^`]*)`").FindStringSubmatch(string(data))
	if found == nil {
		t.Fatalf("docs/%s does not name the command %s", document, start)
	}
	return found[1]
}

var capitals = regexp.MustCompile(`\b[A-Z]{3,}\b`)

// fill replaces the words in capitals. A word with several values makes a command for each.
func fill(t *testing.T, command string, words map[string][]string) []string {
	t.Helper()
	word := capitals.FindString(command)
	if word == "" {
		return []string{command}
	}
	if len(words[word]) == 0 {
		t.Fatalf("%s: the test has no value for %s", command, word)
	}
	var all []string
	for _, value := range words[word] {
		all = append(all, fill(t, strings.ReplaceAll(command, word, value), words)...)
	}
	return all
}

func TestCommandsAreReadAsAPersonReadsThem(t *testing.T) {
	got := commands(t, "cluster.md", "Start a cluster")
	if len(got) != 3 || !strings.HasPrefix(got[1], "tunemesh controlplane --bootstrap-expect 3") ||
		!strings.Contains(got[1], " --s3-endpoint ") {
		t.Errorf("%q", got)
	}
	if got := fill(t, "ssh NODE x JOB",
		map[string][]string{"NODE": {"a"}, "JOB": {"1", "2"}}); !slices.Equal(got, []string{"ssh a x 1", "ssh a x 2"}) {
		t.Errorf("%q", got)
	}
}

// Every section of the runbook is tried on the fault that it is about.
func TestNoSectionOfTheRunbookIsForgotten(t *testing.T) {
	rules, err := os.ReadFile("../../deploy/prometheus/rules/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	tried := map[string]bool{}
	for _, f := range faults {
		page := regexp.MustCompile(`(?s)- alert: ` + f.alert + `\n.*?/docs/runbook\.md#(\S+)`).FindSubmatch(rules)
		if page == nil {
			t.Fatalf("there is no alert %s", f.alert)
		}
		tried[string(page[1])] = true
	}
	runbook, err := os.ReadFile("../../docs/runbook.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, heading := range regexp.MustCompile(`(?m)^### (.+)$`).FindAllStringSubmatch(string(runbook), -1) {
		if !tried[anchor(heading[1])] {
			t.Errorf("nothing tries the section %q", heading[1])
		}
	}
}
