package cli_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/cli/app"
)

// fakeNames finds two fixed names.
func fakeNames(_ context.Context, r app.NamesRequest) ([][]app.Name, error) {
	if r.Model.Source != "hf:dslim/bert-base-NER" {
		return nil, app.Invalid("", "the model is %q", r.Model.Source)
	}
	out := make([][]app.Name, len(r.Texts))
	for i, text := range r.Texts {
		for name, kind := range map[string]string{"Anna Lee": "person", "Paris": "place"} {
			if at := strings.Index(text, name); at >= 0 {
				out[i] = append(out[i], app.Name{Kind: kind, Start: at, End: at + len(name)})
			}
		}
	}
	return out, nil
}

func TestDatasetRedactWritesACopyWithoutNames(t *testing.T) {
	path := file(t, "tickets.csv", "text,label\n\"Anna Lee asks from Paris, anna@example.org\",bug\nThe lamp is broken,other\nAnna Lee again,bug\n")
	run := func(args ...string) result {
		return cmdline{t: t}.run(append([]string{"dataset", "redact", path}, args...)...)
	}
	for _, test := range []struct {
		args       []string
		said, want string
	}{
		{nil, "Replaced in 2 rows: 1 email, 2 person.\nNames: Anna Lee (2)", "\"[PERSON] asks from Paris, [EMAIL]\""},
		{[]string{"--names", "person,place"}, "1 email, 2 person, 1 place", "\"[PERSON] asks from [PLACE], [EMAIL]\""},
	} {
		r := run(test.args...)
		copied := filepath.Join(filepath.Dir(path), "tickets-redacted.csv")
		got, err := os.ReadFile(copied)
		if r.code != 0 || !strings.Contains(r.out, test.said) || err != nil {
			t.Fatalf("%+v (%v), want %q", r, err, test.said)
		}
		if want := "text,label\n" + test.want + ",bug\nThe lamp is broken,other\n[PERSON] again,bug\n"; string(got) != want {
			t.Errorf("the copy is\n%s, want\n%s", got, want)
		}
		if r := run(test.args...); r.code != app.ExitUsage || !strings.Contains(r.err, "choose another name") {
			t.Errorf("a second copy: %+v", r)
		}
		if err := os.Remove(copied); err != nil {
			t.Fatal(err)
		}
	}
	if r := run("--names", "people"); r.code != app.ExitUsage || !strings.Contains(r.err, "want person, place, organization") {
		t.Errorf("%+v", r)
	}
}
