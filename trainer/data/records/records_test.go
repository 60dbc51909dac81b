package records_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/trainer/data/records"
	"github.com/tunemesh/tunemesh/trainer/stage/dataset"
	"github.com/tunemesh/tunemesh/trainer/stage/stagetest"
)

func TestTheMostFrequentSpellingOfALabelIsUsed(t *testing.T) {
	var c records.Classes
	for i, label := range []string{"Feature Request", "feature_request", "bug", "feature_request", "BUG", "Bug"} {
		c.Of(label, int64(i+2))
	}
	if len(c.All) != 2 {
		t.Fatalf("%d classes, want 2", len(c.All))
	}
	if name, others := c.All[0].Name(), c.All[0].Variants(); name != "feature_request" || !slices.Equal(others, []string{"Feature Request"}) {
		t.Errorf("%q, also %q", name, others)
	}
	if name := c.All[1].Name(); name != "BUG" {
		t.Errorf("got %q, want the alphabetically first of three equally frequent spellings", name)
	}
	if i, ok := c.Index("Bug"); !ok || i != 1 || c.All[1].Rows != 3 || c.All[1].FirstRow != 4 {
		t.Errorf("class %d, %+v", i, c.All[1])
	}
	if _, ok := c.Index("other"); ok {
		t.Error("an unknown label has a class")
	}
}

// read returns all records of a CSV file.
func read(t *testing.T, data, config string, workers int) []records.Record {
	t.Helper()
	return readWith(t, "x.csv", data, config, workers)
}

func readFile(t *testing.T, file, data, config string) []records.Record {
	t.Helper()
	return readWith(t, file, data, config, 2)
}

func readWith(t *testing.T, file, data, config string, workers int) []records.Record {
	t.Helper()
	in := stagetest.Input(t, "dataset", file, []byte(data), config)
	r, _, err := stagetest.Run(context.Background(), t, dataset.Run, in)
	if err != nil {
		t.Fatal(err)
	}
	s, err := records.New(stagetest.Next(t, in, r, "validation"))
	if err != nil {
		t.Fatal(err)
	}
	s.Workers = workers
	var all []records.Record
	err = records.Map(context.Background(), s,
		func(batch []records.Record) ([]records.Record, error) { return batch, nil }, func(batch []records.Record) error {
			all = append(all, batch...)
			return nil
		})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestRecordsComeInTheOrderOfTheFile(t *testing.T) {
	var b strings.Builder
	b.WriteString("text,label\n")
	const n = 1500
	for i := range n {
		size := 40
		if i%300 == 0 {
			size = 700_000 // two of them fill a batch
		}
		fmt.Fprintf(&b, "%d %s,%d\n", i, strings.Repeat("x", size), i%7)
	}
	for _, workers := range []int{1, 7} {
		all := read(t, b.String(), `{}`, workers)
		if len(all) != n {
			t.Fatalf("%d records, want %d", len(all), n)
		}
		for i, r := range all {
			if r.Index != int64(i) || r.Row != int64(i+2) || !strings.HasPrefix(r.Input, fmt.Sprint(i, " ")) {
				t.Fatalf("record %d has index %d, row %d, input %.10q", i, r.Index, r.Row, r.Input)
			}
		}
	}
}

func TestKeysTellDuplicatesAndGroupsKeepThemTogether(t *testing.T) {
	header, rows := "question,answer\n", []string{
		"What is a lamp and why?,A light in the house.",
		"  what is a LAMP and why?,A light  in the house.",
		"What is a lamp and why?,Another answer to it.",
		"What is a hub and why?,A light in the house.",
		" What is a lamp and why? ,A light in the house.",
	}
	qa := read(t, header+strings.Join(rows, "\n")+"\n", `{"task":"qa"}`, 1)
	if qa[0].Key != qa[4].Key || qa[0].Raw == qa[4].Raw || qa[0].Key == qa[1].Key || qa[0].Key == qa[2].Key {
		t.Error("qa: want one key for the same question and answer, whatever surrounds them")
	}
	if qa[0].Group != qa[1].Group || qa[0].Group != qa[2].Group || qa[0].Group == qa[3].Group {
		t.Error("qa: want one group for the same question in any spelling")
	}
	if qa[1].Input != "  what is a LAMP and why?" || qa[1].Target != "A light  in the house." || qa[1].Untidy {
		t.Errorf("qa: want the text of the second row as it is: %+v", qa[1])
	}
	c := read(t, header+strings.Join(rows, "\n")+"\n", `{"task":"classification","text_column":"question","label_column":"answer"}`, 1)
	if c[0].Key != c[2].Key {
		t.Error("classification: want the same text with another label as a duplicate")
	}
}

func TestPersonalDataIsCountedAndReplacedOnlyIfAsked(t *testing.T) {
	data := "text,label\nwrite to anna@example.com about the lamp,a\nthe lamp is broken and I want another,b\n"
	for pii, want := range map[string]struct {
		text  string
		found int64
	}{
		"":       {"write to anna@example.com about the lamp", 1},
		"warn":   {"write to anna@example.com about the lamp", 1},
		"redact": {"write to [EMAIL] about the lamp", 1},
		"keep":   {"write to anna@example.com about the lamp", 0},
	} {
		all := read(t, data, `{"text_column":"text","label_column":"label","preprocessing":{"pii":"`+pii+`"}}`, 1)
		if all[0].Input != want.text || all[0].PII.Total() != want.found || all[1].PII.Total() != 0 {
			t.Errorf("%q: %q, %v", pii, all[0].Input, all[0].PII)
		}
	}
}
